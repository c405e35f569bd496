// QueueGraph: queues with any arguments, and exchanges before and behind them, from a seed.
//
//   publishers -> default exchange | kFanout | kDelayed -> queues -> dead letters -> queues further behind
//
// What a queue gives up goes to queues behind it only: every message comes to rest.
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
    /// An x-delayed-message exchange; a fanout, too.
    static constexpr const char* kDelayed = "late";

    /// `limits`: some queues have a length that they keep to.
    QueueGraph(std::mt19937_64& random, bool limits);

    /// On channel 1, with all answers.
    void declare(SimClient& client) const;

    /// Dead letters come to a queue that keeps to a length: which of them stay depends on who comes first.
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
    /// Queues that get dead letters.
    std::set<std::size_t> behind_;
    std::vector<amqp::QueueDeclare> queues_;
    std::vector<amqp::QueueBind> bindings_;
};

}  // namespace lvt::broker
