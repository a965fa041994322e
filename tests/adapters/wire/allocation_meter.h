// Counts what the program allocates. Replaces operator new for the whole test program.

#ifndef CLUSTERKIT_TESTS_ADAPTERS_WIRE_ALLOCATION_METER_H_
#define CLUSTERKIT_TESTS_ADAPTERS_WIRE_ALLOCATION_METER_H_

#include <cstddef>

namespace clusterkit::testing {

// Bytes held now, and the most that was held at once, since construction. One at a time.
class AllocationMeter {
 public:
  AllocationMeter();
  size_t held() const;
  size_t peak() const;
  size_t allocations() const;  // Since construction.
  size_t total() const;        // Their bytes.

 private:
  ptrdiff_t start_;
  size_t calls_before_, bytes_before_;
};

// The allocation of this thread with that number, counted from now, throws. Zero: none does.
void FailAllocation(size_t number);

}  // namespace clusterkit::testing

#endif  // CLUSTERKIT_TESTS_ADAPTERS_WIRE_ALLOCATION_METER_H_
