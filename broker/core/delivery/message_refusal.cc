#include "broker/core/delivery/message_refusal.h"

namespace lvt::broker {

Refusals RefusingQueues::ask(const std::vector<Queue*>& queues, const Message& message) {
    std::vector<Queue*> refusing;
    for (Queue* const queue : queues) {
        if (queue->refuses_when_full && refuses(*queue, message)) refusing.push_back(queue);
    }
    if (refusing.empty()) return nullptr;
    return std::make_unique<const std::vector<Queue*>>(std::move(refusing));
}

}  // namespace lvt::broker
