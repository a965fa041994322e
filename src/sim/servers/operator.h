// The commands of clusterkit-ctl, run against a deployment in virtual time.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_OPERATOR_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_OPERATOR_H_

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "admin/commands/commands.h"
#include "sim/servers/deployment.h"

namespace clusterkit::sim {

// A command blocks as the real one does, and advances the cluster meanwhile. So no call may come
// from within Cluster::Advance.
class Operator final : private ctl::Console, private Transport::Handler {
 public:
  using Backup = std::map<SlotId, std::vector<std::string>>;

  explicit Operator(Deployment& all);  // `all` outlives this.

  // A session with the node at that machine. `timeout` is that of --timeout, or zero.
  ctl::Session At(const Name& name, absl::Duration timeout = absl::ZeroDuration());
  static absl::StatusOr<Backup> BackUp(const ctl::Session& session);
  // How the tool's arguments name the node at that machine.
  std::string AddressOf(const Name& name) const;

  // Hears each line that a command prints, and each question before it is answered with yes.
  std::function<void(const std::string&)> on_line, on_question;

 private:
  class Link;
  struct Inbox {
    bool up = false;
    absl::Status ended;
    std::deque<std::string> frames;
  };

  absl::StatusOr<std::unique_ptr<Channel>> Open(const Endpoint& node,
                                                absl::Duration timeout) override;
  absl::Time Now() override { return all_.WallClock(); }
  void Sleep(absl::Duration time) override { all_.cluster.Advance(time); }
  void InParallel(int count, absl::FunctionRef<void()> work) override;
  void Print(const std::string& line) override;
  absl::Status Confirm(const std::string& question) override;

  LinkId OnAccept(const std::string& /*peer_host*/) override { return {}; }  // Nobody dials it.
  void OnLinkUp(LinkId link) override { inboxes_[link].up = true; }
  void OnLinkDown(LinkId link, LinkDownCause /*cause*/, const absl::Status& detail) override {
    OnBadFrame(link, detail);
  }
  void OnFrame(LinkId link, std::string_view frame) override {
    inboxes_[link].frames.emplace_back(frame);
  }
  void OnBadFrame(LinkId link, const absl::Status& error) override { inboxes_[link].ended = error; }

  absl::Status Await(const Inbox& inbox, absl::FunctionRef<bool()> done, absl::Duration timeout);

  Deployment& all_;
  const std::unique_ptr<Transport> transport_;
  std::map<LinkId, Inbox> inboxes_;
  uint64_t dialled_ = 0;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_OPERATOR_H_
