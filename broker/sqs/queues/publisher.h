// Publisher sends messages to the core, and reports when they are durable.
#pragma once

#include "broker/session/core_session.h"

#include <deque>
#include <functional>

namespace lvt::sqs {

using broker::ChannelUser;
using broker::CoreSession;

/// How a publish ended.
enum class PublishEnd : std::uint8_t {
    durable,
    refused,  // The queue is full, or the broker is out of memory or disk.
    lost,     // The outcome is unknown, for example because the broker stops.
};

class Publisher final : public ChannelUser {
public:
    using Done = std::function<void(PublishEnd)>;

    /// `session` must outlive the publisher.
    explicit Publisher(CoreSession& session) : session_(session) {}

    /// Returns the publish's number. Calls `done` once, but never before it returns.
    std::uint64_t publish(broker::MessagePtr message, Done done);
    /// Works like publish(), with a message or a deduplication ID for a queue that this node leads.
    std::uint64_t publish_once(broker::DeduplicatedSend send, Done done);
    /// Calls `done` when that publish has ended, or at once if it already has.
    void after(std::uint64_t number, Done done);

    void on_confirm(const broker::Confirm& confirm) override;
    void on_failed(const amqp::AmqpError& error) override;

private:
    struct Waiting {
        std::uint64_t number = 0;
        Done done;
        /// These were added by after().
        std::vector<Done> followers = {};
        bool over = false;

        void end(PublishEnd end);
    };

    /// Returns the number of the next publish.
    std::uint64_t await(Done done);

    CoreSession& session_;
    broker::ChannelId channel_;
    bool open_ = false;
    /// These numbers continue across channels, whereas the core's restart with each channel.
    std::uint64_t last_number_ = 0;
    std::uint64_t numbers_before_ = 0;
    /// Numbers ascend without gaps.
    std::deque<Waiting> waiting_;
};

}  // namespace lvt::sqs
