// Implements the functions of leveret/leveret_client.h that look inside a broker.
#include "broker/app/library/c_broker.h"
#include "broker/app/library/c_status.h"
#include "broker/app/library/c_values.h"

namespace lvt::c_client {
namespace {

leveret::Broker& embedded(leveret_broker* broker) {
    auto* const plain = std::get_if<leveret::Broker>(&required(broker, "the broker").broker);
    if (plain == nullptr) throw std::invalid_argument("a test broker has leveret_call() for this");
    return *plain;
}

template <class Function>
void require_visitor(Function* visit) {
    if (visit == nullptr) throw std::invalid_argument("the function to call is NULL");
}

}  // namespace
}  // namespace lvt::c_client

namespace c = lvt::c_client;

bool leveret_is_durable(const leveret_broker* broker) {
    const auto* const plain = broker ? std::get_if<leveret::Broker>(&broker->broker) : nullptr;
    return plain != nullptr && plain->is_durable();
}

leveret_status leveret_list_queues(
    leveret_broker* broker, void (*visit)(void*, const leveret_queue_status*), void* context) {
    return c::attempt([&]() -> c::Outcome {
        c::require_visitor(visit);
        const auto queues = c::embedded(broker).list_queues();
        if (!queues) return queues.error();
        for (const leveret::QueueStatus& one : queues.value()) {
            const leveret_queue_status shown{
                one.name.c_str(), one.ready, one.unacknowledged, one.consumers};
            visit(context, &shown);
        }
        return {};
    });
}

leveret_status leveret_peek(
    leveret_broker* broker, const char* queue, size_t count,
    void (*visit)(void*, const leveret_message*), void* context) {
    return c::attempt([&]() -> c::Outcome {
        c::require_visitor(visit);
        const auto messages = c::embedded(broker).peek(c::or_empty(queue), count);
        if (!messages) return messages.error();
        for (const leveret::Message& one : messages.value()) {
            const c::MessageView view(one.exchange, one.routing_key, one.body, one.properties);
            visit(context, &view.get());
        }
        return {};
    });
}

leveret_status leveret_retry_messages(
    leveret_broker* broker, const char* queue, uint64_t count, uint64_t* moved, uint64_t* left) {
    return c::attempt([&]() -> c::Outcome {
        const auto counts =
            c::embedded(broker).retry_messages(c::or_empty(queue), count == 0 ? UINT64_MAX : count);
        if (!counts) return counts.error();
        if (moved != nullptr) *moved = counts.value().moved;
        if (left != nullptr) *left = counts.value().left;
        return {};
    });
}

leveret_status leveret_set_policy(leveret_broker* broker, const leveret_policy* policy) {
    return c::attempt([&] {
        const leveret_policy& given = c::required(policy, "the policy");
        return c::embedded(broker).set_policy(
            {.name = c::or_empty(given.name),
             .pattern = c::or_empty(given.pattern),
             .definition = c::table_from_c(given.definition),
             .apply_to = given.apply_to != nullptr ? given.apply_to : "all",
             .priority = given.priority});
    });
}

leveret_status leveret_backup(leveret_broker* broker, const char* directory) {
    return c::attempt([&] { return c::embedded(broker).backup(c::or_empty(directory)); });
}
