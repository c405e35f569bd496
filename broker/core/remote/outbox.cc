#include "broker/core/remote/outbox.h"

#include "protocol/base/assert.h"

#include <algorithm>

namespace lvt::broker {

namespace {

void count_sent(RemoteNode& peer, const Message& message) {
    ++peer.published;
    const std::uint64_t bytes = message.charge();
    peer.unanswered_bytes += bytes;
    if (!peer.unanswered.empty() && peer.unanswered.back().batch == peer.batches_sent) {
        peer.unanswered.back().number = peer.published;
        peer.unanswered.back().bytes += bytes;
    } else {
        peer.unanswered.push_back({peer.published, peer.batches_sent, bytes});
    }
}

}  // namespace

void send_publish(RemoteNode& peer, const MessagePtr& message, bool awaited) {
    PeerPublish& publish = peer.outgoing;
    publish.message = message;
    publish.awaited = awaited;
    tell(peer, publish);
    publish.message.reset();
    publish.queues.clear();
    count_sent(peer, *message);
}

void send_to_shard(
    RemoteNode& peer, ShardPublish publish, const std::optional<ChannelKey>& unconfirmed) {
    tell(peer, publish);
    count_sent(peer, *publish.message);
    peer.kept.push_back({peer.published, std::move(publish), unconfirmed});
}

void note_published(
    FlowControl& flow_control, ChannelState& channel, RemoteNode& peer, bool with_barrier,
    bool is_unconfirmed) {
    if (peer.unanswered_bytes > kPeerUnansweredBytesMax) flow_control.throttle(*channel.session);
    if (with_barrier) return;
    auto& published = remote_of(channel).published;
    auto last = std::ranges::find(published, &peer, &RemoteChannel::Published::peer);
    if (last == published.end()) last = published.insert(last, {&peer, 0, 0});
    last->number = peer.published;
    if (is_unconfirmed) last->unconfirmed = peer.published;
}

void await_last_publish(RemoteNode& peer, const RemoteWaitPtr& wait, bool is_transient) {
    // Otherwise no answer would ever end the wait.
    ASSERT(peer.published > peer.answered);
    ++wait->awaited;
    peer.awaited.push_back({peer.published, wait, is_transient});
}

void await_publishes(const RemoteChannel& remote, const RemoteWaitPtr& wait) {
    for (const RemoteChannel::Published& last : remote.published)
        if (last.number > last.peer->answered) await_last_publish(*last.peer, wait);
}

}  // namespace lvt::broker
