#include "adapters/uv/serving_thread.h"

namespace clusterkit {

ServingThread& ServingThread::Current() {
  thread_local ServingThread current;
  return current;
}

}  // namespace clusterkit
