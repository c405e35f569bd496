#include "broker/core/replication/shard_catch_up.h"

#include "broker/core/delivery/damage.h"
#include "broker/core/message/message_record.h"

#include <algorithm>

namespace lvt::broker {

using cluster::NodeId;
using storage::Seq;

namespace {

/// The approximate size of one reply.
constexpr std::size_t kCatchUpReplyBytes = 1024 * 1024;
constexpr Milliseconds kCatchUpSpacePause{500};

}  // namespace

void ShardCatchUp::begin(NodeId shard, RemoteNode& source) {
    Copy& copy = copies_[shard];
    if (copy.state || !copy.asked.insert(source.id).second) return;
    if (copy.asked.size() == 1) copy.index = shards_.log_begin(shard);
    core_.log.log(
        LogLevel::info,
        "cluster: this node copies the queues of shard {:016x} from {}",
        shard.value(),
        source.name);
    tell(source, PeerAsksShard{shard, shards_.log_begin(shard)});
}

bool ShardCatchUp::awaits(const PeerShardState& item) const {
    const auto found = copies_.find(item.shard);
    return found != copies_.end() && !found->second.state && item.index >= found->second.index;
}

Result<void> ShardCatchUp::handle(RemoteNode& source, PeerShardState& item) {
    Copy& copy = copies_.at(item.shard);
    copy.asked = {source.id};
    for (const PeerShardState::End& end : item.ends) {
        const QueueRecord* const record = core_.topology.find_record(end.queue);
        if (record && record->next_seq() < end.next)
            copy.wanted.push_back({end.queue, record->next_seq(), end.next});
    }
    copy.state = std::move(item);
    return request_next(copy.state->shard, copy, source);
}

Result<void> ShardCatchUp::handle(RemoteNode& source, const PeerMessages& item) {
    const auto found = std::ranges::find_if(copies_, [&](const auto& copy) {
        const auto& wanted = copy.second.wanted;
        return copy.second.asked.contains(source.id) && !wanted.empty() &&
               wanted.front().queue == item.queue;
    });
    if (found == copies_.end()) return {};
    auto& [shard, copy] = *found;
    // The messages may be consumed meanwhile, and the state may free space, so it asks again.
    if (!item.messages.empty() && !core_.disk.fits_here(item.messages.size())) {
        copy.paused_source = &source;
        copy.next_request = core_.now.monotonic + kCatchUpSpacePause;
        return {};
    }
    LVT_TRY(keep(item.messages));
    copy.wanted.front().from = item.covered;
    if (item.covered >= copy.wanted.front().to) copy.wanted.pop_front();
    return request_next(shard, copy, source);
}

/// Puts the payload into this node's next commit.
Result<void> ShardCatchUp::keep(ByteView payload) {
    if (payload.empty()) return {};
    LVT_TRY_ASSIGN(std::vector<QueueLogEntry> changes, reader_.read_all(payload));
    core_.commits.add_agreed(payload, std::move(changes));
    core_.commits.make_at(core_.now.monotonic + core_.options.state_interval);
    return {};
}

Result<void> ShardCatchUp::request_next(NodeId shard, Copy& copy, RemoteNode& source) {
    if (!copy.wanted.empty()) {
        const bool is_behind = core_.commits.unsynced_bytes() > core_.options.unsynced_bytes_max;
        copy.paused_source = is_behind ? &source : nullptr;
        is_behind ? core_.commits.request() : tell(source, copy.wanted.front());
        return {};
    }
    const PeerShardState state = std::move(*copy.state);
    copies_.erase(shard);
    LVT_TRY(keep(state.said));
    core_.log.log(
        LogLevel::info, "cluster: this node has the queues of shard {:016x}", shard.value());
    shards_.on_copied(shard, state.index);
    return {};
}

void ShardCatchUp::handle(RemoteNode& member, const PeerAsksShard& item) {
    // The member starts over, and would mistake replies to its earlier requests for new ones.
    std::erase_if(states_, [&](const auto& one) {
        return one.first.member == &member && one.second.shard == item.shard;
    });
    for (Read& read : reads_) {
        const QueueEntry* const queue = core_.topology.find_entry(read.asked.queue);
        if (read.requester.member == &member && queue && queue->home == item.shard)
            read.requester.stream = 0;
    }
    core_.commits.request();
    states_.push_back({{&member, member.stream, core_.commits.ticket()}, item});
}

void ShardCatchUp::handle(RemoteNode& member, const PeerAsksMessages& item) {
    reads_.push_back({{&member, member.stream, {}}, item});
}

void ShardCatchUp::resume() {
    for (auto& [shard, copy] : copies_) {
        if (copy.paused_source && copy.next_request <= core_.now.monotonic &&
            core_.commits.unsynced_bytes() <= core_.options.unsynced_bytes_max)
            tell(*std::exchange(copy.paused_source, nullptr), copy.wanted.front());
    }
    std::erase_if(states_, [this](const auto& one) { return try_reply(one.first, one.second); });
    while (!reads_.empty() && try_reply(reads_.front())) reads_.pop_front();
}

bool ShardCatchUp::try_reply(const Requester& requester, const PeerAsksShard& asked) {
    if (!requester.is_connected() || shards_.has_diverged(asked.shard)) return true;
    if (!core_.commits.durable(requester.ticket)) return false;
    PeerShardState state;
    state.shard = asked.shard;
    state.index = core_.commits.recorded(asked.shard);
    if (state.index < asked.index) {
        if (!shards_.is_behind(asked.shard)) shards_.hurry_records(asked.shard);
        return false;
    }
    storage::RecordWriter changes;
    core_.topology.for_each_entry([&](const QueueEntry& entry) {
        if (entry.home != asked.shard) return;
        const storage::QueueState queue = core_.topology.find_record(entry.uid)->state(entry.uid);
        state.ends.push_back({entry.uid, queue.next_seq});
        write_state(changes, queue);
    });
    if (!changes.empty()) state.said = changes.take();
    tell(*requester.member, state);
    return true;
}

bool ShardCatchUp::try_reply(Read& read) {
    if (read.begun) return false;
    if (!read.requester.is_connected()) return true;
    const PeerAsksMessages& asked = read.asked;
    // The batches of a queue arrive in the order in which they were requested.
    const Queue* const queue = core_.topology.find_queue(asked.queue);
    if (queue && queue->reading) return false;
    read.begun = true;
    core_.output.store.push_back(
        ReadRequest{asked.queue, asked.from, asked.to, kCatchUpReplyBytes});
    return false;
}

bool ShardCatchUp::on_read(const LoadedBatch& batch) {
    if (reads_.empty() || batch.is_replay ||
        batch.purpose.kind != storage::ReadPurpose::Kind::range)
        return false;
    const Read& read = reads_.front();
    if (!read.begun || read.asked.queue != batch.queue || read.asked.from != batch.from)
        return false;
    core_.stats.disk_reads += batch.messages.size();
    if (read.requester.is_connected() && !is_damaged(batch)) answer(read, batch);
    reads_.pop_front();
    return true;
}

/// A reply without the unreadable messages would settle them at the requester. So it gets no reply,
/// and retries when this node has handed the shard over.
bool ShardCatchUp::is_damaged(const LoadedBatch& batch) {
    const QueueEntry* const queue = core_.topology.find_entry(batch.queue);
    if (!queue || !queue->record()) return false;
    const std::vector<Seq> unreadable = find_lost(*queue, batch);
    if (batch.damage.empty() && unreadable.empty()) return false;
    note_damage(core_, *queue, batch, unreadable.empty() ? batch.from : unreadable.front());
    return true;
}

/// Delivery counts that have changed since a message was stored are part of the shard's state.
void ShardCatchUp::answer(const Read& read, const LoadedBatch& batch) {
    // The record is null if the queue was deleted meanwhile.
    const QueueRecord* const record = core_.topology.find_record(batch.queue);
    storage::RecordWriter out;
    for (const LoadedBatch::Stored& stored : batch.messages) {
        if (!record || !record->lives(stored.seq)) continue;
        // A malformed message is copied too, because only the operator may discard it.
        if (stored.message.has_error() && !stored.malformed) continue;
        const storage::Target target{batch.queue, stored.seq};
        const Message& message = stored.malformed ? *stored.malformed : **stored.message;
        const std::uint64_t body_id = is_in_pieces(message) ? shards_.new_body_id() : 0;
        write_whole(out, message, {&target, 1}, stored.header, body_id);
    }
    PeerMessages item{read.asked.queue, record ? batch.covered : read.asked.to, {}};
    if (!out.empty()) item.messages = out.take();
    tell(*read.requester.member, item);
}

}  // namespace lvt::broker
