#include "broker/core/delivery/resent_publishes.h"

#include "broker/core/api/tables.h"
#include "broker/core/message/message_copy.h"
#include "protocol/amqp/properties.h"

#include <algorithm>

namespace lvt::broker {

namespace {

amqp::TableView header_view(const Message& message) {
    return amqp::TableView(amqp::Properties(message.properties()).headers().value_or(ByteView()));
}

/// Returns 0 unless a repeat of the packet has the same number.
std::uint64_t repeatable_id(const amqp::TableView& headers) {
    const auto value = headers.find(kUniqueIdHeader);
    const auto id = static_cast<std::uint64_t>(value ? value->integer().value_or(0) : 0);
    return id % 2 == 0 ? id : 0;
}

bool has_rejecting_queue(const Route& route) {
    const auto rejects = [](const QueueEntry* queue) {
        return queue->settings.rejects_when_full();
    };
    return std::ranges::any_of(route.queues, &Queue::refuses_when_full) ||
           std::ranges::any_of(route.elsewhere, rejects);
}

}  // namespace

void mark_publish(CoreContext& core, const Route& route, MessagePtr& message) {
    if (route.empty() || message->hides_bcc()) return;
    const amqp::TableView headers = header_view(*message);
    // A single node commits a message with its packet ID, so only a rejection causes a repeat there.
    const auto has_filter = [](const Queue* queue) { return queue->duplicates != nullptr; };
    const bool may_repeat =
        repeatable_id(headers) != 0 &&
        (core.clustered() || headers.find(kRetainHeader) || core.own_queues.is_full() ||
         std::ranges::any_of(route.queues, has_filter));
    const bool needs_one_taker = route.size() > 1 && has_rejecting_queue(route);
    if (!may_repeat && !needs_one_taker) return;
    amqp::Table marked = headers_as_seen(*message);
    marked.add_bool(ShortView::asserted(kPublishMark), needs_one_taker);
    amqp::PropertiesBuilder properties{amqp::Properties(message->properties())};
    message = with_properties(core.pool, *message, properties.set_headers(marked).build());
    message.mutable_get()->hide_bcc();
}

Acceptance PublishMark::acceptance(std::span<Queue* const> rejecting, std::size_t offered) const {
    if (!needs_one_taker) return rejecting.empty() ? Acceptance::taken : Acceptance::refused;
    const auto is_subscribers = [](const Queue* queue) {
        return queue->entry.rules().takes_resent_publishes;
    };
    if (!std::ranges::all_of(rejecting, is_subscribers)) return Acceptance::refused;
    return rejecting.size() < offered ? Acceptance::taken : Acceptance::passed_over;
}

PublishMark mark_of(const Message& message) {
    if (!message.hides_bcc() || message.provenance() == Provenance::moved) return {};
    const amqp::TableView headers = header_view(message);
    const auto mark = headers.find(kPublishMark);
    if (!mark) return {};
    PublishMark out{mark->boolean().value_or(false), std::nullopt};
    if (const std::uint64_t id = repeatable_id(headers))
        out.identity = DeduplicationKey{id & DeduplicationId::kFirstWordMask, id};
    return out;
}

}  // namespace lvt::broker
