// These parts of SessionQueues begin and end a session.
#include "broker/core/api/tables.h"
#include "broker/mqtt/mapping/names.h"
#include "broker/mqtt/session/clear_refusal.h"
#include "broker/mqtt/session/session_queues.h"

#include <algorithm>

namespace lvt::broker::mqtt {
namespace {

bool is_held_by_another(const amqp::AmqpError& error) {
    return error.code == amqp::ReplyCode::resource_locked ||
           (error.code == amqp::ReplyCode::access_refused && error.text.ends_with("exclusive use"));
}

}  // namespace

void SessionQueues::set_expiry_s(std::uint32_t seconds) {
    expiry_s_ = std::min(seconds, context_.config.session_expiry_max_s);
}

void SessionQueues::open(Start start, Opened done) {
    opening_ = std::make_unique<Opening>(Opening{std::move(done)});
    declared_expiry_s_ = expiry_s_;
    context_.is_stored = false;
    const Bytes& id = context_.client_id;
    if (start == Start::first) return create();
    if (start == Start::clean) {
        return remove_queues(
            {will_queue_name(id), session_queue_name(id, 0), session_queue_name(id, 1)},
            [this] { create(); });
    }
    opening_->is_reading = true;
    begin_table_read(context_, kSessionTable, "#", session_queue_name(id, 1));
}

void SessionQueues::on_entry(const Message& entry) {
    if (!entry.body().empty())
        return opening_->stored.add(entry.routing_key(), entry.properties(), entry.body());
    opening_->is_reading = false;
    end_table_read(context_, [this] {
        const Bytes& id = context_.client_id;
        if (!opening_->stored.admits(context_.core.user()))
            return context_.fail(Reason::not_authorized, Bytes(kForeignClientId));
        if (opening_->stored.exists)
            return remove_queues({will_queue_name(id)}, [this] { confirm_existence(); });
        opening_->stored = {};
        std::vector<Bytes> stale{will_queue_name(id), session_queue_name(id, 0)};
        // A persistent session adopts a queue that came with imported definitions.
        if (expiry_s_ == 0) stale.push_back(session_queue_name(id, 1));
        remove_queues(std::move(stale), [this] { create(); });
    });
}

void SessionQueues::remove_queues(std::vector<Bytes> names, std::function<void()> done) {
    if (names.empty()) return done();
    amqp::QueueDelete method;
    method.queue = std::move(names.back());
    names.pop_back();
    context_.link.perform(
        std::move(method),
        [this, names = std::move(names), done = std::move(done)](const amqp::AmqpError* error) {
            const bool is_denied = error && error->code == amqp::ReplyCode::access_refused;
            if (is_denied || !stops_opening(error)) remove_queues(names, done);
        });
}

bool SessionQueues::stops_opening(const amqp::AmqpError* error) {
    if (!error) return false;
    if (is_held_by_another(*error))
        std::exchange(opening_, nullptr)->done(nullptr);
    else if (error->code == amqp::ReplyCode::not_found)
        context_.fail(Reason::server_unavailable, error->reply_text());
    else
        context_.fail(*error);
    return true;
}

void SessionQueues::create() {
    if (expiry_s_ == 0) return finish_opening();
    context_.is_stored = true;
    declare(own_declaration(kQos1Slot), [this](const amqp::AmqpError* error) {
        // A user who may only publish gets no stored session.
        if (error && error->code == amqp::ReplyCode::access_refused) {
            context_.is_stored = false;
            expiry_s_ = 0;
            return finish_opening();
        }
        if (stops_opening(error)) return;
        const Bytes queue = session_queue_name(context_.client_id, 1);
        outbox_.consume(kQos1Slot, queue, [this](const amqp::AmqpError* refused) {
            if (stops_opening(refused)) return;
            prepare_record();
            verify_epoch([this] { finish_opening(); });
        });
    });
}

void SessionQueues::prepare_record() {
    if (!context_.host.is_clustered()) return;
    const StoredSession& stored = opening_->stored;
    // The clock keeps the epoch rising when a clean start has erased the record.
    const auto now_ms = static_cast<std::uint64_t>(context_.now.wall.count());
    context_.epoch = std::max(stored.epoch + 1, now_ms);
    context_.first_salt = stored.first_salt != 0 ? stored.first_salt : context_.random.next() | 1;
}

void SessionQueues::verify_epoch(std::function<void()> done) {
    context_.store(
        kSessionRecordKey,
        StoredSession::record_value(context_.first_salt, context_.core.user()),
        std::move(done));
}

void SessionQueues::find_missing_deliveries() {
    amqp::QueueDeclare passive;
    passive.queue = session_queue_name(context_.client_id, 1);
    passive.passive = true;
    context_.is_busy = true;
    context_.link.perform(std::move(passive), [this](const amqp::AmqpError* error) {
        context_.is_busy = false;
        if (!error && context_.link.declared_messages() == 0) outbox_.release_missing();
    });
}

void SessionQueues::confirm_existence() {
    amqp::QueueDeclare passive;
    passive.queue = session_queue_name(context_.client_id, 1);
    passive.passive = true;
    context_.link.perform(std::move(passive), [this](const amqp::AmqpError* error) {
        if (error && error->code == amqp::ReplyCode::not_found)
            std::exchange(opening_, nullptr)->done(nullptr);
        else if (!stops_opening(error))
            resume();
    });
}

void SessionQueues::resume() {
    context_.is_stored = true;
    declare(own_declaration(kQos1Slot), [this](const amqp::AmqpError* error) {
        if (stops_opening(error)) return;
        const Bytes queue = session_queue_name(context_.client_id, 1);
        outbox_.consume(kQos1Slot, queue, [this](const amqp::AmqpError* refused) {
            if (stops_opening(refused)) return;
            prepare_record();
            // A new salt must be durable before a publish uses it, and so must a new user.
            const StoredSession& stored = opening_->stored;
            if (stored.user.empty() || (context_.epoch != 0 && stored.first_salt == 0))
                return verify_epoch([this] { restore_next(); });
            if (context_.epoch != 0) verify_epoch(nullptr);
            restore_next();
        });
    });
}

void SessionQueues::restore_next() {
    const auto& all = opening_->stored.subscriptions;
    while (opening_->restored < all.size()) {
        const StoredSubscription& one = all[opening_->restored++];
        const Bytes& filter = opening_->stored.as_written(one);
        // A read repeats entries after a failover, and a changed configuration can lengthen a key.
        const bool is_repeat = filter == one.filter && subscriptions_.find(filter);
        if (is_repeat || !has_binding_key(filter, context_.config)) continue;
        return attach(filter, one.options, [this, &one, &filter](const amqp::AmqpError* error) {
            if (error && !is_clear_refusal(*error))
                context_.fail(Reason::server_unavailable, error->reply_text());
            if (context_.failure) return;
            if (error) {
                context_.write_log(
                    LogLevel::info, "a stored subscription ends: " + error->reply_text());
                return forget(one);
            }
            if (filter != one.filter) return retire_dotless(one);
            const ConsumerSlot slot = subscriptions_.find(filter)->slot;
            subscriptions_.put(filter, {one.options, slot, one.may_lack_dots});
            restore_next();
        });
    }
    finish_opening();
}

void SessionQueues::retire_dotless(const StoredSubscription& old) {
    const Bytes& filter = opening_->stored.as_written(old);
    for (StoredRead& read : opening_->stored.reads)
        if (read.filter == old.filter) read = {filter, {}, read.subscribed_at_ms, true};
    const auto end_old = [this, &old] {
        if (!old.filter.starts_with("$share/")) return forget(old);
        drain_dotless_group(old);
    };
    context_.store(
        StoredSession::subscription_key(filter),
        StoredSession::encode(filter, old.options),
        end_old);
}

void SessionQueues::drain_dotless_group(const StoredSubscription& old) {
    amqp::QueueDeclare passive;
    passive.queue = shared_declaration(old.filter).queue;
    passive.passive = true;
    const auto consume = [this, &old, queue = passive.queue](const amqp::AmqpError* error) {
        if (error && error->code != amqp::ReplyCode::not_found) return (void)stops_opening(error);
        if (error || context_.link.declared_messages() == 0) return forget(old);
        if (subscriptions_.find(old.filter)) return restore_next();
        const ConsumerSlot slot = outbox_.unused_shared_slot();
        subscriptions_.put(old.filter, {old.options, slot, true});
        outbox_.consume(slot, queue, [this](const amqp::AmqpError* refused) {
            if (!stops_opening(refused)) restore_next();
        });
    };
    const Bytes key = binding_key_of(old.filter, context_.config);
    context_.link.perform(
        amqp::QueueUnbind{0, passive.queue, context_.config.exchange, key, {}},
        [this, passive, consume](const amqp::AmqpError* /*denied*/) {
            context_.link.perform(passive, consume);
        });
}

void SessionQueues::forget(const StoredSubscription& one) {
    const auto erase = [this, &one](const amqp::AmqpError* /*denied*/) {
        context_.store(StoredSession::subscription_key(one.filter), {}, nullptr);
        if (one.may_lack_dots) context_.store(StoredSession::spelling_key(one.filter), {}, nullptr);
        restore_next();
    };
    // The binding of a group belongs to all of its members.
    if (one.filter.starts_with("$share/")) return erase(nullptr);
    detach(one.filter, one.options.qos == 0 ? kQos0Slot : kQos1Slot, erase);
}

void SessionQueues::finish_opening() {
    const std::unique_ptr<Opening> opening = std::move(opening_);
    opening->done(&opening->stored);
}

void SessionQueues::close() {
    if (!context_.is_stored || opening_ || (expiry_s_ > 0 && expiry_s_ == declared_expiry_s_))
        return;
    for (const ConsumerSlot slot : {kQos0Slot, kQos1Slot}) {
        if (!outbox_.is_consuming(slot)) continue;
        amqp::QueueDeclare declare = own_declaration(slot);
        amqp::QueueDelete remove;
        remove.queue = declare.queue;
        context_.link.perform(
            expiry_s_ > 0 ? amqp::Method(declare) : amqp::Method(remove), nullptr);
    }
}

}  // namespace lvt::broker::mqtt
