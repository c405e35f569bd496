// A stream does not tell a consumer that it has reached the end, and RabbitMQ's message count is
// late and includes gaps. So the reader waits for silence. It measures that in polls, whose replies
// follow the deliveries, so a slow network or broker is not mistaken for the end.
#include "broker/links/shovel/stream_source.h"

#include "broker/links/transfer/carried_message.h"

namespace lvt::broker {

namespace {

constexpr Milliseconds kStreamPollInterval{200};
constexpr int kPollsAfterDelivery = 2;
constexpr int kPollsWithoutDelivery = 5;
/// A stream that counts messages gets this long to deliver its last one.
constexpr int kPollsDespiteCount = 50;
/// A stream that is being written is never silent. Its last batch has arrived after this many.
constexpr int kPollsWhileDelivering = 25;
constexpr std::uint16_t kReaderPrefetch = 100;

}  // namespace

StreamSource::StreamSource(
    EndpointContext& context, AmqpEndpoint& source, std::uint16_t channel, Bytes stream,
    Failed failed)
    : context_(context),
      source_(source),
      channel_(channel),
      stream_(std::move(stream)),
      failed_(std::move(failed)),
      timer_(context.loop, [this] { poll(); }) {}

void StreamSource::find(std::int64_t offset, const Found& found) {
    const Found on_last = [this, offset, found](std::optional<StreamMark> last) {
        last && last->offset >= offset ? find(offset, found) : found(std::nullopt);
    };
    const Found on_first = [this, found, on_last](std::optional<StreamMark> first) {
        first ? found(first) : find_last(on_last);
    };
    read(amqp::Table().add_long(kOffsetKey, offset), false, on_first);
}

/// At RabbitMQ, `last` is the start of the last batch.
void StreamSource::find_last(const Found& found) {
    read(amqp::Table().add_string(kOffsetKey, "last"), true, found);
}

void StreamSource::read(amqp::Table arguments, bool to_the_end, const Found& found) {
    found_ = found;
    to_the_end_ = to_the_end;
    newest_.reset();
    polls_ = silent_polls_ = 0;
    const auto fail = [this](const EndpointError& error) {
        if (std::exchange(found_, nullptr)) Failed{failed_}(error);
    };
    ChannelEvents events;
    events.on_delivery = std::bind_front(&StreamSource::on_delivery, this);
    events.on_cancel = [fail] { fail({0, "the stream is deleted or down", false}); };
    events.on_closed = fail;
    source_.listen(channel_, std::move(events));
    amqp::BasicQos qos;
    qos.prefetch_count = to_the_end ? kReaderPrefetch : 1;
    source_.call(channel_, qos, nullptr);
    amqp::BasicConsume consume;
    consume.queue = stream_;
    consume.arguments = std::move(arguments);
    source_.call(channel_, consume, [this](const AmqpEndpoint::Reply& reply) {
        if (reply.has_value()) wait();
    });
}

void StreamSource::on_delivery(std::uint64_t tag, const CarriedMessage& message) {
    newest_ = StreamMark{stream_offset_of(message).value_or(0), checksum_of(message)};
    silent_polls_ = 0;
    if (!to_the_end_) return finish();
    source_.send(channel_, amqp::BasicAck{tag, false});
}

void StreamSource::wait() {
    const Milliseconds now = context_.clock.now().monotonic;
    timer_.arm_at_latest(now + kStreamPollInterval, now);
}

void StreamSource::poll() {
    if (!found_) return;
    const amqp::QueueDeclare passive{.queue = stream_, .passive = true};
    source_.call(channel_, passive, [this](const AmqpEndpoint::Reply& reply) {
        if (reply.has_value() && found_)
            on_count(std::get<amqp::QueueDeclareOk>(*reply).message_count);
    });
}

void StreamSource::on_count(std::uint32_t count) {
    int needed = to_the_end_ && count > 0 ? kPollsDespiteCount : kPollsWithoutDelivery;
    if (newest_) needed = kPollsAfterDelivery;
    if (++silent_polls_ > needed || (newest_ && ++polls_ > kPollsWhileDelivering)) return finish();
    wait();
}

void StreamSource::finish() {
    ChannelEvents events;
    events.on_closed = failed_;
    source_.listen(channel_, std::move(events));
    source_.call(
        channel_,
        amqp::ChannelClose{200, {}, 0, 0},
        [found = std::exchange(found_, nullptr), mark = newest_](const AmqpEndpoint::Reply& reply) {
            if (reply.has_value()) found(mark);
        });
}

}  // namespace lvt::broker
