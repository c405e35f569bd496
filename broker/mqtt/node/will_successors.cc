#include "broker/mqtt/node/will_successors.h"

#include "broker/core/api/tables.h"
#include "broker/core/queue/key_table.h"

namespace lvt::broker::mqtt {
namespace {

/// A client can be back this long before the cluster gives up its old node.
constexpr std::uint64_t kReturnLeadMs = 20'000;

Bytes status_digest(const StoredWill& will) { return digest_of(will.topic + '\0' + will.payload); }

}  // namespace

bool WillSuccessors::has_successor(
    const Queue& table, const StoredWill& will, std::uint64_t epoch, std::uint64_t due_ms) {
    // A will that has only waited for its own delay is not late.
    if (!will.retain || (will.due_ms != 0 && will.delay_s > 0)) return false;
    const Epochs& epochs = epochs_of(table);
    const auto newest = epochs.find(status_digest(will));
    if (newest == epochs.end() || newest->second <= epoch) return false;
    const std::uint64_t noticed_ms = due_ms - std::uint64_t{will.delay_s} * 1000;
    const std::uint64_t lead_ms = will.due_ms == 0 ? kReturnLeadMs : 0;
    return (newest->second >> kWillEpochRandomBits) + lead_ms >= noticed_ms;
}

const WillSuccessors::Epochs& WillSuccessors::epochs_of(const Queue& table) {
    const auto [found, is_new] = tables_.try_emplace(&table);
    Epochs& epochs = found->second;
    if (!is_new) return epochs;
    const KeyTable::Index& index = table.table->index();
    for (auto at = index.lower_bound(kWillKeyPrefix);
         at != index.end() && at->first.starts_with(kWillKeyPrefix);
         ++at) {
        const std::optional<StoredWill> will = StoredWill::decode(at->second->body());
        if (!will || !will->retain || will->due_ms != 0 || own_.is_orphan(*will)) continue;
        std::uint64_t& newest = epochs[status_digest(*will)];
        newest = std::max(newest, at->second->epoch());
    }
    return epochs;
}

}  // namespace lvt::broker::mqtt
