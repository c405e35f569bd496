#include "broker/core/definitions/conversions.h"

#include "broker/core/api/queue_names.h"

namespace lvt::broker {
namespace {

/// Up to version 0.5.0, a shovel has given its queue an expiry that no user had asked for.
bool has_unasked_expiry(const QueueEntry& queue) {
    constexpr std::int64_t kUnaskedExpiryMs = std::int64_t{7} * 24 * 3600 * 1000;
    const bool may_be_old =
        queue.role == QueueRole::shovel_events ||
        (queue.role == QueueRole::shovel_source && !queue.arguments.find(kPurposeArgument));
    const auto expires = queue.arguments.find("x-expires");
    return may_be_old && expires && expires->integer() == kUnaskedExpiryMs;
}

PutQueue without_expiry(const QueueEntry& queue) {
    PutQueue put = definition_of(queue);
    put.arguments = {};
    for (const auto& [name, value] : queue.arguments.view())
        if (name != "x-expires") put.arguments.add_value(name, value);
    return put;
}

}  // namespace

std::vector<MetadataCommand> conversions_to(FeatureLevel level, const Topology& topology) {
    const auto passes = [&](FeatureLevel one) {
        return topology.feature_level() < one && one <= level;
    };
    std::vector<MetadataCommand> changes;
    if (passes(FeatureLevel::v0_7)) {
        topology.for_each_entry([&](const QueueEntry& queue) {
            if (has_unasked_expiry(queue)) changes.emplace_back(without_expiry(queue));
        });
    }
    return changes;
}

}  // namespace lvt::broker
