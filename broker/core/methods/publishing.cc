#include "broker/core/methods/publishing.h"

#include "broker/core/api/dotted_topic.h"
#include "broker/core/api/tables.h"
#include "broker/core/context/access_waits.h"
#include "broker/core/context/message_counts.h"
#include "broker/core/context/sessions.h"
#include "broker/core/delivery/confirms.h"
#include "broker/core/delivery/dead_letters.h"
#include "broker/core/delivery/enqueuer.h"
#include "broker/core/delivery/redrive.h"
#include "broker/core/delivery/resent_publishes.h"
#include "broker/core/delivery/successors.h"
#include "broker/core/message/death_headers.h"
#include "broker/core/message/message_copy.h"
#include "broker/core/message/message_stamps.h"
#include "broker/core/message/reply_to.h"
#include "broker/core/methods/transaction_buffer.h"
#include "broker/core/remote/leader_wait.h"
#include "broker/core/remote/remote_publishes.h"
#include "broker/core/topology/delay_placement.h"
#include "protocol/amqp/properties.h"

namespace lvt::broker {

using amqp::AmqpError;
using amqp::FieldValue;
using amqp::Properties;
using amqp::ReplyCode;

namespace {

AmqpError publish_error(ReplyCode code, Bytes text) {
    return {code, std::move(text), amqp::BasicPublish::kClassId, amqp::BasicPublish::kMethodId};
}

/// `exchange` is null for the default exchange, and for one that does not exist.
Done check_publisher(
    const Topology& topology, const SessionState& session, const Exchange* exchange,
    const Message& message) {
    const ByteView name = message.exchange();
    Done allowed = check_right(
        topology, session, Right::write, "exchange", name.empty() ? "amq.default" : name);
    if (allowed.has_error() || !exchange) return allowed;
    if (exchange->internal) {
        return AmqpError{
            ReplyCode::access_refused,
            fmt::format(
                "cannot publish to internal exchange '{}' in vhost '{}'",
                name,
                session.vhost->name())};
    }
    return check_topic_right(topology, session, Right::write, *exchange, message.routing_key());
}

Exchange* exchange_of(const SessionState& session, const Message& message) {
    return message.exchange().empty() ? nullptr : session.vhost->find_exchange(message.exchange());
}

/// A queue on another node is checked there.
[[gnu::noinline]] bool redrives_into_full_queue(
    Enqueuer& enqueuer, const SessionState& session, const Message& message) {
    if (!is_redriven(session, message)) return false;
    const QueueEntry* const queue = session.vhost->find_queue(message.routing_key());
    return queue && queue->here && enqueuer.is_full(*queue->here, message);
}

}  // namespace

void Publishing::publish(ChannelState& channel, Publish& command) {
    if (!flow_control_.admits(channel, command) || !prepare(channel, command)) [[unlikely]]
        return;
    const Route* const route = this->route(channel, command);
    if (!route) [[unlikely]]
        return;
    if (!enqueue(*route, channel, command)) [[unlikely]]
        leader_wait_.wait_with_publish(channel, std::move(command), *route);
}

bool Publishing::prepare(ChannelState& channel, Publish& command) {
    if (const CoreRules& rules = core_.options.rules; rules.stamps.any()) [[unlikely]]
        command.message = with_stamps(core_.pool, *command.message, rules, core_.now.wall.count());
    const Properties properties(command.message->properties());
    return !properties.has(amqp::property::kHeaders | amqp::property::kReplyTo) ||
           rewrite(channel, command);
}

const Route* Publishing::route(ChannelState& channel, const Publish& command) {
    if (command.more_keys) [[unlikely]]
        return route_copies(channel, command);
    return route(channel, *command.message);
}

bool Publishing::enqueue(const Route& route, ChannelState& channel, Publish& command) {
    if (channel.mode == ChannelMode::transaction) [[unlikely]] {
        transaction_buffer_.add(channel, command, route);
        return true;
    }
    if (channel.session->traits.resends_publishes && command.publish_seqno) [[unlikely]]
        mark_publish(core_, route, command.message);
    if (dispatcher_.behind() > 0) [[unlikely]]
        flow_control_.hold_back_if_behind(*channel.session, route);
    const bool may_wait = !route.elsewhere.empty() || !core_.closed_queues.empty();
    if (may_wait && leader_wait_.must_wait(channel, route)) [[unlikely]]
        return false;
    publish_to(route, channel, command);
    return true;
}

bool Publishing::publish_to(
    const Route& route, ChannelState& channel, Publish& command, const RemoteWaitPtr* transaction) {
    Message& message = *command.message.mutable_get();
    message.set_published_at_ms(core_.wall_ms());
    count_published(core_.stats, route, channel, command);
    if (core_.any_traced) tracer_.on_published(channel, message, route);
    const bool replied = (route.empty() || command.more_keys) && replies_.deliver(channel, command);
    if (route.empty()) [[unlikely]] {
        if (channel.session->traits.confirm_needs_route)
            return nack_publish(core_, channel, command.publish_seqno), false;
        if (!replied) report_unroutable(core_, channel, command.message, command.mandatory);
        if (command.publish_seqno) confirm_publish(core_, channel, command.publish_seqno, false);
        return true;
    }
    if (!message.persistent() && core_.commits.enabled() && route.keeps_all()) {
        message.keep();
        if (core_.commits.unsynced_bytes() > core_.options.unsynced_bytes_max)
            flow_control_.throttle(*channel.session);
    }
    return enqueue_routed(route, channel, command, transaction);
}

bool Publishing::enqueue_routed(
    const Route& route, ChannelState& channel, Publish& command, const RemoteWaitPtr* transaction) {
    if (route.queues.size() > 1) count_copies(route.queues.size());
    if (!route.elsewhere.empty() || (core_.clustered() && route.has_replicated_here())) [[unlikely]]
        return remote_publishes_.publish(route, channel, command, transaction);
    if (!core_.freed_ids.empty()) [[unlikely]]
        (void)takes_freed_id(core_, route, command.message);
    // On a single node, only the full queues of subscribers pass a message over.
    const bool is_needed = !core_.clustered() || needs_queue(*channel.session, route, command);
    const Origin origin = origin_of(*channel.session, command);
    const Enqueued enqueued = enqueuer_.enqueue(route.queues, std::move(command.message), origin);
    if (enqueued.stored) channel.last_ticket = core_.commits.ticket();
    if (enqueued.stored && core_.clustered())
        note_unstored(channel, {core_.node.id, channel.last_ticket.value()});
    if (enqueued.rejected) [[unlikely]]
        dead_letters_.add_rejected(enqueued);
    if (enqueued.fails(is_needed)) [[unlikely]] {
        if (command.publish_seqno) nack_publish(core_, channel, command.publish_seqno);
        return false;
    }
    if (command.publish_seqno)
        confirm_publish(core_, channel, command.publish_seqno, enqueued.stored);
    return true;
}

[[gnu::noinline]] void Publishing::publish_once(
    ChannelState& channel, Queue& queue, PublishOnce& command) {
    DeduplicatedSend& send = *command.send;
    std::optional<std::uint64_t> message;
    if (send.message) {
        const ByteView exchange = send.message->exchange();
        Queue* const target = exchange.empty() ? &queue : delay_queue_beside(queue.entry, exchange);
        if (!target || !core_.disk.fits(target->entry, *send.message))
            return nack_publish(core_, channel, command.publish_seqno);
        const Route route{{target}, {}, nullptr, false};
        Publish publish{command.session, command.channel, false, 0, std::move(send.message), {}};
        publish.message.mutable_get()->set_published_at_ms(core_.wall_ms());
        count_published(core_.stats, route, channel, publish);
        core_.output.grown_bytes += publish.message->charge();
        if (core_.any_traced) tracer_.on_published(channel, *publish.message, route);
        const Enqueued enqueued =
            enqueuer_.enqueue(route.queues, std::move(publish.message), Origin::publisher);
        if (enqueued.rejected) {
            dead_letters_.add_rejected(enqueued);
            return nack_publish(core_, channel, command.publish_seqno);
        }
        // The check of a length limit may have added dead letters before this message.
        if (enqueued.stored) message = core_.commits.messages_added() - 1;
    }
    const bool stores = core_.commits.keeps(queue);
    if (stores) {
        const Milliseconds now = core_.now.monotonic;
        if (send.id) core_.commits.add_deduplication_id(queue, *send.id, message, now);
        if (send.forget_through > 0)
            core_.commits.forget_deduplication_ids(queue, send.forget_through, now);
        channel.last_ticket = core_.commits.ticket();
    }
    confirm_publish(core_, channel, command.publish_seqno, stores);
}

void Publishing::count_copies(std::size_t queues) {
    core_.client_work.add_copies(queues);
    if (paging_.lags()) core_.client_work.fill();
    core_.output.grown_bytes += queues * sizeof(QueuedMessage);
}

void Publishing::fail_publish(ChannelState& channel, AmqpError error) {
    const SessionState& session = *channel.session;
    if (session.access && session.access->lacks_answer()) return;
    if (channel.mode != ChannelMode::transaction || !session.traits.commits_wholly) {
        sessions_.order().begin_loss(sender_of(session, channel.id));
        return sessions_.fail(channel, std::move(error));
    }
    if (!channel.transaction.error)
        channel.transaction.error = std::make_unique<AmqpError>(std::move(error));
}

const Route* Publishing::route(ChannelState& channel, const Message& message) {
    const Route* const known = channel.route_cache.find(message, core_.topology.epoch());
    return known ? known : find_route(channel, message);
}

amqp::AmqpResult<Exchange*> Publishing::find_exchange(
    const SessionState& session, const Message& message) {
    Exchange* const exchange = exchange_of(session, message);
    LVT_TRY(check_publisher(core_.topology, session, exchange, message));
    const ByteView name = message.exchange();
    if (exchange || name.empty()) return exchange;
    return AmqpError{
        ReplyCode::not_found,
        fmt::format("no exchange '{}' in vhost '{}'", name, session.vhost->name())};
}

Done Publishing::check_rights(ChannelState& channel, const Publish& command) {
    const Message& message = *command.message;
    // A channel forgets its routes when rights change.
    if (!command.more_keys && channel.route_cache.find(message, core_.topology.epoch())) return {};
    const SessionState& session = *channel.session;
    const Exchange* const exchange = exchange_of(session, message);
    Done allowed = check_publisher(core_.topology, session, exchange, message);
    if (!command.more_keys || !exchange) return allowed;
    for (const Bytes& key : *command.more_keys) {
        if (allowed.has_error()) break;
        allowed = check_topic_right(core_.topology, session, Right::write, *exchange, key);
    }
    return allowed;
}

[[gnu::noinline]] const Route* Publishing::find_route(
    ChannelState& channel, const Message& message) {
    RouteCache& cache = channel.route_cache;
    const auto exchange = find_exchange(*channel.session, message);
    if (exchange.has_error()) {
        const AmqpError& error = exchange.error();
        // A failure of the channel would leave the outcome of its other publishes in doubt.
        if (error.code == ReplyCode::not_found && channel.session->traits.confirm_needs_route)
            return &(cache.room() = Route());
        fail_publish(channel, publish_error(error.code, error.text));
        return nullptr;
    }
    Route& route = cache.room();
    channel.session->vhost->route(*exchange, message, route);
    core_.client_work.add_route(route.passed);
    if (route.cacheable) cache.keep(message);
    return &route;
}

[[gnu::noinline]] bool Publishing::rewrite(ChannelState& channel, Publish& command) {
    // A redriven message always has headers, so the check costs plain messages nothing here.
    if (redrives_into_full_queue(enqueuer_, *channel.session, *command.message))
        return nack_publish(core_, channel, command.publish_seqno), false;
    const Properties properties(command.message->properties());
    const ByteView bytes = properties.headers().value_or(ByteView());
    const amqp::TableView headers(bytes);
    std::optional<FieldValue> cc;
    std::optional<FieldValue> bcc;
    if (may_name_copies(bytes)) {
        cc = headers.find("CC");
        bcc = headers.find("BCC");
    }
    const bool asks = properties.reply_to() == kReplyTo;
    const bool has_extensions = bytes.contains("x-");
    const bool died = has_extensions && bytes.contains(kDeaths) && headers.find(kDeaths);
    // The route cache knows only routing keys, so such a message takes the path of CC and BCC.
    if (has_extensions && bytes.contains(kDottedTopicHeader) && !command.more_keys)
        command.more_keys = std::make_unique<std::vector<Bytes>>();
    if (!cc && !bcc && !asks && !died) return true;

    // Errors about the exchange and its permissions take precedence.
    if (!route(channel, *command.message)) return false;
    const auto refuse = [&](Bytes text) {
        fail_publish(channel, publish_error(ReplyCode::precondition_failed, std::move(text)));
        return false;
    };
    if (asks && !channel.reply_slot) return refuse("fast reply consumer does not exist");
    for (const auto& [name, value] : {std::pair("CC", &cc), std::pair("BCC", &bcc)}) {
        if (!*value) continue;
        if (!(*value)->array()) {
            return refuse(
                fmt::format(
                    "invalid message: {{unacceptable_type_in_header,\"{}\",{}}}",
                    name,
                    (*value)->type_name()));
        }
        if (!command.more_keys) command.more_keys = std::make_unique<std::vector<Bytes>>();
        add_copy_keys(*value, *command.more_keys);
    }
    if (asks || died) {
        amqp::PropertiesBuilder changed(properties);
        if (asks)
            changed.set_text(amqp::property::kReplyTo, ShortView::asserted(channel.reply_name));
        if (died) changed.set_headers(with_cycle_check_reset(headers));
        command.message = with_properties(core_.pool, *command.message, changed.build());
    }
    if (bcc || died) command.message.mutable_get()->hide_bcc();
    return true;
}

[[gnu::noinline]] const Route* Publishing::route_copies(
    ChannelState& channel, const Publish& command) {
    const Message& message = *command.message;
    if (!route(channel, message)) return nullptr;
    if (const Done allowed = check_rights(channel, command); allowed.has_error()) {
        fail_publish(channel, publish_error(allowed.error().code, allowed.error().text));
        return nullptr;
    }
    const Route& all = route_by_all_keys(*channel.session->vhost, message, *command.more_keys);
    core_.client_work.add_route(all.passed);
    return &all;
}

const Route& Publishing::route_by_all_keys(
    VirtualHost& vhost, const Message& message, std::vector<Bytes> keys) {
    Exchange* const exchange =
        message.exchange().empty() ? nullptr : vhost.find_exchange(message.exchange());
    if (exchange && exchange->type() == ExchangeType::topic)
        if (std::optional<Bytes> exact = exact_key_of(message)) keys.push_back(std::move(*exact));
    vhost.route(exchange, message, copies_route_, keys);
    return copies_route_;
}

}  // namespace lvt::broker
