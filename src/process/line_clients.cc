#include "process/line_clients.h"

#include <sys/resource.h>

#include <algorithm>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "adapters/uv/serving_thread.h"
#include "base/guarded.h"
#include "base/loopback.h"
#include "base/status_macros.h"
#include "base/strings.h"
#include "clusterkit/printable.h"

namespace clusterkit {
namespace {

// Of one client, without an answer. Further requests are read when half of these are answered.
constexpr size_t kMostRequests = 1000;

Instant NowOf(uv_loop_t* loop) { return Instant{absl::Milliseconds(uv_now(loop))}; }

size_t MostOpenFiles() {
  rlimit files{};
  return getrlimit(RLIMIT_NOFILE, &files) == 0 ? files.rlim_cur : SIZE_MAX;
}

// Any web page can make a browser send lines of the page's choice, but only behind a request line
// of HTTP or within a handshake of TLS. A line that is too long is not `whole`.
bool IsFromBrowser(std::string_view first_line, bool whole) {
  if (first_line.starts_with("\x16\x03")) return true;
  const std::vector<absl::string_view> words =
      absl::StrSplit(Av(first_line), absl::MaxSplits(' ', 2));
  const bool has_target = words.size() > 1 && (absl::StartsWith(words[1], "/") || words[1] == "*" ||
                                               absl::StartsWith(words[1], "http://"));
  return has_target && (!whole || (words.size() == 3 && absl::StartsWith(words[2], "HTTP/")));
}

std::string ToLine(Outcome outcome) {
  switch (outcome.kind) {
    case Outcome::Kind::kDone:
      return std::move(outcome.text);
    case Outcome::Kind::kElsewhere:
      return absl::StrCat("MOVED ", outcome.to.host, " ", outcome.to.port);
    case Outcome::Kind::kRefused:
      return absl::StrCat("REFUSED ", outcome.text);
    case Outcome::Kind::kUnknown:
      break;
  }
  return absl::StrCat("UNKNOWN ", outcome.text);
}

}  // namespace

LineClients::LineClients(uv_loop_t* loop, const ServerOptions& options,
                         std::function<void(std::function<void()>)> later,
                         std::function<bool()> bus_is_open)
    : options_(&options),
      later_(std::move(later)),
      transport_(loop, options.node, nullptr, uv::Framing::kNone),
      framed_(options, {&transport_, [loop] { return NowOf(loop); }, later_, std::move(bus_is_open),
                        [this](size_t bytes) { CountUnread(bytes); }}),
      loop_(loop) {
  transport_.KeepHalfClosed([this](LinkId link) {
    Client* client = Find(link);
    if (client == nullptr) return HangUp(link);
    client->ended = true;
    ended_.insert(link);
    if (!client->decided && !client->input.rest().empty()) return BeginLines(link, *client);
    Serve(link);
  });
}

void LineClients::set_operator_handler(std::string word, LineClients::LineHandler handler) {
  operator_handlers_.erase(word);
  if (handler) operator_handlers_.emplace(std::move(word), std::move(handler));
}

LineClients::Client* LineClients::Find(LinkId link) {
  const auto found = clients_.find(link);
  return found == clients_.end() ? nullptr : &found->second;
}

LinkId LineClients::OnAccept(const std::string& peer_host) {
  const LinkId link{next_link_++};
  if (clients_.size() + framed_.size() < std::min(options_->max_clients, MostOpenFiles() / 2)) {
    clients_.emplace(link, Client(peer_host, options_->node.max_frame_bytes));
    if (options_->client_security != nullptr || !IsLoopback(peer_host))
      prefaces_due_.emplace_back(NowOf(loop_) + options_->node.HandshakeTimeout(), link);
    return link;
  }
  later_([this, link] {  // Nothing can be sent before this returns.
    transport_.Send(link, absl::StrCat(FramedStream::kTooManyClients, "\n"));
    transport_.Close(link);
  });
  return link;
}

void LineClients::OnFrame(LinkId link, std::string_view bytes) {
  CountInput(bytes.size());
  Client* client = Find(link);
  if (client == nullptr) return framed_.OnBytes(link, bytes);
  client->input.Append(bytes);
  if (client->decided) return Serve(link);
  const FramedStream::Preface preface = FramedStream::ReadPreface(client->input.rest());
  if (preface.kind == FramedStream::Preface::Kind::kIncomplete) return;
  if (preface.kind == FramedStream::Preface::Kind::kAbsent) return BeginLines(link, *client);
  const Client passed = std::move(*client);
  clients_.erase(link);
  framed_.Adopt(link, passed.peer_host, preface, passed.input.rest());
}

void LineClients::BeginLines(LinkId link, Client& client) {
  client.decided = true;
  if (options_->client_security != nullptr)
    return Dismiss(link, "this server takes framed clients with TLS only");
  if (const absl::Status admitted = framed_.CheckClient(link, client.peer_host); !admitted.ok())
    return Dismiss(link, admitted.message());
  if (!handler_ && operator_handlers_.empty()) return HangUp(link);
  Serve(link);
}

void LineClients::Dismiss(LinkId link, absl::string_view why) {
  Forget(link);
  framed_.Dismiss(link, absl::StrCat("REFUSED ", why, "\n"));
}

uint64_t LineClients::Expect(Client& client) {
  client.answers.emplace_back();
  return client.sent + client.answers.size() - 1;
}

// Each answer may end the client, so it is looked up anew for each line.
void LineClients::Serve(LinkId link) {
  while (Client* client = Find(link)) {
    if (client->answers.size() >= kMostRequests) {
      client->paused = true;
      return transport_.SetReading(link, false);
    }
    if (client->skipping) client->skipping = !client->input.SkipLine();
    const absl::StatusOr<std::optional<std::string_view>> next = client->input.Next();
    if (client->sent == 0 && client->answers.empty() &&
        IsFromBrowser(next.ok() ? next->value_or("") : client->input.rest(), next.ok()))
      return Dismiss(link, "this port speaks neither HTTP nor HTTPS: see --http-port");
    if (!next.ok()) {
      client->skipping = true;
      Reply(link, Expect(*client),
            absl::StrCat("REFUSED a line may have ", options_->node.max_frame_bytes,
                         " bytes at most"));
    } else if (next->has_value()) {
      const std::string line(**next);  // The client may be gone before the handler returns.
      Handle(link, Expect(*client), line);
    } else if (client->ended && !client->input.rest().empty()) {
      // The sender may have died in the middle of the request.
      client->input.SkipLine();
      Reply(link, Expect(*client), "REFUSED the last request does not end with a line break");
    } else {
      transport_.SetReading(link, true);
      return CloseIfDone(link);
    }
  }
}

absl::StatusOr<const LineClients::LineHandler*> LineClients::HandlerFor(LinkId link,
                                                                        std::string_view line) {
  const auto guarded = operator_handlers_.find(line.substr(0, line.find(' ')));
  if (guarded == operator_handlers_.end()) {
    if (!handler_) return absl::UnimplementedError("this server has no such request");
    return &handler_;
  }
  const std::string& peer_host = Find(link)->peer_host;
  CLUSTERKIT_RETURN_IF_ERROR(framed_.CheckOperator(link, peer_host));
  if (options_->security != nullptr) {
    return absl::PermissionDeniedError(
        "only operators may ask this, and a line of text shows no certificate: use clusterkit-ctl");
  }
  constexpr size_t kMostQuoted = 200;
  if (options_->service.on_notice) {
    options_->service.on_notice(absl::AbortedError(absl::StrCat(
        "an operator at ", peer_host, " has said ", PrintableText(line.substr(0, kMostQuoted)))));
  }
  return &guarded->second;
}

void LineClients::Handle(LinkId link, uint64_t number, std::string_view line) {
  const absl::StatusOr<const LineClients::LineHandler*> handler = HandlerFor(link, line);
  if (!handler.ok())
    return Reply(link, number, absl::StrCat("REFUSED ", handler.status().message()));
  const absl::Status handled = Guarded([&] {
    const HostCall call;
    (**handler)(line, [this, link, number](Outcome outcome) {
      Reply(link, number, ToLine(std::move(outcome)));
    });
    return absl::OkStatus();
  });
  if (!handled.ok()) Reply(link, number, absl::StrCat("UNKNOWN ", handled.message()));
}

void LineClients::Reply(LinkId link, uint64_t number, std::string line) {
  Client* client = Find(link);
  if (client == nullptr) return;  // It has gone.
  // A handler that has thrown may answer too, before or after that.
  if (number < client->sent || client->answers[number - client->sent]) return;
  const size_t longest = options_->node.max_frame_bytes;
  std::replace(line.begin(), line.end(), '\n', ' ');  // One request, one line.
  if (line.size() > longest) line = "UNKNOWN the answer is too long";
  client->bytes += line.size();
  unread_ += line.size();
  client->answers[number - client->sent] = std::move(line);
  while (!client->answers.empty() && client->answers.front()) {
    std::string next = *std::move(client->answers.front());
    client->answers.pop_front();
    client->bytes -= next.size();
    ++client->sent;
    if (next.size() == longest) transport_.Send(link, std::exchange(next, {}));
    transport_.Send(link, std::move(next += '\n'));
  }
  const bool resumes = client->paused && client->answers.size() <= kMostRequests / 2;
  if (resumes) client->paused = false;
  if (resumes || (client->ended && client->answers.empty())) later_([this, link] { Serve(link); });
  if (client->bytes > options_->node.max_link_queue_bytes) HangUp(link);
  CountUnread(0);
}

void LineClients::CountUnread(size_t bytes) {
  unread_ += bytes;
  if (unread_ <= options_->max_unread_bytes) return;
  unread_ = Bound(options_->max_unread_bytes, [this](LinkId link) {
    const Client* client = Find(link);
    return (client != nullptr ? client->bytes : 0) + transport_.QueuedBytes(link);
  });
}

void LineClients::CountInput(size_t bytes) {
  const size_t most = std::max(options_->max_unread_bytes, 16 * options_->node.max_frame_bytes);
  if (input_ > most) {
    // Clients that stall just below the limit must not cause a count for each read.
    input_ = Bound(most / 8 * 7, [this](LinkId link) {
      Client* client = Find(link);
      return client != nullptr ? client->input.Trim() : framed_.TrimInput(link);
    });
  }
  input_ += bytes;
}

// Buffers drain without a word, so what is left is counted when it may be too much. If it is, room
// is made for some more, so that this is seldom.
size_t LineClients::Bound(size_t most, absl::FunctionRef<size_t(LinkId)> bytes_of) {
  std::vector<LinkId> links = framed_.links();
  for (const auto& [link, client] : clients_) links.push_back(link);
  std::multimap<size_t, LinkId> by_size;
  size_t total = 0;
  for (const LinkId link : links) total += by_size.emplace(bytes_of(link), link)->first;
  if (total <= most) return total;
  constexpr const char* kNotice =
      "unread answers or unfinished requests have reached ServerOptions::max_unread_bytes, so the "
      "clients with the most are disconnected: look for stalled clients, or raise the limit";
  if (options_->service.on_notice && said_.Passes(kNotice, NowOf(loop_)))
    options_->service.on_notice(absl::ResourceExhaustedError(kNotice));
  for (auto largest = by_size.rbegin(); total > most / 4 * 3; ++largest) {
    total -= largest->first;
    HangUp(largest->second);
  }
  return total;
}

void LineClients::Tick() {
  framed_.Tick();
  while (!prefaces_due_.empty() && prefaces_due_.front().first <= NowOf(loop_)) {
    const LinkId link = prefaces_due_.front().second;
    prefaces_due_.pop_front();
    const Client* client = Find(link);
    if (client != nullptr && (options_->client_security != nullptr ||
                              !framed_.CheckClient(link, client->peer_host).ok()))
      HangUp(link);
  }
  for (const LinkId link : std::vector<LinkId>(ended_.begin(), ended_.end())) CloseIfDone(link);
}

void LineClients::CloseIfDone(LinkId link) {
  const Client* client = Find(link);
  if (client == nullptr || !client->ended || !client->input.rest().empty()) return;
  if (client->answers.empty() && transport_.QueuedBytes(link) == 0) HangUp(link);
}

void LineClients::HangUp(LinkId link) {
  transport_.Close(link);
  Forget(link);
}

void LineClients::Forget(LinkId link) {
  clients_.erase(link);
  ended_.erase(link);
  framed_.Drop(link);
}

}  // namespace clusterkit
