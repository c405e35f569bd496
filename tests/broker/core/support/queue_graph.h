// QueueGraph: queues with random arguments and the exchanges around them, generated from a seed.
//
//   publishers -> default exchange | kFanout | kDelayed -> queues -> dead letters -> later queues
//
// A queue dead-letters only to later queues, so no message circulates.
#pragma once

#include "protocol/amqp/method.h"

#include <random>
#include <set>
#include <vector>

namespace lvt::broker {

class SimClient;

class QueueGraph {
public:
    static constexpr const char* kFanout = "fan";
    /// This x-delayed-message exchange also routes as a fanout.
    static constexpr const char* kDelayed = "late";

    /// With `limits`, some queues get a length limit.
    QueueGraph(std::mt19937_64& random, bool limits);

    /// Declares everything on channel 1, and waits for the replies.
    void declare(SimClient& client) const;

    /// Returns true if dead letters reach a queue with a length limit. Which of them stay then
    /// depends on their order of arrival.
    bool depends_on_order() const { return depends_on_order_; }

    std::size_t size() const { return queues_.size(); }
    const Bytes& name(std::size_t queue) const { return queues_[queue].queue; }

private:
    amqp::Table random_arguments(std::size_t queue, std::size_t count);
    void add_limits(amqp::Table& arguments, bool quorum);
    void add_dead_lettering(amqp::Table& arguments, std::size_t queue, std::size_t count);
    bool chance(int one_in) { return random_() % one_in == 0; }

    std::mt19937_64& random_;
    bool limits_;
    bool depends_on_order_ = false;
    /// The queues that receive dead letters.
    std::set<std::size_t> behind_;
    std::vector<amqp::QueueDeclare> queues_;
    std::vector<amqp::QueueBind> bindings_;
};

}  // namespace lvt::broker
