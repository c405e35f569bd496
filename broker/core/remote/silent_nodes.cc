#include "broker/core/remote/silent_nodes.h"

#include "broker/core/delivery/resent_publishes.h"
#include "broker/core/remote/publish_confirms.h"

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr Milliseconds kSilenceMin{2000};
constexpr Milliseconds kSilenceCheck{100};

bool is_of_clean_subscriber(const QueueEntry* queue) {
    return queue && queue->exclusive && is_subscriber_queue(*queue);
}

}  // namespace

void SilentNodes::on_publish(RemoteNode& peer) {
    for (const storage::QueueUid uid : peer.outgoing.queues) {
        const QueueEntry* const queue = core_.topology.find_entry(uid);
        if (!is_of_clean_subscriber(queue) || queue->settings.rejects_when_full()) return;
    }
    Watch& watch = watches_[peer.id];
    watch.peer = &peer;
    note_answers(watch);
    const std::uint64_t number = peer.published + 1;
    if (watch.runs.empty() && !watch.tested_index) watch.since = core_.now.monotonic;
    if (!watch.runs.empty() && watch.runs.back().second + 1 == number)
        watch.runs.back().second = number;
    else
        watch.runs.emplace_back(number, number);
    if (is_silent(watch))
        next_check_ = core_.now.monotonic;
    else if (!next_check_)
        next_check_ = core_.now.monotonic + kSilenceCheck;
}

void SilentNodes::note_answers(Watch& watch) const {
    const std::uint64_t answered = watch.peer->answered;
    if (std::exchange(watch.answered, answered) == answered) return;
    watch.since = core_.now.monotonic;
    watch.tested_index.reset();
    while (!watch.runs.empty() && watch.runs.front().second <= answered) watch.runs.pop_front();
}

bool SilentNodes::is_silent(const Watch& watch) const {
    return watch.tested_index && *watch.tested_index < core_.topology.applied().index;
}

bool SilentNodes::on_timer() {
    const Milliseconds now = core_.now.monotonic;
    if (!next_check_ || now < *next_check_) return false;
    next_check_.reset();
    bool tests_majority = false;
    for (auto& [id, watch] : watches_) {
        note_answers(watch);
        if (watch.runs.empty()) continue;
        if (!is_silent(watch)) {
            next_check_ = now + kSilenceCheck;
            if (watch.tested_index || now < watch.since + kSilenceMin) continue;
            watch.tested_index = core_.topology.applied().index;
            tests_majority = true;
            continue;
        }
        for (const auto& [first, last] : std::exchange(watch.runs, {})) {
            watch.confirmed = last;
            for (auto number = std::max(first, watch.answered + 1); number <= last; ++number)
                confirms_.confirm_unanswered(*watch.peer, number);
        }
    }
    return tests_majority;
}

std::vector<MetadataCommand> SilentNodes::on_stream_ended(const RemoteNode& peer) {
    std::vector<MetadataCommand> commands;
    const auto found = watches_.find(peer.id);
    if (found == watches_.end()) return commands;
    const bool has_gap = found->second.confirmed > peer.answered;
    watches_.erase(found);
    if (!has_gap) return commands;
    core_.topology.for_each_entry([&](const QueueEntry& queue) {
        if (queue.home == peer.id && is_of_clean_subscriber(&queue))
            commands.emplace_back(DeleteQueue{queue.vhost->name(), queue.name, queue.uid});
    });
    return commands;
}

}  // namespace lvt::broker
