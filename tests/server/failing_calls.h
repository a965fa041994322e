// Makes calls of libc fail, whichever library or thread makes them.

#ifndef CLUSTERKIT_TESTS_SERVER_FAILING_CALLS_H_
#define CLUSTERKIT_TESTS_SERVER_FAILING_CALLS_H_

namespace clusterkit::failing {

// Fails the call of this number from now on, counted from zero. With `lasting`, all later calls of
// the same function fail too, as in a real shortage.
void Begin(int number, bool lasting);
// Fails all calls of one function from now on.
void Only(const char* function);

struct Call {
  const char* function = nullptr;  // Null: there were not so many calls.
  int error = 0;
};
// Returns the call that has failed first.
Call End();

// How often a thread has prepared to take the host's signal mask, by a call of sigpending().
int MaskChanges();

}  // namespace clusterkit::failing

#endif  // CLUSTERKIT_TESTS_SERVER_FAILING_CALLS_H_
