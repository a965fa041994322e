#include "adapters/redis/packet.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/byte_order.h"
#include "base/status_macros.h"

namespace clusterkit::redis {
namespace {

constexpr std::string_view kSignature = "RCmb";
constexpr size_t kHeaderBytes = 2256;
constexpr size_t kGossipBytes = 104;
constexpr size_t kIdBytes = 40, kIpBytes = 46;
constexpr size_t kExtensionHeadBytes = 8;
constexpr uint16_t kVersion = 1;
constexpr auto kLastType = static_cast<uint16_t>(PacketType::kPublishShard);

absl::Status Bad(const std::string& what) {
  return absl::InvalidArgumentError(absl::StrCat("Redis bus: ", what));
}

// Reads fields one after the other. The caller has checked that they are there.
class Reader {
 public:
  explicit Reader(std::string_view bytes) : rest_(bytes) {}

  std::string_view Take(size_t size) {
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }
  template <typename Number>
  Number Get() {
    return static_cast<Number>(NumberOf<std::endian::big>(Take(sizeof(Number))));
  }
  // Text that ends with the field, or with a zero before.
  std::string Text(size_t size) {
    const std::string_view field = Take(size);
    return std::string(field.substr(0, field.find('\0')));
  }
  // Empty: zeros.
  absl::StatusOr<std::optional<NodeId>> Id() {
    const std::string_view field = Take(kIdBytes);
    if (field.find_first_not_of('\0') == std::string_view::npos) return std::optional<NodeId>();
    CLUSTERKIT_ASSIGN_OR_RETURN(const NodeId id, NodeId::FromHex(field));
    return std::optional<NodeId>(id);
  }
  size_t left() const { return rest_.size(); }

 private:
  std::string_view rest_;
};

class Writer {
 public:
  void Put(std::string_view bytes) { out_.append(bytes); }
  template <typename Number>
  void Put(Number value) {
    AppendNumber<std::endian::big>(out_, static_cast<uint64_t>(value), sizeof(Number));
  }
  void Zeros(size_t count) { out_.append(count, '\0'); }
  void Text(std::string_view text, size_t size) {
    Put(text.substr(0, size));
    Zeros(size - std::min(text.size(), size));
  }
  void Id(const std::optional<NodeId>& id) {
    if (!id) return Zeros(kIdBytes);
    Put(std::string_view(id->ToHex()));
  }
  // The length of the packet stands at its beginning.
  std::string Finish() {
    const size_t size = out_.size();
    for (size_t i = 0; i < 4; ++i) out_[4 + i] = static_cast<char>(size >> (24 - 8 * i));
    return std::move(out_);
  }

 private:
  std::string out_;
};

// Slot s is bit s % 8 of byte s / 8.
SlotSet ReadSlots(std::string_view bytes) {
  SlotSet slots;
  for (size_t i = 0; i < bytes.size(); ++i) {
    slots.AddWord(i / 8, uint64_t{static_cast<uint8_t>(bytes[i])} << (i % 8 * 8));
  }
  return slots;
}

void WriteSlots(const SlotSet& slots, Writer& out) {
  for (const uint64_t word : slots.words()) out.Put(std::byteswap(word));
}

absl::StatusOr<GossipItem> ReadGossipItem(Reader& in) {
  GossipItem item;
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::optional<NodeId> id, in.Id());
  if (!id) return Bad("gossip of a node without an id");
  item.id = *id;
  item.ping_sent = in.Get<uint32_t>();
  item.pong_received = in.Get<uint32_t>();
  item.ip = in.Text(kIpBytes);
  item.client_port = in.Get<uint16_t>();
  item.bus_port = in.Get<uint16_t>();
  item.flags = in.Get<uint16_t>();
  item.other_client_port = in.Get<uint16_t>();
  in.Take(2);
  return item;
}

absl::StatusOr<Extension> ReadExtension(Reader& in) {
  if (in.left() < kExtensionHeadBytes) return Bad("an extension is cut off");
  const auto size = in.Get<uint32_t>();
  Extension extension;
  extension.type = in.Get<uint16_t>();
  in.Take(2);
  if (size < kExtensionHeadBytes || size - kExtensionHeadBytes > in.left()) {
    return Bad(absl::StrCat("an extension of ", size, " bytes where ", in.left(), " are left"));
  }
  extension.content = std::string(in.Take(size - kExtensionHeadBytes));
  return extension;
}

absl::StatusOr<PacketHeader> ReadHeader(Reader& in, uint16_t client_port) {
  PacketHeader out;
  out.client_port = client_port;
  out.current_epoch = in.Get<uint64_t>();
  out.config_epoch = in.Get<uint64_t>();
  out.offset = in.Get<uint64_t>();
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::optional<NodeId> sender, in.Id());
  if (!sender) return Bad("a sender without an id");
  out.sender = *sender;
  out.slots = ReadSlots(in.Take(kSlotCount / 8));
  CLUSTERKIT_ASSIGN_OR_RETURN(out.primary, in.Id());
  out.ip = in.Text(kIpBytes);
  return out;
}

absl::StatusOr<Gossip> ReadGossip(Reader& in, size_t items, size_t extensions) {
  if (in.left() < items * kGossipBytes) {
    return Bad(absl::StrCat("gossip of ", items, " nodes in ", in.left(), " bytes"));
  }
  Gossip out;
  for (size_t i = 0; i < items; ++i) {
    CLUSTERKIT_ASSIGN_OR_RETURN(GossipItem item, ReadGossipItem(in));
    out.items.push_back(std::move(item));
  }
  for (size_t i = 0; i < extensions; ++i) {
    CLUSTERKIT_ASSIGN_OR_RETURN(Extension extension, ReadExtension(in));
    out.extensions.push_back(std::move(extension));
  }
  return out;
}

absl::StatusOr<OwnerUpdate> ReadUpdate(Reader& in) {
  if (in.left() != 8 + kIdBytes + kSlotCount / 8) return Bad("an UPDATE of another length");
  OwnerUpdate out;
  out.config_epoch = in.Get<uint64_t>();
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::optional<NodeId> owner, in.Id());
  if (!owner) return Bad("an UPDATE about nobody");
  out.owner = *owner;
  out.slots = ReadSlots(in.Take(kSlotCount / 8));
  return out;
}

absl::StatusOr<Published> ReadPublished(Reader& in) {
  if (in.left() < 8) return Bad("a message is cut off");
  const size_t channel = in.Get<uint32_t>(), message = in.Get<uint32_t>();
  if (channel + message != in.left()) {
    return Bad(absl::StrCat("a channel of ", channel, " and a message of ", message, " bytes in ",
                            in.left()));
  }
  Published out;
  out.channel = std::string(in.Take(channel));
  out.message = std::string(in.Take(message));
  return out;
}

struct BodyWriter {
  Writer& out;
  void operator()(std::monostate) const {}
  void operator()(const Gossip& body) const {
    for (const GossipItem& item : body.items) {
      out.Id(item.id);
      out.Put(item.ping_sent);
      out.Put(item.pong_received);
      out.Text(item.ip, kIpBytes);
      out.Put(item.client_port);
      out.Put(item.bus_port);
      out.Put(item.flags);
      out.Put(item.other_client_port);
      out.Zeros(2);
    }
    for (const Extension& extension : body.extensions) {
      out.Put(static_cast<uint32_t>(kExtensionHeadBytes + extension.content.size()));
      out.Put(extension.type);
      out.Zeros(2);
      out.Put(std::string_view(extension.content));
    }
  }
  void operator()(const FailedNode& body) const { out.Id(body.id); }
  void operator()(const OwnerUpdate& body) const {
    out.Put(body.config_epoch);
    out.Id(body.owner);
    WriteSlots(body.slots, out);
  }
  void operator()(const Published& body) const {
    out.Put(static_cast<uint32_t>(body.channel.size()));
    out.Put(static_cast<uint32_t>(body.message.size()));
    out.Put(std::string_view(body.channel));
    out.Put(std::string_view(body.message));
  }
};

}  // namespace

absl::StatusOr<std::optional<size_t>> PacketLength(std::string_view bytes) {
  const size_t known = std::min(bytes.size(), kSignature.size());
  if (bytes.substr(0, known) != kSignature.substr(0, known)) return Bad("another signature");
  if (bytes.size() < 8) return std::optional<size_t>();
  const size_t length = Reader(bytes.substr(4)).Get<uint32_t>();
  // Valkey has shorter ones, too, but only for nodes that ask for them.
  if (length < kHeaderBytes) return Bad(absl::StrCat("a packet of ", length, " bytes"));
  return std::optional<size_t>(length);
}

absl::StatusOr<Packet> ReadPacket(std::string_view bytes) {
  if (bytes.size() < kHeaderBytes) return Bad(absl::StrCat("a packet of ", bytes.size(), " bytes"));
  Reader in(bytes);
  in.Take(8);
  const auto version = in.Get<uint16_t>();
  const auto client_port = in.Get<uint16_t>();
  const auto type = in.Get<uint16_t>();
  Packet out;
  out.type = static_cast<PacketType>(type);
  if (version != kVersion || type > kLastType || out.type == PacketType::kModule) {
    return absl::UnimplementedError(absl::StrCat("version ", version, ", type ", type));
  }
  const size_t gossip_count = in.Get<uint16_t>();
  CLUSTERKIT_ASSIGN_OR_RETURN(out.header, ReadHeader(in, client_port));
  const size_t extension_count = in.Get<uint16_t>();
  in.Take(30);
  out.header.other_client_port = in.Get<uint16_t>();
  out.header.bus_port = in.Get<uint16_t>();
  out.header.flags = in.Get<uint16_t>();
  out.header.cluster_down = in.Get<uint8_t>() != 0;
  out.header.message_flags = in.Get<uint8_t>();
  in.Take(2);
  switch (out.type) {
    case PacketType::kPing:
    case PacketType::kPong:
    case PacketType::kMeet: {
      CLUSTERKIT_ASSIGN_OR_RETURN(out.body, ReadGossip(in, gossip_count, extension_count));
      break;
    }
    case PacketType::kFail: {
      if (in.left() != kIdBytes) return Bad("a FAIL of another length");
      CLUSTERKIT_ASSIGN_OR_RETURN(const std::optional<NodeId> failed, in.Id());
      if (!failed) return Bad("nobody has failed");
      out.body = FailedNode{*failed};
      break;
    }
    case PacketType::kUpdate: {
      CLUSTERKIT_ASSIGN_OR_RETURN(out.body, ReadUpdate(in));
      break;
    }
    case PacketType::kPublish:
    case PacketType::kPublishShard: {
      CLUSTERKIT_ASSIGN_OR_RETURN(out.body, ReadPublished(in));
      break;
    }
    case PacketType::kAuthRequest:
    case PacketType::kAuthAck:
    case PacketType::kMfStart:
    case PacketType::kModule:
      break;
  }
  if (in.left() != 0) return Bad(absl::StrCat(in.left(), " bytes too many"));
  return out;
}

std::string WritePacket(const Packet& packet) {
  const PacketHeader& header = packet.header;
  const auto* gossip = std::get_if<Gossip>(&packet.body);
  Writer out;
  out.Put(kSignature);
  out.Zeros(4);  // The length.
  out.Put(kVersion);
  out.Put(header.client_port);
  out.Put(static_cast<uint16_t>(packet.type));
  out.Put(static_cast<uint16_t>(gossip != nullptr ? gossip->items.size() : 0));
  out.Put(header.current_epoch);
  out.Put(header.config_epoch);
  out.Put(header.offset);
  out.Id(header.sender);
  WriteSlots(header.slots, out);
  out.Id(header.primary);
  out.Text(header.ip, kIpBytes);
  out.Put(static_cast<uint16_t>(gossip != nullptr ? gossip->extensions.size() : 0));
  out.Zeros(30);
  out.Put(header.other_client_port);
  out.Put(header.bus_port);
  out.Put(header.flags);
  out.Put(static_cast<uint8_t>(header.cluster_down));
  out.Put(header.message_flags);
  out.Zeros(2);
  std::visit(BodyWriter{out}, packet.body);
  return out.Finish();
}

}  // namespace clusterkit::redis
