#include "broker/core/methods/transaction_buffer.h"

#include "broker/core/context/sessions.h"

#include <fmt/format.h>

namespace lvt::broker {

void TransactionBuffer::add(ChannelState& channel, Publish& command, const Route& route) {
    TransactedPublish& added = channel.transaction.publishes.emplace_back();
    added.publish = std::move(command);
    const Message& message = *added.publish.message;
    std::uint64_t size = sizeof added + message.charge();
    const bool pins = core_.options.compatibility.pins_transaction_routes;
    if (!message.exchange().empty() || pins) {
        const auto add_name = [&](const QueueEntry& queue) {
            if (queue.delays_for != nullptr) return added.delay_queues.push_back(queue.uid);
            if (pins)
                added.pinned.push_back(queue.uid);
            else
                added.queues.push_back(queue.name);
            size += sizeof(Bytes) + queue.name.size();
        };
        for (const Queue* const queue : route.queues) add_name(queue->entry);
        for (const QueueEntry* const queue : route.elsewhere) add_name(*queue);
    }
    for (const Queue* const queue : route.queues)
        if (queue->entry.replicated) channel.transaction.replicated.insert(queue->uid);
    for (const QueueEntry* const queue : route.elsewhere)
        if (queue->replicated) channel.transaction.replicated.insert(queue->uid);
    channel.transaction.memory.add(bytes_, size);
    const std::uint64_t limit = core_.options.transaction_bytes_max;
    if (limit != 0 && bytes_ > limit) end_largest();
}

void TransactionBuffer::end_largest() {
    ChannelState* largest = nullptr;
    for (const auto& lane : sessions_.all()) {
        for (const auto& session : lane) {
            if (!session || session->closing) continue;
            for (const auto& [id, channel] : session->channels) {
                if (!largest ||
                    channel->transaction.memory.bytes() > largest->transaction.memory.bytes())
                    largest = channel.get();
            }
        }
    }
    if (!largest) return;
    sessions_.fail(
        *largest,
        {amqp::ReplyCode::resource_error,
         fmt::format(
             "this transaction has {} bytes and is rolled back: all that await their tx.commit may "
             "take {} (three quarters of vm_memory_high_watermark)",
             largest->transaction.memory.bytes(),
             core_.options.transaction_bytes_max),
         amqp::BasicPublish::kClassId,
         amqp::BasicPublish::kMethodId});
}

}  // namespace lvt::broker
