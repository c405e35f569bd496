// SpaceRelief makes the store free all that it can during a disk alarm. Otherwise the store keeps
// settled messages as long as their removal would cost many writes.
#pragma once

#include "broker/core/core.h"
#include "storage/durable_store.h"

#include <cstdint>
#include <optional>

namespace lvt::broker {

class SpaceRelief {
public:
    /// Must be called about once per second, on the core's thread.
    void check(const Core& core, storage::DurableStore& store);

private:
    /// This is the largest size of all stored queues since this alarm's last request to the store.
    std::optional<std::uint64_t> peak_bytes_;
};

}  // namespace lvt::broker
