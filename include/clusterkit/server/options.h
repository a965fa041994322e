// The settings of a Server or a Group, and their log. docs/options.md is the manual.

#ifndef CLUSTERKIT_SERVER_OPTIONS_H_
#define CLUSTERKIT_SERVER_OPTIONS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/event.h"
#include "clusterkit/options.h"
#include "clusterkit/record.h"
#include "clusterkit/service/options.h"
#include "clusterkit/types.h"

namespace clusterkit {

// The log of a Server or a Group. By default the log goes to standard error. To send it to your own
// logger, set ServerOptions::on_log:
//
//   options.on_log = [](const clusterkit::LogLine& line) { MyLog(line.level, line.text); };

enum class LogLevel : uint8_t {
  kDebug,    // Every protocol event, as describe.h formats it.
  kInfo,     // A change that needs no action, such as a start, a join or a planned move.
  kWarning,  // A problem despite which the process keeps running.
  kError,    // A problem that ends the process.
};

struct LogLine {
  absl::Time time;  // When the line was written, by the wall clock.
  LogLevel level = LogLevel::kInfo;
  // The message. It is always one line of UTF-8 without control characters, even if it quotes a
  // peer or a client. The wording is meant for people, and may change in any release.
  std::string text;
};

// Returns "DEBUG", "INFO", "WARNING" or "ERROR".
std::string_view Describe(LogLevel level);
// Formats the time in UTC, the level and the text, without a line break at the end. For example:
//   2026-03-01T09:30:00.250Z INFO This member has joined its group.
std::string Describe(const LogLine& line);

class SecureChannels;  // See clusterkit/secure_channel.h.

struct ServerOptions {
  // Parses the arguments of main(), for a program without a configuration of its own:
  //   ADDRESS --seeds=ADDRESS,... [--expect=N] [--shards=N] [--copies=N] [--weight=N]
  //           [--bootstrap=manual|automatic]
  //           [--zone=NAME] [--cluster-name=NAME] [--directory=PATH] [--restore=DIR]
  //           [--listen=HOST] [--hostname=NAME] [--http-port=PORT] [--copies-port=PORT]
  //           [--log-level=LEVEL] [--node-timeout=TIME] [--quick-detection=on|off]
  //           [--replace-after=TIME] [--slow-after=TIME] [--reads=auto|confirmed|lease]
  //           [--primary-zones=NAMES] [--min-zones=1|2] [--open-clients]
  //           [--open-bus] [--no-operators] [--no-crash-evidence] [--export=DIR]
  // --help explains each flag. The first ADDRESS is this node's own. An address is HOST:PORT, or
  // just a PORT of 127.0.0.1. If the node's own address is a loopback address, `node` starts from
  // Options::Loopback(). A value may also follow its flag as the next argument, and a switch may be
  // written as --open-bus=true or --open-bus=false.
  //
  // Returns InvalidArgument for a bad argument, with a message that names the argument and includes
  // the usage. Returns Cancelled if --help was given, with the usage as the message.
  static absl::StatusOr<ServerOptions> FromCommandLine(int argc, const char* const* argv);

  // The defaults of a group's member, which differ in the node timeout: see Options::ForGroup().
  // Group::Start also takes `max_frame_bytes` from there, unless you have changed that field.
  static ServerOptions ForGroup();

  // Where clients and other nodes reach this one. Nodes talk on a port 10000 above, so that `port`
  // is at most 55535. A wildcard such as 0.0.0.0 is refused: it belongs in `listen_host`.
  std::string host = "127.0.0.1";
  uint16_t port = 7000;
  // Where data is copied from. 0: any port that is free, which the others learn.
  uint16_t copies_port = 0;
  // Where it listens, if that is not `host`: "0.0.0.0", behind a NAT. An empty text stands for all
  // addresses of the machine, of IPv4 and, if it has that, of IPv6.
  std::optional<std::string> listen_host;
  // Connections of clients at a time. More are told REFUSED, and closed. Half of the files that the
  // process may open (ulimit -n) are kept for other uses, such as other nodes, whatever this says.
  // A client that has Options::max_link_queue_bytes of answers to read is hung up on.
  size_t max_clients = 10000;
  // Of answers that all clients together have not read yet. Beyond that those with the most are
  // hung up on. Unfinished requests may take as much again, and at least 16 of the longest frames.
  size_t max_unread_bytes = size_t{256} << 20;
  // For the state file, nodes-<port>.conf. A later change of the working directory does not move
  // it.
  std::string directory = ".";
  // Further settings of the node. Its addresses are set from the fields above. Safe writes are on,
  // and every node may become a voter, so that a cluster of three survives the loss of one.
  // On several machines nodes need `security`, or Options::open_bus in a network without strangers.
  Options node = Options::Lan();
  // Proves who other nodes are, and encrypts what they say and copy. Outlives the server; null:
  // nothing does. See clusterkit/tls/tls.h.
  SecureChannels* security = nullptr;
  // Notices and the node's warnings go to `service.on_notice` and `on_log`, or to standard error if
  // both are null.
  // A notice may quote a client or a state machine, so log it through PrintableText().
  ServiceOptions service;
  // For a log: hears what happens in the cluster, on the server's thread. Must not block. May be
  // null. A node has no role or slots of its own, and tells of none: see
  // `on_record_event` and ServiceOptions::grants.
  std::function<void(const Event&)> on_event;
  // Called for each RecordEvent of the node, on the loop's thread. May be null. Warnings also go to
  // ServiceOptions::on_notice.
  std::function<void(const RecordEvent&)> on_record_event = nullptr;
  // The addresses of some present or future nodes, as clients reach them, in any order and
  // spelling. This node joins their cluster; see `bootstrap` for how a new one begins. See
  // Service::Join, and Service::Seeds for the limits. A DNS name may have several addresses, or
  // none yet, because it is looked up repeatedly on another thread. Required.
  std::vector<Endpoint> seeds = {};
  // How many distinct nodes a bootstrap needs. 0 means the number of distinct seeds, and at least
  // three if a seed is a DNS name.
  int expect = 0;
  // Whether a new cluster waits for `clusterkit-ctl ADDRESS bootstrap`. Unset means that it does,
  // unless the node and all seeds have loopback addresses and the node keeps no data on disk.
  std::optional<BootstrapMode> bootstrap = std::nullopt;
  // The number of copies of each shard's data, counting the primary. From 1 to kMaxCopies.
  int copies = 3;
  // Nodes of one zone may fail together, so the voters and the copies of each shard are spread over
  // the zones. It becomes NodeDetails::kZone: at most 512 bytes of UTF-8 without
  // control characters. Empty: what `node` says.
  std::string zone = {};
  // Nodes of different names refuse each other. At most 64 bytes. Empty: what `node` says.
  std::string cluster_name = {};
  // Serves /metrics, /healthz, /readyz and a status page at this port of the listen host, to
  // whoever reaches it: see docs/observability.md. 0: none. In a build without HTTP, Start()
  // returns Unimplemented.
  uint16_t http_port = 0;
  // Whether clusterkit::Client may call this server. Its records and queries reach the state
  // machine as they are, and pass no Server::Handler. So the state machine must check them.
  bool serve_clients = false;
  // TLS for those clients; lines of text are then refused. Operators then need `security`, which
  // must be another object and refuse the clients' certificates: see docs/security.md. Outlives the
  // server. Null: no TLS, and `open_clients` tells who is admitted.
  SecureChannels* client_security = nullptr;
  // Whether clusterkit-ctl and Server::OnOperatorRequest are served at the client port. Turn it off
  // if clients come through a proxy on this machine, or if only a firewall keeps them from an open
  // bus.
  bool serve_operators = true;
  // The folder of a backup, from which the nodes that bootstrap a new cluster take its data. A new
  // node reads the whole backup in Server::Start, which returns the errors of BackupReader. In a
  // cluster that exists already, the option has no effect. See docs/backup.md.
  std::string restore = {};
  // Requests a second on each connection of a Client. More are refused. 0: no limit.
  // Reads that wait have as many of their own, and more of them are only delayed.
  uint32_t max_client_rate = 0;
  // False: SIGTERM and SIGINT are left to the program, which calls Server::Stop().
  bool handle_signals = true;
  // Whether `on_event` hears the batches of a slot move merged: the first at once, and the others
  // up to 10 s late, but before any other event. So a move takes a few lines of a log.
  bool fold_moves = false;
  // Without `client_security`, clients and lines of text are admitted from this machine only.
  // True: whoever reaches `port` may read and write all data. Options::open_bus implies it.
  bool open_clients = false;
  // Judges each record of a Client before it enters the log. After an error or an exception nothing
  // is written, and the caller gets InvalidArgument with the message. Unlike Apply(), it may differ
  // between nodes, so it can enforce a setting. It is called on the loop's thread. May be null.
  std::function<absl::Status(std::string_view record)> check_record = nullptr;
  // Reads that wait (CallOptions::until_not), of all clients together, and the bytes of their
  // queries and answers. One connection may have half of each, rounded up. More are refused.
  size_t max_waiters = 100000;
  size_t max_waiter_bytes = size_t{64} << 20;
  // Takes the log into a logger of your own. It is called where `service.on_notice` is called, and
  // must not block. Null: the log goes to standard error, unless you have set `service.on_notice`.
  std::function<void(const LogLine&)> on_log = nullptr;
  LogLevel log_level = LogLevel::kInfo;  // Lines below this level are left out.
  // For a stopped node of a cluster with one shard in each process: Server::Start saves its data in
  // this new folder for `clusterkit-ctl merge`, and starts no node. See docs/versioning.md.
  std::string export_to = {};
  // Returns your own metrics in Prometheus's text format, which /metrics then shows after the
  // library's. It is called on the threads of the HTTP port, also concurrently. May be null.
  std::function<std::string()> metrics = nullptr;
};

inline ServerOptions ServerOptions::ForGroup() {
  ServerOptions options;
  options.node.node_timeout = Options::ForGroup().node_timeout;
  return options;
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVER_OPTIONS_H_
