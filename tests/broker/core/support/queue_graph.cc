#include "tests/broker/core/support/queue_graph.h"

#include "tests/broker/core/support/sim_broker.h"

namespace lvt::broker {

QueueGraph::QueueGraph(std::mt19937_64& random, bool limits) : random_(random), limits_(limits) {
    const std::size_t count = 2 + random_() % 4;
    for (std::size_t i = 0; i < count; ++i) {
        amqp::QueueDeclare queue;
        queue.queue = "q" + std::to_string(i);
        queue.durable = true;
        queue.arguments = random_arguments(i, count);
        for (const char* const exchange : {kFanout, kDelayed}) {
            if (chance(2)) continue;
            amqp::QueueBind binding;
            binding.queue = queue.queue;
            binding.exchange = exchange;
            bindings_.push_back(std::move(binding));
        }
        queues_.push_back(std::move(queue));
    }
}

amqp::Table QueueGraph::random_arguments(std::size_t queue, std::size_t count) {
    amqp::Table arguments;
    const bool quorum = chance(5);
    if (quorum) {
        arguments.add_string("x-queue-type", "quorum");
        if (chance(2)) arguments.add_long("x-delivery-limit", 1 + static_cast<int>(random_() % 3));
    } else {
        if (chance(4)) arguments.add_long("x-max-priority", 1 + static_cast<int>(random_() % 3));
        if (chance(8)) arguments.add_bool("x-single-active-consumer", true);
    }
    if (chance(4)) {
        constexpr int kTimes[] = {0, 50, 500, 3000};
        arguments.add_long("x-message-ttl", kTimes[random_() % 4]);
    }
    if (limits_ && chance(2)) {
        add_limits(arguments, quorum);
        depends_on_order_ = depends_on_order_ || behind_.contains(queue);
    }
    if (queue + 1 < count && chance(2)) add_dead_lettering(arguments, queue, count);
    return arguments;
}

void QueueGraph::add_limits(amqp::Table& arguments, bool quorum) {
    if (chance(2)) arguments.add_long("x-max-length", 1 + static_cast<int>(random_() % 40));
    if (chance(2)) {
        arguments.add_long("x-max-length-bytes", 500 + static_cast<int>(random_() % 20'000));
    }
    constexpr const char* kOverflows[] = {"drop-head", "reject-publish", "reject-publish-dlx"};
    arguments.add_string("x-overflow", kOverflows[random_() % (quorum ? 2 : 3)]);
}

void QueueGraph::add_dead_lettering(amqp::Table& arguments, std::size_t queue, std::size_t count) {
    const std::size_t behind = queue + 1 + random_() % (count - queue - 1);
    behind_.insert(behind);
    arguments.add_string("x-dead-letter-exchange", "");
    arguments.add_string("x-dead-letter-routing-key", "q" + std::to_string(behind));
}

void QueueGraph::declare(SimClient& client) const {
    amqp::ExchangeDeclare exchange;
    exchange.exchange = kFanout;
    exchange.type = "fanout";
    exchange.durable = true;
    client.call<amqp::ExchangeDeclareOk>(1, exchange);
    exchange.exchange = kDelayed;
    exchange.type = "x-delayed-message";
    exchange.arguments.add_string("x-delayed-type", "fanout");
    client.call<amqp::ExchangeDeclareOk>(1, exchange);
    for (const amqp::QueueDeclare& queue : queues_) client.call<amqp::QueueDeclareOk>(1, queue);
    for (const amqp::QueueBind& binding : bindings_) client.call<amqp::QueueBindOk>(1, binding);
}

}  // namespace lvt::broker
