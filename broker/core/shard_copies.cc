#include "broker/core/shard_copies.h"

#include "broker/core/message_record.h"

#include <algorithm>

namespace lvt::broker {

using cluster::NodeId;
using storage::Seq;

namespace {

/// Of one answer, about.
constexpr std::size_t kAnswerBytes = 1024 * 1024;

/// What a commit would have to say, so that a queue that has the messages comes to this record. Their size is left out: some of them may be settled
/// before they are copied.
void write_state(storage::RecordWriter& out, const storage::QueueState& state) {
    if (state.floor > 1) out.floor(state.queue, state.floor);
    if (!state.settled.empty()) out.settled(state.queue, state.settled);
    for (const storage::QueueState::Counts& counts : state.counts)
        out.counts(state.queue, counts.seq, counts.delivery_count, counts.return_count);
    if (state.delivering)
        out.delivering(state.queue);
    else
        out.delivered_at_stop(state.queue, state.delivered);
}

}  // namespace

void ShardCopies::begin(NodeId shard, RemoteNode& server) {
    if (!copies_.try_emplace(shard).second) return;
    core_.log.log(
        LogLevel::info,
        "cluster: this node copies the queues of shard {:016x} from {}",
        shard.value(),
        server.name);
    tell(server, PeerAsksShard{shard, shards_.log_begin(shard)});
}

Result<void> ShardCopies::take(RemoteNode& server, PeerShardState& item) {
    const auto found = copies_.find(item.shard);
    if (found == copies_.end() || found->second.state) return {};
    Copy& copy = found->second;
    for (const PeerShardState::End& end : item.ends) {
        const QueueRecord* const record = core_.topology.find_record(end.queue);
        if (record && record->next_seq() < end.next)
            copy.wanted.push_back({end.queue, record->next_seq(), end.next});
    }
    copy.state = std::move(item);
    return ask_next(copy.state->shard, copy, server);
}

Result<void> ShardCopies::take(RemoteNode& server, const PeerMessages& item) {
    const auto found = std::ranges::find_if(copies_, [&](const auto& copy) {
        const auto& wanted = copy.second.wanted;
        return !wanted.empty() && wanted.front().queue == item.queue;
    });
    if (found == copies_.end()) return {};
    auto& [shard, copy] = *found;
    LVT_TRY(keep(item.messages));
    copy.wanted.front().from = item.covered;
    if (item.covered >= copy.wanted.front().to) copy.wanted.pop_front();
    return ask_next(shard, copy, server);
}

/// Puts the payload into this node's next commit.
Result<void> ShardCopies::keep(ByteView payload) {
    if (payload.empty()) return {};
    Result<std::vector<QueueLogEntry>> said = reader_.read_all(payload);
    if (said.has_error()) return std::move(said).error();
    core_.commits.add_agreed(payload, std::move(*said));
    core_.commits.make_at(core_.now.monotonic + core_.options.state_interval);
    return {};
}

Result<void> ShardCopies::ask_next(NodeId shard, Copy& copy, RemoteNode& server) {
    if (!copy.wanted.empty()) {
        tell(server, copy.wanted.front());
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

void ShardCopies::take(RemoteNode& member, const PeerAsksShard& item) {
    core_.commits.request();
    states_.push_back({{&member, member.stream, core_.commits.ticket()}, item});
}

void ShardCopies::take(RemoteNode& member, const PeerAsksMessages& item) {
    reads_.push_back({{&member, member.stream, {}}, item, nullptr});
}

void ShardCopies::go_on() {
    std::erase_if(states_, [this](const auto& one) { return go_on(one.first, one.second); });
    while (!reads_.empty() && go_on(reads_.front())) reads_.pop_front();
}

bool ShardCopies::go_on(const Asker& asker, const PeerAsksShard& asked) {
    const auto place = core_.topology.shards().find(asked.shard);
    const bool serves =
        place != core_.topology.shards().end() && place->second.server == core_.node.id;
    if (!serves || !asker.is_there()) return true;
    if (!core_.commits.durable(asker.ticket)) return false;
    PeerShardState state;
    state.shard = asked.shard;
    state.index = core_.commits.recorded(asked.shard);
    if (state.index < asked.index) {
        shards_.hurry_records(asked.shard);
        return false;
    }
    storage::RecordWriter said;
    core_.topology.for_each_entry([&](const QueueEntry& entry) {
        if (entry.home != asked.shard) return;
        const storage::QueueState queue = entry.here->record.state(entry.uid);
        state.ends.push_back({entry.uid, queue.next_seq});
        write_state(said, queue);
    });
    if (!said.empty()) state.said = said.take();
    tell(*asker.member, state);
    return true;
}

bool ShardCopies::go_on(Read& read) {
    Queue* const queue = core_.topology.find_queue(read.asked.queue);
    if (!read.asker.is_there()) return true;
    // It was deleted meanwhile. The member goes on with the next one.
    if (!core_.topology.find_entry(read.asked.queue))
        tell(*read.asker.member, PeerMessages{read.asked.queue, read.asked.to, {}});
    if (!queue) return true;
    if (read.look) {
        if (read.look->covered == 0) return false;
        answer(read);
        return true;
    }
    if (queue->reading) return false;
    const storage::SeqRun run{read.asked.from, read.asked.to - read.asked.from};
    read.look = paging_.look_at_stored(*queue, run, kAnswerBytes);
    return false;
}

void ShardCopies::answer(const Read& read) {
    storage::RecordWriter out;
    for (const QueuedMessage& entry : read.look->entries) {
        const storage::Target target{read.asked.queue, entry.seq};
        const Message& message = *entry.message;
        storage::MessageHeader header;
        header.published_at_ms = message.published_at_ms();
        header.delivery_count = entry.delivery_count;
        header.return_count = entry.return_count;
        const std::uint64_t body_id = is_in_pieces(message) ? shards_.new_body_id() : 0;
        write_whole(
            [&out]() -> storage::RecordWriter& { return out; },
            message,
            {&target, 1},
            header,
            body_id);
    }
    PeerMessages item{read.asked.queue, read.look->covered, {}};
    if (!out.empty()) item.messages = out.take();
    tell(*read.asker.member, item);
}

}  // namespace lvt::broker
