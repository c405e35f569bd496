// These parts of SessionQueues bind many filters at once. Each change of the topology waits for the
// disk, and in a cluster for all nodes.
#include "broker/core/api/tables.h"
#include "broker/mqtt/mapping/names.h"
#include "broker/mqtt/session/session_queues.h"

#include <algorithm>

namespace lvt::broker::mqtt {
namespace {

constexpr std::size_t kBatchKeysMax = 256;

}  // namespace

bool SessionQueues::is_batchable(const Bytes& filter) const {
    return has_binding_key(filter, context_.config) && !filter.starts_with("$share/");
}

void SessionQueues::add_to_batches(
    std::vector<BindingBatch>& batches, const amqp::QueueDeclare& queue, ByteView filter) const {
    const auto has_room = [&queue](const BindingBatch& one) {
        return one.keys.size() < kBatchKeysMax && one.queue.queue == queue.queue;
    };
    auto batch = std::ranges::find_if(batches, has_room);
    if (batch == batches.end()) batch = batches.insert(batch, {queue, {}});
    batch->keys.push_back(binding_key_of(filter, context_.config));
}

void SessionQueues::bind_batches(std::vector<BindingBatch> batches, std::function<void()> done) {
    if (batches.empty() || context_.failure) return done();
    const BindingBatch batch = std::move(batches.back());
    batches.pop_back();
    Bytes keys;
    for (const Bytes& key : batch.keys) amqp::append_value(keys, {'S', key});
    amqp::QueueBind bind;
    bind.queue = batch.queue.queue;
    bind.exchange = context_.config.exchange;
    bind.arguments.add_value(kBindingKeysArgument, {'A', keys});
    Done go_on = [this, batches = std::move(batches), done = std::move(done)](
                     const amqp::AmqpError* /*error*/) { bind_batches(batches, done); };
    declare(batch.queue, [this, bind, go_on = std::move(go_on)](const amqp::AmqpError* error) {
        error ? go_on(error) : context_.link.perform(bind, go_on);
    });
}

/// The filters are then attached one by one, and find their bindings.
void SessionQueues::bind_change_in_batches() {
    std::vector<BindingBatch> batches;
    if (change_->entries.size() > 2) {
        const amqp::QueueDeclare queues[] = {
            own_declaration(kQos0Slot), own_declaration(kQos1Slot)};
        for (const Change::Entry& entry : change_->entries) {
            if (is_batchable(entry.filter))
                add_to_batches(batches, queues[entry.options.qos > 0 ? 1 : 0], entry.filter);
        }
    }
    change_->is_batched = !batches.empty();
    bind_batches(std::move(batches), [this] { continue_change(); });
}

void SessionQueues::unbind_refused(const Bytes& filter, ConsumerSlot slot) {
    detach(filter, slot, [this](const amqp::AmqpError* /*denied*/) {
        change_->codes.push_back(Reason::not_authorized);
        continue_change();
    });
}

void SessionQueues::rebind() {
    std::vector<BindingBatch> batches;
    for (const auto& [filter, one] : subscriptions_.all()) {
        const bool is_shared = one.slot >= kFirstSharedSlot;
        add_to_batches(
            batches, is_shared ? shared_declaration(filter) : own_declaration(one.slot), filter);
    }
    context_.is_busy = true;
    bind_batches(std::move(batches), [this] { context_.is_busy = false; });
}

}  // namespace lvt::broker::mqtt
