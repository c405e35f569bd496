#include "broker/core/methods/transaction_buffer.h"

#include "broker/core/context/sessions.h"
#include "protocol/base/heap_size.h"

#include <fmt/format.h>

namespace lvt::broker {

void TransactionBuffer::add(ChannelState& channel, Publish& command, const Route& route) {
    if (const CountLimit& most = core_.options.rules.limits.publishes_per_transaction;
        most && channel.transaction.publishes.size() >= *most && !channel.session->internal) {
        return sessions_.fail(
            channel,
            {amqp::ReplyCode::precondition_failed,
             fmt::format("transaction has reached the maximum of {} uncommitted publishes", *most),
             amqp::BasicPublish::kClassId,
             amqp::BasicPublish::kMethodId});
    }
    TransactedPublish& added = channel.transaction.publishes.emplace_back();
    added.publish = std::move(command);
    added.has_alternate = route.has_alternate;
    added.epoch = core_.topology.epoch();
    const Message& message = *added.publish.message;
    // The vector of publishes may have twice the capacity that it needs.
    std::uint64_t size = 2 * sizeof added + message.charge();
    const bool pins = core_.options.compatibility.pins_transaction_routes;
    if (!message.exchange().empty() || pins) {
        const auto add_name = [&](const QueueEntry& queue) {
            if (queue.delays_for != nullptr) return added.delay_queues.push_back(queue.uid);
            if (pins)
                added.pinned.push_back(queue.uid);
            else
                added.queues.push_back(queue.name);
            size += 2 * sizeof(Bytes) + heap_size(queue.name);
        };
        for (const Queue* const queue : route.queues) add_name(queue->entry);
        for (const QueueEntry* const queue : route.elsewhere) add_name(*queue);
    }
    for (const Queue* const queue : route.queues)
        if (queue->entry.replicated) channel.transaction.replicated.insert(queue->uid);
    for (const QueueEntry* const queue : route.elsewhere)
        if (queue->replicated) channel.transaction.replicated.insert(queue->uid);
    core_.pinned.charge_transaction(channel.transaction.memory, size);
    if (!core_.pinned.transactions_fit()) return end_largest(core_.pinned.describe());
    // A commit cannot wait for space, so all open transactions must fit together.
    if (!core_.disk.fits(core_.pinned.transaction_bytes(), DiskUse::result))
        end_largest("a node is low on disk");
}

void TransactionBuffer::relieve_alarm(std::uint64_t excess_bytes) {
    const std::uint64_t consumable =
        core_.topology.resident_bytes() + core_.all_unacked.used + sessions_.got_bytes();
    if (consumable < excess_bytes && excess_bytes <= core_.pinned.transaction_bytes())
        end_largest("it keeps the memory above vm_memory_high_watermark");
}

void TransactionBuffer::end_largest(ByteView reason) {
    ChannelState* largest = nullptr;
    for (const auto& lane : sessions_.all()) {
        for (const auto& session : lane) {
            if (!session || session->closing) continue;
            for (const auto& [id, channel] : session->channels) {
                // A commit that has begun cannot be rolled back.
                if (channel->transaction.under_way) continue;
                if (!largest ||
                    channel->transaction.memory.bytes() > largest->transaction.memory.bytes())
                    largest = channel.get();
            }
        }
    }
    if (!largest || largest->transaction.publishes.empty()) return;
    sessions_.fail(
        *largest,
        {amqp::ReplyCode::resource_error,
         fmt::format(
             "this transaction has {} bytes and is rolled back: {}",
             largest->transaction.memory.bytes(),
             reason),
         amqp::BasicPublish::kClassId,
         amqp::BasicPublish::kMethodId});
}

}  // namespace lvt::broker
