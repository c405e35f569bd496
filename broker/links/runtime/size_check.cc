#include "broker/links/runtime/size_check.h"

#include "broker/core/core.h"
#include "broker/core/topology/topology.h"

namespace lvt::broker {

namespace {

/// A busy queue may be emptied between a nack and a count, but hardly this often in a row.
constexpr int kEmptyCountsNeeded = 4;

std::uint64_t queue_bytes_max(const Topology& topology, ByteView vhost_name, ByteView name) {
    const VirtualHost* const vhost = topology.find_vhost(vhost_name);
    const QueueEntry* const entry = vhost ? vhost->find_queue(name) : nullptr;
    if (!entry || entry->settings.overflow == Overflow::drop_head) return UINT64_MAX;
    // Operators set a limit of 0 to stop all messages.
    const std::uint64_t limit = entry->settings.max_length_bytes.value_or(0);
    return limit > 0 ? limit : UINT64_MAX;
}

}  // namespace

void SizeCheck::ask(AmqpEndpoint& destination, const LinkUri& uri) {
    if (queue_.empty()) return;
    if (!round_) round_ = std::make_shared<bool>();
    const std::weak_ptr<bool> alive = round_;
    if (uri.local) {
        const auto on_limit = [this, alive](std::uint64_t limit) {
            if (!alive.expired()) limit_ = limit;
        };
        context_.ask_core(
            [on_limit, vhost = uri.url.virtual_host, name = queue_](const Core& core) {
                return std::bind_front(on_limit, queue_bytes_max(core.topology(), vhost, name));
            });
        return;
    }
    const amqp::QueueDeclare passive{.queue = queue_, .passive = true};
    destination.call(kSetupChannel, passive, [this, alive](const AmqpEndpoint::Reply& reply) {
        if (alive.expired()) return;
        const bool is_empty =
            reply.has_value() && std::get<amqp::QueueDeclareOk>(*reply).message_count == 0;
        empty_counts_ = is_empty ? std::min(empty_counts_ + 1, kEmptyCountsNeeded) : 0;
    });
}

void SizeCheck::reset() {
    round_.reset();
    limit_ = UINT64_MAX;
    empty_counts_ = 0;
}

bool SizeCheck::refuses_while_empty() const { return empty_counts_ == kEmptyCountsNeeded; }

}  // namespace lvt::broker
