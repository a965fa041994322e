#include "clusterkit/sim/workload.h"

namespace clusterkit::sim {

void Workload::SetHostAlive(const Name&, bool) {}
bool Workload::HostAlive(const Name&) const { return true; }
void Workload::SetDataPresent(const Name&, bool) {}
void Workload::TakeSnapshot(const Name&) {}
void Workload::OnStateRestored(const Name&) {}
void Workload::OnOverruled(const Name&) {}
void Workload::OnSlotsReassigned(const SlotSet&, const std::string&) {}
Excuses Workload::excuses() const { return {}; }
bool Workload::RollBack(const Name&) { return false; }
std::optional<Progress> Workload::ProgressOf(const Name&) const { return std::nullopt; }
std::optional<absl::Duration> Workload::AgeOf(const Name&) const { return std::nullopt; }
void Workload::AtRest() {}
Violations Workload::violations() const { return {}; }
Workload::Writes Workload::CountWrites() const { return {}; }

}  // namespace clusterkit::sim
