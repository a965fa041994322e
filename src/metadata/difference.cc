#include "metadata/difference.h"

#include <utility>

#include "metadata/stored_ids.h"

namespace clusterkit::metadata {
namespace {

template <typename T, typename Key>
void KeepChanges(SharedList<T>& list, const SharedList<T>& base, std::vector<Key>& gone) {
  SharedList<T> changes;
  list.ForEachChange(base, [&](const T* was, const T* is) {
    if (is != nullptr) {
      changes.Insert(*is);
    } else {
      gone.push_back(ListKey(*was));
    }
  });
  list = std::move(changes);
}

template <typename T, typename Key>
void FillUp(SharedList<T>& changes, const SharedList<T>& base, const std::vector<Key>& gone) {
  SharedList<T> list = base;
  for (const Key& key : gone) list.Erase(key);
  for (const T& item : std::as_const(changes)) list.Insert(item);
  list.ShrinkToFit();
  changes = std::move(list);
}

}  // namespace

Difference Subtract(const Version& version, const Content& base) {
  Difference difference{base.mark, version};
  auto content = std::make_shared<Content>(*version.content);
  KeepChanges(content->members, base.members, difference.members_gone);
  std::vector<ReplicaId> evicted;
  KeepChanges(content->hosted, base.hosted, evicted);
  for (const auto& [node, shard] : evicted)
    difference.hosted_gone.push_back(ToggleStoredId(node, shard));
  KeepChanges(content->shards, base.shards, difference.shards_gone);
  difference.same_departed = content->departed == base.departed;
  if (difference.same_departed) content->departed.clear();
  difference.same_config =
      content->config != nullptr && base.config != nullptr && *content->config == *base.config;
  if (difference.same_config) content->config = nullptr;
  difference.changed.content = std::move(content);
  return difference;
}

VersionPtr Add(const Content& base, const Difference& difference, const ShardIndex* index) {
  if (difference.changed.content == nullptr) return nullptr;
  auto content = std::make_shared<Content>(*difference.changed.content);
  FillUp(content->members, base.members, difference.members_gone);
  FillUp(content->hosted, base.hosted, FindByStoredIds(difference.hosted_gone, base));
  for (ShardDescriptor& shard : content->shards) ConvertIfHosted(shard, *content);
  FillUp(content->shards, base.shards, difference.shards_gone);
  if (difference.same_departed) content->departed = base.departed;
  if (difference.same_config) content->config = base.config;
  auto version = std::make_shared<Version>(difference.changed);
  version->content = std::move(content);
  return IsSound(*version, base, index) ? version : nullptr;
}

void History::Remember(const std::shared_ptr<const Content>& content, size_t most) {
  if (content->mark != 0 && Find(content->mark) == nullptr) contents_.push_front(content);
  if (contents_.size() > most) contents_.resize(most);
}

const Content* History::Find(uint64_t mark) const {
  for (const auto& content : contents_) {
    if (content->mark == mark) return content.get();
  }
  return nullptr;
}

}  // namespace clusterkit::metadata
