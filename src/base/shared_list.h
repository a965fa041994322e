// A sorted list whose copies share what has not changed.

#ifndef CLUSTERKIT_BASE_SHARED_LIST_H_
#define CLUSTERKIT_BASE_SHARED_LIST_H_

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "base/visits.h"

namespace clusterkit {

// Ascending by `ListKey(item)`, with one item for each key. A key is a RandomId, or is ordered
// first by the one that its function `leading()` returns.
//
// The items lie in 64 buckets, by the first bits of their keys. A copy shares the buckets, and a
// change copies the one bucket that it touches. So of 2,000 items a new version costs 64 pointers
// and about 30 items, and two versions are compared by their changed buckets alone.
//
// Access through a list that is not const counts as a change. Insert() and Erase() void pointers to
// items, and a pointer from a const call misses later changes. Thread-compatible; a list that was
// copied or moved to is not written by const calls.
template <typename T>
class SharedList {
  using Bucket = std::vector<T>;
  static constexpr size_t kBuckets = 64;

  template <typename Item>
  class Iterator {
   public:
    // NOLINTBEGIN(readability-identifier-naming)
    using iterator_category = std::forward_iterator_tag;
    using value_type = T;
    using difference_type = std::ptrdiff_t;
    using pointer = Item*;
    using reference = Item&;
    // NOLINTEND(readability-identifier-naming)

    Iterator() = default;
    Iterator(const SharedList* list, size_t bucket, size_t at)
        : list_(list), bucket_(bucket), at_(at) {
      SkipEnds();
    }
    Item& operator*() const { return (*list_->buckets_[bucket_])[at_]; }
    Item* operator->() const { return &**this; }
    Iterator& operator++() {
      CountVisits(1);
      ++at_;
      SkipEnds();
      return *this;
    }
    Iterator operator++(int) {
      Iterator before = *this;
      ++*this;
      return before;
    }
    bool operator==(const Iterator&) const = default;

   private:
    void SkipEnds() {
      for (; bucket_ < kBuckets && at_ == list_->SizeOf(bucket_); at_ = 0) ++bucket_;
    }

    const SharedList* list_ = nullptr;
    size_t bucket_ = kBuckets, at_ = 0;
  };

 public:
  SharedList() = default;
  SharedList(const SharedList& other) { *this = other; }
  SharedList(SharedList&& other) noexcept { *this = std::move(other); }
  SharedList& operator=(const SharedList& other) {
    if (this == &other) return *this;
    buckets_ = other.buckets_;
    size_ = other.size_;
    owned_ = 0;
    if (other.owned_ != 0) other.owned_ = 0;
    return *this;
  }
  SharedList& operator=(SharedList&& other) noexcept {
    buckets_ = std::move(other.buckets_);
    size_ = std::exchange(other.size_, 0);
    owned_ = other.owned_ = 0;
    return *this;
  }

  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  Iterator<const T> begin() const { return {this, 0, 0}; }
  Iterator<const T> end() const { return {this, kBuckets, 0}; }
  Iterator<T> begin() {
    for (size_t i = 0; i < kBuckets; ++i) {
      if (buckets_[i] != nullptr) Own(i);
    }
    return {this, 0, 0};
  }
  Iterator<T> end() { return {this, kBuckets, 0}; }

  // REQUIRES: index < size().
  const T& At(size_t index) const {
    CountVisits(1);
    size_t bucket = 0;
    for (; index >= SizeOf(bucket); ++bucket) index -= SizeOf(bucket);
    return (*buckets_[bucket])[index];
  }
  // How many items have a smaller key.
  template <typename Key>
  size_t IndexOf(const Key& key) const {
    size_t index = Position(key);
    for (size_t bucket = BucketOf(key); bucket > 0; --bucket) index += SizeOf(bucket - 1);
    return index;
  }

  template <typename Key>
  const T* Find(const Key& key) const {
    const size_t bucket = BucketOf(key), at = Position(key);
    if (at == SizeOf(bucket)) return nullptr;
    const T& item = (*buckets_[bucket])[at];
    return ListKey(item) == key ? &item : nullptr;
  }
  template <typename Key>
  T* Find(const Key& key) {
    if (std::as_const(*this).Find(key) == nullptr) return nullptr;
    return &Own(BucketOf(key))[Position(key)];
  }

  // The items whose keys have the same leading() as `least`, and are not below it.
  template <typename Key>
  std::span<const T> RunFrom(const Key& least) const {
    const Bucket* bucket = buckets_[BucketOf(least)].get();
    if (bucket == nullptr) return {};
    const std::span<const T> rest = std::span(*bucket).subspan(Position(least));
    const auto in_run = [&](const T& item) { return ListKey(item).leading() == least.leading(); };
    return {rest.begin(), std::ranges::partition_point(rest, in_run)};
  }

  // Replaces the item with the same key, if there is one.
  T& Insert(T item) {
    const auto key = ListKey(item);
    if (T* known = Find(key)) return *known = std::move(item);
    Bucket& bucket = Own(BucketOf(key));
    ++size_;
    return *bucket.insert(bucket.begin() + Position(key), std::move(item));
  }
  template <typename Key>
  void Erase(Key key) {
    if (std::as_const(*this).Find(key) == nullptr) return;
    Bucket& bucket = Own(BucketOf(key));
    --size_;
    bucket.erase(bucket.begin() + Position(key));
  }

  // Shares the buckets of `other` that have the same items.
  void ShareWith(const SharedList& other) {
    for (size_t i = 0; i < kBuckets; ++i) {
      if (buckets_[i] == nullptr || other.buckets_[i] == nullptr) continue;
      if (buckets_[i] == other.buckets_[i]) continue;
      if (*buckets_[i] == *other.buckets_[i]) buckets_[i] = other.buckets_[i];
    }
    owned_ = 0;
    if (other.owned_ != 0) other.owned_ = 0;
  }
  void ShrinkToFit() {
    for (size_t i = 0; i < kBuckets; ++i) {
      if ((owned_ >> i & 1) != 0) buckets_[i]->shrink_to_fit();
    }
  }

  // Calls `visit(was, is)` for each key whose item differs from that in `before`, ascending. Null
  // means that the list has no such item.
  template <typename Visit>
  void ForEachChange(const SharedList& before, Visit visit) const {
    for (size_t i = 0; i < kBuckets; ++i) {
      if (buckets_[i] == before.buckets_[i]) continue;
      CountVisits(SizeOf(i));
      for (size_t old_at = 0, at = 0; old_at < before.SizeOf(i) || at < SizeOf(i);) {
        const T* was = old_at < before.SizeOf(i) ? &(*before.buckets_[i])[old_at] : nullptr;
        const T* is = at < SizeOf(i) ? &(*buckets_[i])[at] : nullptr;
        if (was != nullptr && is != nullptr && ListKey(*was) != ListKey(*is))
          (ListKey(*was) < ListKey(*is) ? is : was) = nullptr;
        old_at += was != nullptr ? 1 : 0;
        at += is != nullptr ? 1 : 0;
        if (was == nullptr || is == nullptr || *was != *is) visit(was, is);
      }
    }
  }

 private:
  template <typename Key>
  static size_t BucketOf(const Key& key) {
    if constexpr (requires { key.leading(); }) {
      return BucketOf(key.leading());
    } else {
      return key.bytes[0] * kBuckets / 256;
    }
  }
  size_t SizeOf(size_t bucket) const {
    return buckets_[bucket] == nullptr ? 0 : buckets_[bucket]->size();
  }
  // Where in its bucket the key is, or belongs.
  template <typename Key>
  size_t Position(const Key& key) const {
    CountVisits(1);
    const Bucket* bucket = buckets_[BucketOf(key)].get();
    if (bucket == nullptr) return 0;
    const auto precedes = [&](const T& item) { return ListKey(item) < key; };
    return static_cast<size_t>(std::ranges::partition_point(*bucket, precedes) - bucket->begin());
  }
  Bucket& Own(size_t i) {
    if ((owned_ >> i & 1) == 0) {
      CountVisits(SizeOf(i));
      buckets_[i] = std::make_shared<Bucket>(buckets_[i] == nullptr ? Bucket() : *buckets_[i]);
      owned_ |= uint64_t{1} << i;
    }
    return *buckets_[i];
  }

  std::array<std::shared_ptr<Bucket>, kBuckets> buckets_;
  size_t size_ = 0;
  mutable uint64_t owned_ = 0;  // A bit for each bucket that no other list has.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BASE_SHARED_LIST_H_
