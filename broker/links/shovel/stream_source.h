// StreamSource reads single facts from a stream on any broker, without moving a message.
#pragma once

#include "broker/amqp_client/endpoint.h"
#include "broker/links/transfer/transfer_progress.h"
#include "broker/net/io/event_loop.h"

namespace lvt::broker {

/// It answers one question at a time. It must be destroyed together with the endpoint, unless it
/// has answered. Every callback may destroy it.
class StreamSource {
public:
    using Failed = std::function<void(const EndpointError&)>;
    using Found = std::function<void(std::optional<StreamMark>)>;

    /// `failed` ends a question instead of its answer. A queue fails with 406.
    StreamSource(
        EndpointContext& context, AmqpEndpoint& source, std::uint16_t channel, Bytes stream,
        Failed failed);

    /// Finds the first message from `offset` on, or none if the stream ends before.
    void find(std::int64_t offset, const Found& found);
    /// Finds the newest message, or none if the stream is empty.
    void find_last(const Found& found);

private:
    void read(amqp::Table arguments, bool to_the_end, const Found& found);
    void on_delivery(std::uint64_t tag, const CarriedMessage& message);
    void wait();
    void poll();
    void on_count(std::uint32_t count);
    void finish();

    EndpointContext& context_;
    AmqpEndpoint& source_;
    const std::uint16_t channel_;
    const Bytes stream_;
    const Failed failed_;
    LoopTimer timer_;
    /// It is empty unless a consumer is reading.
    Found found_;
    bool to_the_end_ = false;
    std::optional<StreamMark> newest_;
    /// These count the polls since the first and since the latest delivery.
    int polls_ = 0;
    int silent_polls_ = 0;
};

}  // namespace lvt::broker
