#include "broker/mqtt/session/session_queues.h"

#include "broker/core/api/queue_names.h"
#include "broker/core/api/tables.h"
#include "broker/mqtt/codec.h"
#include "broker/mqtt/mapping/names.h"
#include "broker/mqtt/session/clear_refusal.h"

#include <algorithm>

namespace lvt::broker::mqtt {

amqp::QueueDeclare SessionQueues::declaration(
    Bytes name, bool is_durable, std::uint32_t expiry_s) const {
    amqp::QueueDeclare method;
    method.queue = std::move(name);
    method.durable = true;
    method.exclusive = !is_durable;
    if (!is_durable) return method;
    method.arguments.add_string(
        "x-queue-type", context_.config.uses_quorum_queues ? "quorum" : "classic");
    // Reconnections must not move a message to the end of its queue.
    method.arguments.add_int("x-poison-returns", 0);
    if (expiry_s <= kExpirySecondsMax)
        method.arguments.add_long("x-expires", std::int64_t{std::max(expiry_s, 1U)} * 1000);
    return method;
}

amqp::QueueDeclare SessionQueues::own_declaration(ConsumerSlot slot) const {
    const Bytes name = session_queue_name(context_.client_id, slot == kQos0Slot ? 0 : 1);
    // A queue whose session ends with the connection must last until it has its consumer.
    constexpr std::uint32_t kUntilDeletedSeconds = 10;
    amqp::QueueDeclare method =
        declaration(name, context_.is_stored, expiry_s_ == 0 ? kUntilDeletedSeconds : expiry_s_);
    const std::uint32_t backlog_max = context_.config.qos0_backlog_max;
    if (slot == kQos0Slot && !context_.is_stored && backlog_max > 0)
        method.arguments.add_long("x-max-length", backlog_max);
    return method;
}

amqp::QueueDeclare SessionQueues::shared_declaration(ByteView filter) const {
    const TopicFilter parts = *parse_filter(filter);
    const MqttConfig& config = context_.config;
    const bool is_kept = context_.is_stored || config.uses_quorum_queues;
    return declaration(
        shared_queue_name(parts.group, parts.filter),
        true,
        is_kept ? std::max(config.session_expiry_max_s, 2 * kCleanGroupExpirySeconds)
                : kCleanGroupExpirySeconds);
}

void SessionQueues::send_declaration(amqp::QueueDeclare method, Done done) {
    if (method.queue.ends_with(kSharedQueueSuffix)) context_.link.join_group(method.queue);
    context_.link.perform(std::move(method), std::move(done));
}

void SessionQueues::declare(amqp::QueueDeclare method, Done done) {
    amqp::QueueDeclare passive;
    passive.queue = method.queue;
    passive.passive = true;
    send_declaration(
        std::move(method), [this, passive, done = std::move(done)](const amqp::AmqpError* error) {
            if (!error || error->code != amqp::ReplyCode::precondition_failed) return done(error);
            send_declaration(passive, [done, first = *error](const amqp::AmqpError* missing) {
                done(missing ? &first : nullptr);
            });
        });
}

void SessionQueues::attach(const Bytes& filter, const SubscriptionOptions& options, Done done) {
    if (!filter.starts_with("$share/")) return attach_once(filter, options, std::move(done));
    const bool is_new = change_ && !subscriptions_.find(filter);
    if (is_new && context_.is_stored && context_.host.is_clustered()) {
        // A new leader does not know who is joining. So the group may have ended meanwhile, and a
        // clean member may have created it again. The declaration makes it persistent.
        done = [this, filter, joined = std::move(done)](const amqp::AmqpError* error) {
            if (error) return joined(error);
            send_declaration(
                shared_declaration(filter),
                [joined](const amqp::AmqpError* /*predeclared*/) { joined(nullptr); });
        };
    }
    attach_once(filter, options, [this, filter, options, done](const amqp::AmqpError* error) {
        // The group's last member may have deleted its queue between two steps.
        const bool may_have_ended = error && (error->code == amqp::ReplyCode::not_found ||
                                              error->code == amqp::ReplyCode::precondition_failed);
        may_have_ended && !context_.failure ? attach_once(filter, options, done) : done(error);
    });
}

void SessionQueues::attach_once(
    const Bytes& filter, const SubscriptionOptions& options, Done done) {
    Subscription one{options, options.qos == 0 ? kQos0Slot : kQos1Slot};
    const bool is_shared = filter.starts_with("$share/");
    amqp::QueueDeclare queue = is_shared ? shared_declaration(filter) : own_declaration(one.slot);
    if (is_shared) {
        const Subscription* const old = subscriptions_.find(filter);
        one.slot = old ? old->slot : outbox_.unused_shared_slot();
    }
    const Bytes name = queue.queue;
    if (outbox_.is_consuming(one.slot)) return bind_and_consume(filter, one, name, std::move(done));
    declare(std::move(queue), [this, filter, one, name, done](const amqp::AmqpError* error) {
        error ? done(error) : bind_and_consume(filter, one, name, done);
    });
}

/// The binding comes first, because it checks the topic permissions for a shared queue.
void SessionQueues::bind_and_consume(
    const Bytes& filter, const Subscription& one, const Bytes& queue, Done done) {
    amqp::QueueBind bind;
    bind.queue = queue;
    bind.exchange = context_.config.exchange;
    bind.routing_key = binding_key_of(filter, context_.config);
    context_.link.perform(
        std::move(bind),
        [this, filter, one, queue, done = std::move(done)](const amqp::AmqpError* error) {
            if (error) return done(error);
            subscriptions_.put(filter, one);
            if (outbox_.is_consuming(one.slot)) return done(nullptr);
            outbox_.consume(one.slot, queue, [this, done](const amqp::AmqpError* refused) {
                if (refused) context_.fail(*refused);
                done(refused);
            });
        });
}

void SessionQueues::detach(const Bytes& filter, ConsumerSlot slot, Done done) {
    if (slot >= kFirstSharedSlot) return outbox_.cancel(slot, std::move(done));
    amqp::QueueUnbind unbind;
    unbind.queue = session_queue_name(context_.client_id, slot == kQos0Slot ? 0 : 1);
    unbind.exchange = context_.config.exchange;
    unbind.routing_key = binding_key_of(filter, context_.config);
    // The filters "a/+" and "a/*" share one binding.
    const auto needs_binding = [&](const Subscriptions::Map::value_type& other) {
        return other.second.slot == slot &&
               binding_key_of(other.first, context_.config) == unbind.routing_key;
    };
    const bool may_share = subscriptions_.has_asterisk() || filter.find('*') != Bytes::npos;
    if (!may_share || std::ranges::none_of(subscriptions_.all(), needs_binding))
        return context_.link.perform(std::move(unbind), std::move(done));
    // A binding that exists is left as it is, and the reply comes later as for an unbind.
    context_.link.perform(
        amqp::QueueBind{0, unbind.queue, unbind.exchange, unbind.routing_key, false, {}},
        std::move(done));
}

bool SessionQueues::may_be_imported(const Bytes& filter) const {
    return context_.is_stored && is_batchable(filter);
}

/// A session that came with imported definitions has bindings without stored subscriptions.
void SessionQueues::remove_imported(const Bytes& filter) {
    detach(filter, kQos1Slot, [this, filter](const amqp::AmqpError* /*denied*/) {
        const Bytes dotless = without_dots(filter);
        if (dotless != filter && may_be_imported(dotless) && !subscriptions_.find(dotless))
            return remove_imported(dotless);
        change_->codes.push_back(Reason::no_subscription_existed);
        continue_change();
    });
}

void SessionQueues::subscribe(const SubscribePacket& packet) {
    change_ = std::make_unique<Change>(Change{PacketType::suback, packet.id});
    for (const SubscribePacket::Entry& one : packet.entries)
        change_->entries.push_back({Bytes(one.filter), one.options, one.retain_handling});
    context_.is_busy = true;
    bind_change_in_batches();
}

void SessionQueues::unsubscribe(const UnsubscribePacket& packet) {
    change_ = std::make_unique<Change>(Change{PacketType::unsuback, packet.id});
    for (const ByteView filter : packet.filters) {
        const Bytes dotless = without_dots(filter);
        const Subscription* const old = subscriptions_.find(dotless);
        const bool means_old = old && old->may_lack_dots && !subscriptions_.find(filter);
        change_->entries.push_back({means_old ? dotless : Bytes(filter)});
    }
    context_.is_busy = true;
    continue_change();
}

void SessionQueues::continue_change() {
    Change& change = *change_;
    const Done finish = [this](const amqp::AmqpError* error) { finish_entry(error); };
    while (change.codes.size() < change.entries.size()) {
        Change::Entry& entry = change.entries[change.codes.size()];
        const Subscription* const old = subscriptions_.find(entry.filter);
        const ConsumerSlot old_slot = old ? old->slot : 0;
        if (context_.failure) {
            change.codes.push_back(context_.failure->reason);
        } else if (change.denial) {
            const ConsumerSlot slot = entry.options.qos > 0 ? kQos1Slot : kQos0Slot;
            if (is_batchable(entry.filter) && old_slot != slot)
                return unbind_refused(entry.filter, slot);
            change.codes.push_back(Reason::not_authorized);
        } else if (change.answer == PacketType::unsuback && !old) {
            if (may_be_imported(entry.filter)) return remove_imported(entry.filter);
            change.codes.push_back(Reason::no_subscription_existed);
        } else if (change.answer == PacketType::unsuback) {
            if (old_slot >= kFirstSharedSlot && context_.is_stored)
                change.left_groups.push_back(entry.filter);
            subscriptions_.erase(entry.filter);
            return detach(entry.filter, old_slot, finish);
        } else if (!has_binding_key(entry.filter, context_.config)) {
            change.codes.push_back(Reason::topic_filter_invalid);
        } else {
            if (entry.filter.starts_with("$share/") ||
                (old && entry.retain_handling == RetainHandling::if_new))
                entry.retain_handling = RetainHandling::never;
            const Bytes& filter = entry.filter;
            return attach(
                filter, entry.options, [this, filter, old_slot, finish](const auto* error) {
                    if (error || old_slot == 0 || subscriptions_.find(filter)->slot == old_slot)
                        return finish(error);
                    detach(filter, old_slot, finish);
                });
        }
    }
    if (change.unconfirmed_writes == 0 || context_.failure) finish_change();
}

void SessionQueues::finish_entry(const amqp::AmqpError* error) {
    Change& change = *change_;
    const Change::Entry& entry = change.entries[change.codes.size()];
    const bool adds = change.answer == PacketType::suback;
    change.codes.push_back(error ? reason_of(*error) : static_cast<Reason>(entry.options.qos));
    if (error) {
        const bool is_denied = error->code == amqp::ReplyCode::access_refused;
        const bool disconnects = !is_denied || !adds || context_.config.disconnects_unauthorized;
        if (disconnects && is_denied && change.is_batched)
            change.denial = *error;
        else if (disconnects)
            context_.fail(*error);
    } else if (context_.is_stored) {
        store_entry(entry);
    }
    continue_change();
}

void SessionQueues::store_entry(const Change::Entry& entry) {
    const bool adds = change_->answer == PacketType::suback;
    ++change_->unconfirmed_writes;
    context_.store(
        StoredSession::subscription_key(entry.filter),
        adds ? StoredSession::encode(entry.filter, entry.options) : Bytes(),
        [this] {
            if (--change_->unconfirmed_writes == 0 &&
                change_->codes.size() == change_->entries.size())
                finish_change();
        });
}

void SessionQueues::on_group(bool is_abandoned) {
    if (!ends_groups_) return;
    Bytes queue = shared_declaration(change_->left_groups.back()).queue;
    change_->left_groups.pop_back();
    if (!is_abandoned) return finish_change();
    // The deletion fails if a clean session is a member, or any has joined since the search.
    const Done go_on = [this](const amqp::AmqpError* /*in_use*/) {
        if (ends_groups_) finish_change();
    };
    context_.link.leave_group(std::move(queue), go_on);
}

bool SessionQueues::stop_ending_groups() {
    if (!change_ || !change_->is_ending_groups) return false;
    ends_groups_ = false;
    finish_change();
    return true;
}

void SessionQueues::finish_change() {
    Change& change = *change_;
    change.is_ending_groups = ends_groups_ && !change.left_groups.empty() && !context_.failure;
    if (change.is_ending_groups)
        return context_.host.check_group(
            context_.claimed_key, context_.address(), change.left_groups.back());
    if (change.denial) context_.fail(*change.denial);
    context_.answer(encode_filter_acks(context_.version, change.answer, change.id, change.codes));
    if (context_.failure) return;
    const auto now_ms = static_cast<std::uint64_t>(context_.now.wall.count());
    for (std::size_t at = 0; at < change.entries.size(); ++at) {
        const Change::Entry& entry = change.entries[at];
        if (!is_failure(change.codes[at]) && entry.retain_handling != RetainHandling::never)
            outbox_.retained().add({entry.filter, {}, now_ms});
    }
    change_.reset();
    context_.is_busy = false;
}

// ---- Binding many filters at once. Each change of the topology waits for the disk, and in a cluster
// for all nodes.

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
    const BindingKeys bind{batch.queue.queue, context_.config.exchange, batch.keys};
    Done go_on = [this, batches = std::move(batches), done = std::move(done)](
                     const amqp::AmqpError* /*error*/) { bind_batches(batches, done); };
    declare(batch.queue, [this, bind, go_on = std::move(go_on)](const amqp::AmqpError* error) {
        error ? go_on(error) : context_.link.bind_all(bind, go_on);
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

// ---- The beginning and the end of a session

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
            {session_queue_name(id, 0), session_queue_name(id, 1)}, [this] { create(); });
    }
    opening_->is_reading = true;
    begin_table_read(context_, kSessionTable, "#", session_queue_name(id, 1));
}

void SessionQueues::on_entry(const Message& entry) {
    if (!entry.body().empty()) return opening_->stored.add(entry.routing_key(), entry.body());
    opening_->is_reading = false;
    end_table_read(context_, [this] {
        const Bytes& id = context_.client_id;
        if (!opening_->stored.admits(context_.core.user()))
            return context_.fail(Reason::not_authorized, Bytes(kForeignClientId));
        if (opening_->stored.exists) return confirm_existence();
        opening_->stored = {};
        std::vector<Bytes> stale{session_queue_name(id, 0)};
        // A persistent session adopts a queue that came with imported definitions.
        if (expiry_s_ == 0) stale.push_back(session_queue_name(id, 1));
        remove_queues(std::move(stale), [this] { create(); });
    });
}

void SessionQueues::remove_queues(std::vector<Bytes> names, std::function<void()> done) {
    if (names.empty()) return done();
    Bytes name = std::move(names.back());
    names.pop_back();
    context_.link.delete_leftover(
        std::move(name),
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
            complete_record([this] { finish_opening(); });
        });
    });
}

void SessionQueues::complete_record(std::function<void()> done) {
    const StoredSession& stored = opening_->stored;
    if (context_.host.is_clustered())
        context_.first_salt =
            stored.first_salt != 0 ? stored.first_salt : context_.random.next() | 1;
    const bool has_new_salt = context_.first_salt != 0 && stored.first_salt == 0;
    if (stored.exists && !stored.user.empty() && !has_new_salt) return done();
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
            complete_record([this] { restore_next(); });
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
