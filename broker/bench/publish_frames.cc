#include "broker/bench/publish_frames.h"

#include "protocol/amqp/method_frame.h"
#include "protocol/amqp/properties.h"

#include <algorithm>
#include <cstring>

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
    : random_(destinations.front().stream),
      frame_bytes_(options.frame_max),
      run_(options.run),
      stamped_(options.body_bytes >= kStampBytes),
      checked_(options.body_bytes >= kCheckedBytes) {
    const Bytes body = random_.bytes(options.body_bytes);
    do {
        for (const Destination& destination : destinations) append(options, destination, body);
    } while (arena_.size() < kWriteBytes);
    std::size_t streams = 0;
    for (const Slot& slot : slots_) streams = std::max<std::size_t>(streams, slot.stream + 1);
    next_seq_.resize(streams);
}

void PublishFrames::vary_body(const Slot& slot) {
    const std::uint64_t mask = random_.next();
    char* const arena = arena_.data();
    for (std::size_t begin = slot.body; begin < slot.end; begin += frame_bytes_) {
        // A frame ends with one byte that is no payload.
        const std::size_t end =
            std::min(begin - amqp::kFrameHeaderBytes + frame_bytes_, slot.end) - 1;
        for (std::size_t at = begin; at + sizeof mask <= end; at += sizeof mask) {
            std::uint64_t word = 0;
            std::memcpy(&word, arena + at, sizeof word);
            word ^= mask;
            std::memcpy(arena + at, &word, sizeof word);
        }
    }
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
