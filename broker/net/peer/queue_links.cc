#include "broker/net/peer/queue_links.h"

#include "cluster/raft/follower_link.h"

namespace lvt::broker {
namespace {

bool is_of_queues(const cluster::LinkFrame& frame) {
    return frame.type == cluster::FrameType::stream ||
           (frame.type == cluster::FrameType::group && cluster::is_of_shard(frame.payload));
}

}  // namespace

QueueLinks::QueueLinks(
    const cluster::Peer& self, EventLoop& loop, PeerTransport& transport, Hooks hooks,
    const Clock& clock, LogSink& log)
    : loop_(loop),
      transport_(transport),
      hooks_(std::move(hooks)),
      clock_(clock),
      log_(log),
      links_(
          loop, transport,
          {std::bind_front(&QueueLinks::on_frame, this),
           std::bind_front(&QueueLinks::on_open, this),
           std::bind_front(&QueueLinks::on_closed, this),
           [this](std::uint64_t link) { streams_.on_drained(link); }}),
      streams_(self.id, self.starts, links_, hooks_.streams, clock, log),
      shards_(self.id, links_),
      timer_(loop, [this] { on_timer(); }) {}

void QueueLinks::set_peers(std::vector<cluster::Peer> peers) {
    peers_ = std::move(peers);
    peers_changed_ = true;
    on_timer();
}

void QueueLinks::on_timer() {
    if (withdrawn_) return;
    const Milliseconds now = clock_.now().monotonic;
    const auto now_ms = static_cast<std::uint64_t>(now.count());
    streams_.probe();
    if (std::exchange(peers_changed_, false) || now_ms >= streams_.deadline_ms()) {
        streams_.look(peers_);
        shards_.look(peers_);
    }
    timer_.arm_at_latest(Milliseconds(static_cast<std::int64_t>(streams_.deadline_ms())), now);
}

void QueueLinks::send_to_group(GroupMessage message) {
    const std::uint64_t link = shards_.link_to(message.to);
    if (link != 0 && !cluster::bypasses_entries(message.bytes))
        links_.send(link, cluster::FrameType::group, message.bytes);
    else
        hooks_.send_otherwise(std::move(message));
}

bool QueueLinks::take_frame(std::uint64_t link, cluster::LinkFrame& frame) {
    if (!is_of_queues(frame)) return false;
    if (transport_.is_new(link)) {
        links_.take_accepted(link, std::move(frame));
    } else if (frame.type == cluster::FrameType::stream) {
        transport_.drop(link, "a stream has a link of its own");
    } else {
        loop_.post([this, payload = std::move(frame.payload)]() mutable {
            on_group_frame(0, std::move(payload));
        });
    }
    return true;
}

void QueueLinks::take_opened(std::uint64_t link) {
    if (!links_.take_opened(link)) transport_.drop(link, "the link is not needed");
}

void QueueLinks::note_refused(const std::string& host, std::uint16_t port) {
    loop_.post([this, host, port] { streams_.on_refused(host, port); });
}

void QueueLinks::on_frame(std::uint64_t link, cluster::LinkFrame frame) {
    // A peer's common link can begin with a shard's message, and then looks like a shard link.
    if (!is_of_queues(frame)) return links_.return_to_lender(link, std::move(frame));
    if (frame.type == cluster::FrameType::group)
        on_group_frame(link, std::move(frame.payload));
    else if (!withdrawn_)
        streams_.on_frame(link, std::move(frame.payload));
}

void QueueLinks::on_group_frame(std::uint64_t link, Bytes payload) {
    if (withdrawn_) return;
    Result<cluster::Message> message = cluster::decode_message(std::move(payload));
    if (message.has_error())
        return log_.log(LogLevel::warning, "cluster: {}", message.error().message);
    if (link != 0) shards_.on_message(link, message->from);
    hooks_.on_group_message(std::move(*message));
}

void QueueLinks::on_open(std::uint64_t link) {
    if (!shards_.on_open(link) && !streams_.on_open(link))
        links_.drop(link, "the link is not needed");
}

void QueueLinks::on_closed(std::uint64_t link) {
    shards_.on_closed(link);
    if (!streams_.on_closed(link)) return;
    hooks_.on_link_lost();
    const Milliseconds now = clock_.now().monotonic;
    timer_.arm_at_latest(now, now);
}

}  // namespace lvt::broker
