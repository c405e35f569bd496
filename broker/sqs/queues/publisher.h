// Publisher: sends messages to the core and hears when they are durable.
#pragma once

#include "broker/local/core_session.h"

#include <deque>
#include <functional>

namespace lvt::sqs {

using broker::ChannelUser;
using broker::CoreSession;

/// How a publish ended.
enum class PublishEnd : std::uint8_t {
    durable,
    refused,  // the queue is full, or the broker is out of memory or disk
    lost,     // nobody knows: the broker stops
};

class Publisher final : public ChannelUser {
public:
    using Done = std::function<void(PublishEnd)>;

    /// Must outlive it.
    explicit Publisher(CoreSession& session) : session_(session) {}

    /// `done` is called once, never within this call. Answers the publish's number.
    std::uint64_t publish(broker::MessagePtr message, Done done);
    /// Does the same with a message or a deduplication ID for a queue that this node leads.
    std::uint64_t publish_once(broker::DeduplicatedSend send, Done done);
    /// `done` is called when that publish has ended; at once where it has.
    void after(std::uint64_t number, Done done);

    void on_confirm(const broker::Confirm& confirm) override;
    void on_failed(const amqp::AmqpError& error) override;

private:
    struct Waiting {
        std::uint64_t number = 0;
        bool over = false;
        std::vector<Done> done;
    };

    /// Returns the number of the next publish.
    std::uint64_t await(Done done);

    CoreSession& session_;
    broker::ChannelId channel_;
    bool open_ = false;
    /// The core's numbers begin anew with each channel.
    std::uint64_t last_number_ = 0;
    std::uint64_t numbers_before_ = 0;
    /// Numbers ascend without gaps.
    std::deque<Waiting> waiting_;
};

}  // namespace lvt::sqs
