// Counts what each tenant has used, and refuses what exceeds a limit. The owner of a tenant keeps
// the count in memory, and writes each change through to a database.

#ifndef CLUSTERKIT_EXAMPLES_QUOTA_QUOTAS_H_
#define CLUSTERKIT_EXAMPLES_QUOTA_QUOTAS_H_

#include <atomic>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "clusterkit/group_worker.h"
#include "ledger.h"

// Thread-safe.
class Quotas : public clusterkit::GroupWorker {
 public:
  static constexpr size_t kMaxNameBytes = 200, kMaxCached = 100'000;

  using Answer = absl::StatusOr<std::string>;  // The tenant's count, in decimal digits.
  // Runs a task on a thread that may wait for the database, as handlers should not.
  using RunAside = std::function<void(std::function<void()>)>;

  Quotas(Ledger& ledger, RunAside run_aside) : ledger_(ledger), run_aside_(std::move(run_aside)) {}

  // Adds `amount`, which may be 0, at the tenant's owner. It may wait for the database.
  void Take(const std::string& name, uint32_t amount, const std::function<void(Answer)>& done) {
    // A planned move waits until this guard has ended.
    const clusterkit::SlotGuard guard = group().Hold(name);
    if (guard) return done(TakeHere(guard, name, amount));
    const absl::Status sent = group().Send(name, absl::StrCat(amount, " ", name), done);
    if (!sent.ok()) done(absl::UnavailableError(sent.message()));
  }

  void OnMessage(clusterkit::GroupMessage message) override {
    const std::pair<std::string, std::string> words =
        absl::StrSplit(message.data(), absl::MaxSplits(' ', 1));
    uint32_t amount = 0;
    // A Client can send any bytes to any key.
    if (!absl::SimpleAtoi(words.first, &amount) ||
        clusterkit::SlotForKey(words.second) != message.guard().slot())
      return message.Reply(absl::InvalidArgumentError("send \"AMOUNT TENANT\" to the key TENANT"));
    run_aside_([this, amount, name = words.second,
                open = std::make_shared<clusterkit::GroupMessage>(std::move(message))] {
      open->Reply(TakeHere(open->guard(), name, amount));
    });
  }

  // Call it every five seconds. An idle slot counts a little, so that a few requests move nothing.
  absl::Status ReportLoad() {
    std::vector<clusterkit::SlotLoad> loads;
    loads.reserve(clusterkit::kSlotCount);
    const std::lock_guard lock(mutex_);
    for (uint16_t slot = 0; slot < clusterkit::kSlotCount; ++slot)
      loads.push_back({{slot}, 0.1 + std::exchange(requests_[slot], 0)});
    return group().ReportLoad(loads);
  }

  void OnConfig(uint64_t /*version*/, std::string_view value) override {
    if (int64_t limit = 0; absl::SimpleAtoi(std::string(value), &limit)) {
      last_limit_ = limit;
    } else {
      std::cerr << "the configuration is no number, so the limit stays " << last_limit_ << "\n";
    }
  }

  void OnLost(const clusterkit::Grant& grant) override {
    const std::lock_guard lock(mutex_);
    std::erase_if(tenants_, [&](const auto& entry) {
      return grant.slots.Contains(clusterkit::SlotForKey(entry.first)) && IsIdle(entry.second);
    });
  }

 private:
  struct Tenant {
    std::mutex mutex;
    uint64_t token = 0;  // With which `used` was loaded.
    int64_t used = 0;
  };
  // A tenant that a request still uses must stay, or the next request would count beside it.
  static bool IsIdle(const std::shared_ptr<Tenant>& tenant) { return tenant.use_count() == 1; }

  Answer TakeHere(const clusterkit::SlotGuard& guard, const std::string& name, uint32_t amount) {
    if (name.empty() || name.size() > kMaxNameBytes)
      return absl::InvalidArgumentError(
          absl::StrCat("a tenant has 1 to ", kMaxNameBytes, " bytes"));
    const std::shared_ptr<Tenant> tenant = Visit(guard.slot(), name);
    const std::lock_guard one_at_a_time(tenant->mutex);
    if (tenant->token != guard.token()) {  // Another owner may have changed the count.
      const absl::StatusOr<int64_t> loaded = ledger_.FenceAndLoad(name, guard.token());
      if (!loaded.ok()) return loaded.status();
      tenant->used = *loaded;
      tenant->token = guard.token();
    }
    if (amount == 0) return absl::StrCat(tenant->used);
    if (tenant->used + amount > Limit()) return absl::ResourceExhaustedError("over the limit");
    absl::Status saved = ledger_.Save(name, guard.token(), tenant->used, tenant->used + amount);
    if (saved.ok()) return absl::StrCat(tenant->used += amount);
    tenant->token = 0;  // The write may have arrived, so the next request loads again.
    return saved;
  }

  std::shared_ptr<Tenant> Visit(clusterkit::SlotId slot, const std::string& name) {
    const std::lock_guard lock(mutex_);
    ++requests_[slot.value];
    if (tenants_.size() >= kMaxCached)
      std::erase_if(tenants_, [](const auto& entry) { return IsIdle(entry.second); });
    std::shared_ptr<Tenant>& tenant = tenants_[name];
    if (tenant == nullptr) tenant = std::make_shared<Tenant>();
    return tenant;
  }

  int64_t Limit() const {
    int64_t limit = 0;
    return absl::SimpleAtoi(group().Config()->value, &limit) ? limit : last_limit_.load();
  }

  Ledger& ledger_;
  const RunAside run_aside_;
  std::atomic<int64_t> last_limit_ = 1'000'000;
  std::mutex mutex_;  // Guards the next two.
  std::map<std::string, std::shared_ptr<Tenant>> tenants_;
  std::vector<int> requests_ = std::vector<int>(clusterkit::kSlotCount);
};

#endif  // CLUSTERKIT_EXAMPLES_QUOTA_QUOTAS_H_
