#include "broker/core/delivery/damage.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

namespace lvt::broker {
namespace {

/// Returns true if the store has returned the message as it was written, but it was written
/// malformed. Every replica then has the same bytes.
bool is_malformed(const LoadedBatch& batch, storage::Seq seq) {
    const auto stored =
        std::ranges::lower_bound(batch.messages, seq, {}, &LoadedBatch::Stored::seq);
    return stored != batch.messages.end() && stored->seq == seq && stored->malformed;
}

std::string cause_of_damage(const LoadedBatch& batch, storage::Seq seq) {
    if (!batch.damage.empty()) return batch.damage;
    const auto stored = std::ranges::find(batch.messages, seq, &LoadedBatch::Stored::seq);
    if (stored == batch.messages.end() || stored->message.has_value())
        return "the store does not have it";
    return stored->message.error().message;
}

void add_finding(
    CoreContext& core, const QueueEntry& queue, const std::string& text, bool needs_replica) {
    if (needs_replica && core.findings.damaged_replica.empty())
        core.findings.damaged_replica = text;
    core.findings.damaged_queues.insert(queue.uid);
}

}  // namespace

std::vector<storage::Seq> find_unreadable(
    const QueueEntry& queue, const LoadedBatch& batch, storage::Seq from, storage::Seq to) {
    std::vector<storage::Seq> unreadable;
    const QueueRecord& record = *queue.record();
    const Queue* const here = queue.here.get();
    to = std::min(to, record.next_seq());
    if (from >= to) return unreadable;
    // The records of version 0.1.0 count messages that were never stored.
    const bool is_exact = here ? here->order.counted() : record.exact();
    auto stored = batch.messages.begin();
    for (const storage::SeqRun& run : record.settled().missing({from, to - from})) {
        for (storage::Seq seq = run.first; seq < run.end(); ++seq) {
            while (stored != batch.messages.end() && stored->seq < seq) ++stored;
            const bool is_stored = stored != batch.messages.end() && stored->seq == seq;
            if (is_stored ? stored->message.has_value() : !is_exact) continue;
            if (here && (here->is_settled(seq) || here->order.has_left_cold(seq))) continue;
            unreadable.push_back(seq);
        }
    }
    return unreadable;
}

std::vector<storage::Seq> find_lost(const QueueEntry& queue, const LoadedBatch& batch) {
    std::vector<storage::Seq> lost = find_unreadable(queue, batch, batch.from, batch.covered);
    std::erase_if(lost, [&](storage::Seq seq) { return is_malformed(batch, seq); });
    return lost;
}

void note_damage(
    CoreContext& core, const QueueEntry& queue, const LoadedBatch& batch, storage::Seq seq) {
    const std::string text = fmt::format(
        "queue '{}' in vhost '{}' cannot read its stored message {}: {}",
        queue.name,
        queue.vhost->name(),
        seq,
        cause_of_damage(batch, seq));
    const bool needs_replica = queue.replicated && !is_malformed(batch, seq);
    add_finding(core, queue, text, needs_replica);
    Queue* const here = queue.here.get();
    const bool is_known = here && here->is_damaged();
    if (here) here->damaged_at = is_known ? std::min(here->damaged_at, seq) : seq;
    if (is_known) return;
    core.log.log(
        LogLevel::critical,
        "{}. {}",
        text,
        needs_replica ? "Another replica has to supply it"
                      : "The queue delivers nothing from there on until 'leveret ctl "
                        "discard_damaged_messages' on this node discards what is lost");
}

void note_damaged_page(CoreContext& core, Queue& queue) {
    const std::string text = fmt::format(
        "queue '{}' in vhost '{}' cannot read messages that it has paged out",
        queue.entry.name,
        queue.entry.vhost->name());
    add_finding(core, queue.entry, text, queue.entry.replicated);
    queue.has_damaged_page = true;
    core.log.log(
        LogLevel::critical,
        "{}. The queue delivers nothing from there on until it is purged, fails over, or the "
        "broker restarts. If the disk has recovered, 'leveret ctl discard_damaged_messages' reads "
        "them again",
        text);
}

}  // namespace lvt::broker
