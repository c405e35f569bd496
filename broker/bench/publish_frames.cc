#include "broker/bench/publish_frames.h"

#include "protocol/amqp/method_frame.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/random.h"

#include <algorithm>

namespace lvt::broker::load {
namespace {

Bytes properties_of(const PublishFramesOptions& options) {
    amqp::PropertiesBuilder properties;
    if (options.persistent) properties.set_delivery_mode(2);
    if (options.wants_reply)
        properties.set_text(amqp::property::kReplyTo, ShortView::asserted(kReplyQueue));
    return properties.build();
}

}  // namespace

PublishFrames::PublishFrames(
    const PublishFramesOptions& options, const std::vector<Destination>& destinations)
    : run_(options.run),
      stamped_(options.body_bytes >= kStampBytes),
      checked_(options.body_bytes >= kCheckedBytes) {
    SeededRandom random(options.body_bytes);
    const Bytes body = random.bytes(options.body_bytes);
    do {
        for (const Destination& destination : destinations) append(options, destination, body);
    } while (arena_.size() < kWriteBytes);
    std::size_t streams = 0;
    for (const Slot& slot : slots_) streams = std::max<std::size_t>(streams, slot.stream + 1);
    next_seq_.resize(streams);
}

void PublishFrames::append(
    const PublishFramesOptions& options, const Destination& destination, ByteView body) {
    Slot slot;
    slot.begin = arena_.size();
    slot.stream = destination.stream;
    amqp::BasicPublish publish;
    publish.exchange = options.exchange;
    publish.routing_key = destination.routing_key;
    amqp::encode_method_frame(arena_, options.channel, publish);
    amqp::encode_header_frame(arena_, options.channel, body.size(), properties_of(options));
    slot.body = arena_.size() + amqp::kFrameHeaderBytes;
    amqp::encode_body_frames(arena_, options.channel, body, options.frame_max);
    slot.end = arena_.size();
    slots_.push_back(slot);
}

}  // namespace lvt::broker::load
