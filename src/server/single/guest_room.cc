#include "server/single/guest_room.h"

#include <filesystem>
#include <memory>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "clusterkit/file/file_state_store.h"
#include "clusterkit/wire/protobuf_codec.h"

namespace clusterkit {
namespace {

struct SocketWiring final : GuestPorts::Wiring {
  SocketWiring(uv_loop_t* uv, SharedListener& for_bus, SharedListener& for_copies)
      : loop(uv), bus_side(for_bus), copies_side(for_copies) {}

  uv::Loop loop;  // A loop has one timer, which its node uses.
  SharedListener::Side bus_side, copies_side;
  ProtobufCodec codec;
  std::unique_ptr<FileStateStore> store;
};

}  // namespace

GuestRoom::GuestRoom(uv_loop_t* loop, const ServerOptions& options, uv::Transport& bus,
                     uv::Transport& copies, StateMachines* machines)
    : loop_(loop),
      path_(absl::StrCat(options.directory, "/guest-", options.port, ".conf")),
      bus_socket_(bus),
      copies_socket_(copies),
      bus_(bus, SharedListener::Traffic::kBus),
      copies_(copies, SharedListener::Traffic::kCopies),
      machines_(machines) {}

absl::StatusOr<std::unique_ptr<GuestPorts::Wiring>> GuestRoom::Wire() {
  auto wiring = std::make_unique<SocketWiring>(loop_, /*for_bus=*/copies_, /*for_copies=*/bus_);
  const auto run = [&loop = wiring->loop](auto work, auto then) {
    loop.RunBlocking(std::move(work), std::move(then));
  };
  CLUSTERKIT_ASSIGN_OR_RETURN(wiring->store, FileStateStore::Open(path_, run));
  wiring->node = {&wiring->loop, &wiring->bus_side, &wiring->codec, wiring->store.get()};
  wiring->copies = &wiring->copies_side;
  wiring->bus_port = copies_socket_.port();
  wiring->copies_port = bus_socket_.port();
  return std::unique_ptr<Wiring>(std::move(wiring));
}

// If the folder cannot be read, the guest's start says why.
bool GuestRoom::HasState() {
  std::error_code error;
  return std::filesystem::exists(path_, error) || error;
}

absl::Status GuestRoom::EraseState() {
  // The last save of the guest keeps the lock until it has ended.
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::unique_ptr<FileStateStore> lock,
                              FileStateStore::Open(path_));
  for (const char* ending : {".tmp", ".synced.tmp", ".synced", "", ".lock"}) {
    std::error_code error;
    std::filesystem::remove(path_ + ending, error);
    if (error) return absl::UnavailableError(absl::StrCat(path_, ending, ": ", error.message()));
  }
  return absl::OkStatus();
}

void GuestRoom::ExpectLinks(bool expected) {
  bus_.ExpectGuest(expected);
  copies_.ExpectGuest(expected);
}

}  // namespace clusterkit
