// StreamWork: random clients of one stream, for the crash and shard simulations. It fails the test
// if a confirmed message is lost, an offset changes its message, a consumer sees a gap or a
// repetition, or a remembered offset skips a message that was not acknowledged.
#pragma once

#include "tests/broker/core/support/sim_broker.h"

#include <functional>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <vector>

namespace lvt::broker {

void declare_stream(SimClient& client, ByteView name, amqp::Table arguments = {});
/// Sends basic.qos and basic.consume on channel 1, and waits for no reply.
void consume_stream(
    SimClient& client, ByteView name, const amqp::Table& arguments, std::uint16_t prefetch = 100,
    ByteView tag = "c");
/// Returns the header x-stream-offset of a delivery.
std::int64_t offset_of(const Received& delivery);

class StreamWork {
public:
    /// Returns a new client of the node, with channel 1 open.
    using Connect = std::function<SimClient&(std::size_t node)>;

    /// Declares the stream. With every third seed it has a size limit.
    StreamWork(std::uint64_t seed, Connect connect);

    /// Lets the node's client publish, start a consumer, or acknowledge. It waits for no reply.
    void act(std::size_t node);
    /// Takes what the node's client has received, and forgets that client.
    void lose(std::size_t node);
    /// Reads the whole stream, and has all consumers reach its end. `pass_time` runs the brokers.
    void finish(const std::function<void()>& pass_time);

    static constexpr const char* kName = "log";

private:
    struct Client {
        SimClient* sim = nullptr;
        std::uint64_t published = 0;
        /// These are message numbers, by their publish numbers in the channel.
        std::map<std::uint64_t, std::uint64_t> unconfirmed;
        /// These are offsets, by delivery tag.
        std::map<std::uint64_t, std::int64_t> unacked;
        bool consumes = false;
        bool is_tracked = false;
        /// The consumer must get the messages from this number on, which follow its consume-ok.
        std::optional<std::uint64_t> owed_from;
        std::optional<std::int64_t> first;
        std::int64_t last = -1;
    };

    void start_consumer(Client& client, ByteView start, bool is_tracked);
    /// Acknowledges each delivery with this probability.
    void acknowledge(Client& client, std::uint64_t percent);
    /// Returns false if the channel has ended.
    bool poll(Client& client);
    void on_delivery(Client& client, const Received& delivery);

    std::mt19937_64 random_;
    const Connect connect_;
    const bool is_limited_;
    std::map<std::size_t, Client> clients_;
    std::uint64_t messages_ = 0;
    std::set<std::uint64_t> confirmed_;
    /// These are the message numbers that were delivered, by offset.
    std::map<std::int64_t, std::uint64_t> seen_;
    /// The consumers with the remembered offset have acknowledged these offsets.
    std::set<std::int64_t> acked_by_name_;
};

}  // namespace lvt::broker
