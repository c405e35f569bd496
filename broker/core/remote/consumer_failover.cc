#include "broker/core/remote/consumer_failover.h"

#include "broker/core/context/sessions.h"
#include "broker/core/remote/remote_queues.h"

#include <algorithm>
#include <map>

namespace lvt::broker {

namespace {

/// A new leader causes a try at once. The timer covers deleted queues and failed tries.
constexpr Milliseconds kMoveRetry{250};

}  // namespace

void ConsumerFailover::add(const ChannelKey& channel, ConsumerSlot slot) {
    if (moving_.empty()) next_try_ = core_.now.monotonic + kMoveRetry;
    moving_.push_back({channel, slot});
}

void ConsumerFailover::go_on() {
    next_try_ = core_.now.monotonic + kMoveRetry;
    // What moves may be lost again at once.
    std::vector<Moving> all = std::exchange(moving_, {});
    // A client may have cancelled a consumer that waited, and begun another one in its slot. The slot moves once, by its last entry.
    std::map<std::pair<std::uint64_t, ConsumerSlot>, std::size_t> entries;
    for (const Moving& one : all) ++entries[{one.channel.incarnation, one.slot}];
    std::erase_if(all, [&](const Moving& one) {
        return --entries[{one.channel.incarnation, one.slot}] > 0 || move(one);
    });
    std::ranges::move(all, std::back_inserter(moving_));
}

std::optional<Milliseconds> ConsumerFailover::next_deadline() const {
    if (moving_.empty()) return std::nullopt;
    return next_try_;
}

bool ConsumerFailover::move(const Moving& one) {
    ChannelState* const channel = sessions_.find_channel(one.channel);
    RemoteConsumer* const consumer =
        channel && !channel->session->closing ? channel->remote->consumer(one.slot) : nullptr;
    // Its client has cancelled it, or has gone.
    if (!consumer || consumer->peer || !consumer->again) return true;
    const QueueEntry* const queue = core_.topology.find_entry(consumer->queue);
    if (queue) return remote_.consume_again(*channel, *queue, one.slot);
    consumer->cancel();
    core_.effects(one.channel.lane)
        .push_back(ConsumerCancelled{one.channel.session, one.channel.channel, one.slot});
    return true;
}

}  // namespace lvt::broker
