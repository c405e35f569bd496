#include "broker/client/subscription.h"

#include "broker/client/requests.h"

#include <fmt/format.h>

namespace lvt::api {

namespace {

/// A consumer that has lasted this long is resumed at once.
constexpr Milliseconds kStableAfter{5000};
constexpr Milliseconds kCheckInterval{5000};
constexpr Milliseconds kStuckCheckInterval{100};

amqp::BasicConsume at_offset(amqp::BasicConsume method, const leveret::Value& offset) {
    // The client has checked the first offset, and the cursor makes only numbers.
    const amqp::Table table = encode({{kOffsetArgument, offset}}).value();
    for (const auto& [name, value] : table.view()) method.arguments.add_value(name, value);
    return method;
}

/// Sends the first method, which declares a queue, and then the others one at a time.
void restore_queue(Engine& engine, const std::vector<amqp::Method>& methods, std::size_t at = 0) {
    if (at == methods.size()) return;
    start_call(engine, methods[at], [&engine, methods, at](const auto& reply) {
        if (!reply && at == 0) return;
        if (!reply) engine.report(reply.error());
        restore_queue(engine, methods, at + 1);
    });
}

}  // namespace

/// This is the source of one attempt.
class Subscription::Feed final : public Source {
public:
    Feed(ChannelPtr channel, const std::shared_ptr<Subscription>& owner)
        : Source(std::move(channel), owner->options_.transactional), owner_(owner) {
        backoff = owner->engine_.topology().backoff_of(owner->method_.queue);
    }

    bool retry_later(
        std::shared_ptr<Received>& delivery, std::optional<Milliseconds> delay) override {
        const auto owner = current_owner();
        if (!owner) return false;
        const Milliseconds due = owner->engine_.now() + delay.value_or(owner->options_.retry_delay);
        owner->retries_.emplace(due, std::move(delivery));
        owner->engine_.wake_at(due);
        return true;
    }

    void on_settled(const Received& delivery) override {
        const auto owner = current_owner();
        if (owner && owner->cursor_ && delivery.offset)
            owner->cursor_->on_settled(*delivery.offset);
        Source::on_settled(delivery);
    }

    /// Returns null once the subscription has given up this attempt.
    std::shared_ptr<Subscription> current_owner() const {
        auto owner = owner_.lock();
        return owner && owner->feed_.get() == this ? owner : nullptr;
    }

    /// The broker has accepted the consumer.
    bool is_consuming = false;

private:
    const std::weak_ptr<Subscription> owner_;
};

Subscription::Subscription(
    Engine& engine, amqp::BasicConsume method, leveret::ConsumeOptions options,
    std::shared_ptr<Inbox> inbox, Done started)
    : engine_(engine),
      method_(std::move(method)),
      options_(std::move(options)),
      inbox_(std::move(inbox)),
      started_(std::move(started)),
      deadline_(engine.now() + engine.timeout()),
      created_at_(engine.time()) {
    if (options_.offset) cursor_.emplace(*options_.offset, created_at_);
}

void Subscription::advance() {
    if (has_ended_) return;
    const Milliseconds now = engine_.now();
    if (started_ || cancelled_) {
        if (now >= deadline_) return fail(engine_.timeout_error());
        engine_.wake_at(deadline_);
    }
    retry_until(now);
    if (!engine_.is_ready()) return;
    if (feed_) return check_node();
    if (stuck_ && (!stuck_->expired() || inbox_->is_busy()))
        return engine_.wake_at(now + kStuckCheckInterval);
    stuck_.reset();
    now >= resume_at_ ? begin() : engine_.wake_at(resume_at_);
}

void Subscription::begin() {
    if (started_ && !cursor_ && engine_.topology().is_stream(method_.queue) == true)
        return on_interrupted(invalid("a stream needs ConsumeOptions::offset"));
    begun_at_ = engine_.now();
    Result<ChannelPtr> channel = engine_.open_channel();
    if (!channel) return on_interrupted(channel.error());
    const auto feed = feed_ = std::make_shared<Feed>(*channel, share(this));
    feed->channel->events = {
        .on_delivery = [self = share(this),
                        feed](Incoming incoming) { self->on_delivery(feed, std::move(incoming)); },
        .on_cancel =
            [feed] {
                const auto self = feed->current_owner();
                if (!self) return;
                self->on_interrupted({"the broker has cancelled it", ErrorCode::not_found});
                if (self->cursor_) self->cursor_->on_deleted();
            },
        .on_lost =
            [feed](const Error& error, bool) {
                if (const auto self = feed->current_owner()) self->on_interrupted(error);
            }};
    // A stream would start at its end, and skip what has arrived since the interruption.
    if (!started_ && lacks_type()) return find_type([this] { consume(); });
    if (cursor_ && cursor_->landmark()) return check_stream();
    if (!cursor_ || !started_ || !cursor_->starts_at_end()) return consume();
    amqp::QueueDeclare count;
    count.queue = method_.queue;
    count.passive = true;
    feed->channel->call(count, [feed](const Result<amqp::Method>& reply) {
        const auto self = feed->current_owner();
        const auto* const ok = reply ? std::get_if<amqp::QueueDeclareOk>(&reply.value()) : nullptr;
        if (!self || !self->cursor_ || !ok) return;
        self->cursor_->set_length(ok->message_count);
        self->consume();
    });
}

void Subscription::consume() {
    Channel& channel = *feed_->channel;
    if (options_.transactional) channel.call(amqp::TxSelect{});
    channel.call(amqp::BasicQos{0, options_.prefetch, false});
    channel.call(
        cursor_ ? at_offset(method_, cursor_->position()) : method_,
        [feed = feed_](const Result<amqp::Method>& reply) {
            const auto self = feed->current_owner();
            if (self && reply) self->on_started();
        });
}

bool Subscription::lacks_type() const {
    // A stream has no exclusive consumers, and the question would be refused for one.
    return !cursor_ && !options_.exclusive && engine_.topology().is_stream(method_.queue) != false;
}

void Subscription::find_type(std::function<void()> then) {
    ask_for_type(
        engine_, method_.queue, [feed = feed_, then = std::move(then)](const auto& is_stream) {
            const auto self = feed->current_owner();
            if (!self) return;
            if (!is_stream) return self->on_interrupted(is_stream.error());
            if (is_stream.value()) self->cursor_.emplace("next", self->created_at_).on_started();
            then();
        });
}

void Subscription::check_node() {
    if (is_checking_ || started_ || !engine_.can_move_on()) return;
    if (engine_.now() < check_at_) return engine_.wake_at(check_at_);
    is_checking_ = true;
    const amqp::QueueDeclare check{.queue = method_.queue, .passive = true};
    start_call(engine_, check, [self = share(this)](const auto&) {
        self->is_checking_ = false;
        self->engine_.wake_at(self->check_at_ = self->engine_.now() + kCheckInterval);
    });
}

bool Subscription::follows_newest() const { return !engine_.transport().is_rabbitmq(); }

void Subscription::check_stream() {
    const OnProbed decide = [this](std::uint64_t offset, const broker::Message& message) {
        if (cursor_) cursor_->check_landmark(offset, message);
        // Until the consumer has started, only the probe would notice a deletion of the stream.
        consume();
    };
    // A read at the landmark would wait if the stream is shorter, so its end is read first.
    probe(landmark_end(), [this, decide](std::uint64_t offset, const broker::Message& message) {
        const std::uint64_t landmark = cursor_ ? cursor_->landmark().value_or(offset) : offset;
        if (offset <= landmark || !follows_newest()) return decide(offset, message);
        probe(landmark, decide);
    });
}

void Subscription::probe(const leveret::Value& offset, OnProbed then) {
    close_probe();
    Result<ChannelPtr> channel = engine_.open_channel();
    if (!channel) return on_interrupted(channel.error());
    probe_ = *channel;
    const auto on_message = [feed = feed_, then = std::move(then)](const Incoming& incoming) {
        if (feed->current_owner())
            then(offset_of(*incoming.message).value_or(0), *incoming.message);
    };
    const auto on_lost = [feed = feed_](const Error& error, bool) {
        if (const auto self = feed->current_owner()) self->on_interrupted(error);
    };
    const auto on_cancel = [feed = feed_] {
        if (feed->channel->is_open()) feed->channel->events.on_cancel();
    };
    probe_->events = {.on_delivery = on_message, .on_cancel = on_cancel, .on_lost = on_lost};
    amqp::BasicConsume method;
    method.queue = method_.queue;
    method.consumer_tag = method_.consumer_tag + "-probe";
    probe_->call(amqp::BasicQos{0, 1, false});
    probe_->call(at_offset(method, offset));
}

void Subscription::close_probe() {
    if (probe_) std::exchange(probe_, nullptr)->close();
}

void Subscription::on_started() {
    feed_->is_consuming = true;
    close_probe();
    last_failure_.clear();
    if (engine_.can_move_on()) engine_.wake_at(check_at_ = engine_.now() + kCheckInterval);
    if (!std::exchange(is_counted_, true)) engine_.topology().add_consumer(method_.queue);
    if (const Done started = std::exchange(started_, nullptr)) started({});
    if (!cursor_) return;
    cursor_->on_started();
    if (cursor_->landmark() || cancelled_) return;
    probe(landmark_end(), [this](std::uint64_t offset, const broker::Message& message) {
        if (cursor_ && !cursor_->landmark()) cursor_->set_landmark(offset, message);
        close_probe();
    });
}

void Subscription::on_delivery(const std::shared_ptr<Feed>& feed, Incoming incoming) {
    ++feed->unsettled;
    auto delivery = std::make_shared<Received>(Received{std::move(incoming), feed});
    if (feed != feed_) {
        if (cursor_) delivery->offset = offset_of(*delivery->message);
        return feed->settle(*delivery, Verdict::requeue);
    }
    arrived_.push_back(std::move(delivery));
    if (arrived_.size() > 1) return;
    // The feed has no owner once the engine has ended.
    engine_.defer([feed] {
        const auto self = feed->current_owner();
        if (!self) return;
        const bool may_send = self->cursor_ || self->lacks_type();
        self->pass_on();
        if (may_send) self->engine_.flush();
    });
}

void Subscription::pass_on() {
    if (arrived_.empty()) return;
    if (lacks_type()) {
        // A stream gives each message this header, but one that was copied from there has it too.
        if (offset_of(*arrived_.front()->message)) return find_type([this] { pass_on(); });
        engine_.topology().set_stream(method_.queue, false);
    }
    if (cursor_) {
        std::erase_if(arrived_, [this](const auto& delivery) {
            delivery->offset = offset_of(*delivery->message);
            if (!delivery->offset || cursor_->accept(*delivery->offset)) return false;
            feed_->settle(*delivery, Verdict::requeue);
            return true;
        });
        const Received* const last = arrived_.empty() ? nullptr : arrived_.back().get();
        if (last && last->offset && cursor_->is_newest(*last->offset) && follows_newest())
            cursor_->set_landmark(*last->offset, *last->message);
    }
    inbox_->push(std::exchange(arrived_, {}));
}

void Subscription::retry_until(Milliseconds time) {
    Deliveries repeated;
    while (!retries_.empty() && retries_.begin()->first <= time) {
        std::shared_ptr<Received> delivery = std::move(retries_.extract(retries_.begin()).mapped());
        delivery->redelivered = true;
        ++delivery->repeats;
        // A stream cannot take a message back, so the client repeats it.
        if (delivery->offset)
            repeated.push_back(std::move(delivery));
        else
            delivery->source->settle(*delivery, Verdict::retry);
    }
    if (!repeated.empty()) inbox_->push(std::move(repeated));
    if (!retries_.empty()) engine_.wake_at(retries_.begin()->first);
}

Deliveries Subscription::withdraw(Feed& feed) {
    auto unseen = inbox_->take_back();
    for (auto& delivery : std::exchange(arrived_, {})) {
        if (cursor_) delivery->offset = offset_of(*delivery->message);
        unseen.push_back(std::move(delivery));
    }
    const auto first_tag = unseen.empty() ? std::nullopt : std::optional(unseen.front()->tag);
    // A stream counts no deliveries, and those that the client repeats are out of order.
    if (cursor_ || !feed.channel->withdraw(first_tag)) return unseen;
    feed.unsettled -= unseen.size();
    return {};
}

void Subscription::release() {
    close_probe();
    const std::shared_ptr<Feed> feed = std::exchange(feed_, nullptr);
    if (!feed) return;
    auto unused = withdraw(*feed);
    for (auto& [due, delivery] : std::exchange(retries_, {})) unused.push_back(std::move(delivery));
    // Closing the channel requeues them all at once, and in their order.
    if (unused.size() == feed->unsettled) feed->unsettled = 0;
    if (feed->unsettled > 0)
        for (const auto& delivery : unused) feed->settle(*delivery, Verdict::requeue);
    feed->retire();
}

void Subscription::on_interrupted(const Error& error) {
    if (cancelled_ || (started_ && !engine_.may_repeat(error))) return fail(error);
    const bool was_starting = feed_ && !feed_->is_consuming;
    // A running consumer sends nothing that the broker could find invalid, except in a commit. So
    // such an error is about the time for which it has held a message.
    if (feed_ && !was_starting && error.code == ErrorCode::invalid &&
        !feed_->channel->is_committing())
        stuck_ = feed_;
    release();
    // The engine reports a lost connection, and calls advance() on the next one.
    if (!engine_.is_ready()) return;
    if (was_starting) engine_.note_failure(begun_at_, error);
    if (std::exchange(last_failure_, error.message) != error.message) {
        engine_.report(
            {fmt::format(
                 "the consumer of queue '{}' is interrupted: {}", method_.queue, error.message),
             error.code});
    }
    failures_ = engine_.now() - begun_at_ > kStableAfter ? 1 : failures_ + 1;
    resume_at_ = engine_.now() + backoff(failures_);
    engine_.wake_at(resume_at_);
    // A transient queue goes with its node, and an auto-delete one with the closed channel. A
    // durable queue that was deleted on purpose stays deleted.
    const Topology& topology = engine_.topology();
    if (error.code != ErrorCode::not_found && topology.is_auto_delete(method_.queue))
        engine_.restore_topology();
    else if (error.code == ErrorCode::not_found && topology.is_transient(method_.queue))
        restore_queue(engine_, topology.methods_of(method_.queue));
}

void Subscription::cancel(Done done) {
    if (has_ended_ || cancelled_) return done({});
    cancelled_ = std::move(done);
    const Error ended{"the consumer is cancelled", ErrorCode::closed};
    if (!feed_) return fail(ended);
    close_probe();
    deadline_ = engine_.now() + engine_.timeout();
    engine_.wake_at(deadline_);
    // The handler has stopped. What the broker cannot take back with the cancel waits for release().
    inbox_->push(withdraw(*feed_));
    feed_->channel->call(
        amqp::BasicCancel{method_.consumer_tag, false},
        [self = share(this), ended](const auto&) { self->fail(ended); });
}

void Subscription::cancel_before_verdict() {
    const auto ignore = [](const Result<void>&) {};
    if (!feed_) return cancel(ignore);
    const bool goes_with_it = engine_.topology().may_be_auto_delete(method_.queue);
    feed_->before_verdict =
        [weak = std::weak_ptr(share(this)), goes_with_it, ignore](Verdict verdict) {
            // A queue that has gone dead-letters nothing.
            if (goes_with_it && verdict == Verdict::discard) return;
            const auto self = weak.lock();
            if (!self) return;
            const std::shared_ptr<Feed> feed = self->feed_;
            const bool returns_at_once = verdict == Verdict::requeue || verdict == Verdict::retry;
            if (!returns_at_once || !feed || self->cancelled_) return self->cancel(ignore);
            // The channel's close requeues the message before a standby consumer gets the next one.
            --feed->unsettled;
            self->fail({"the consumer is cancelled", ErrorCode::closed});
            ++feed->unsettled;
            // It stays open if the program holds other deliveries.
            if (feed->channel->is_open())
                feed->channel->call(amqp::BasicCancel{self->method_.consumer_tag, false}, nullptr);
        };
}

void Subscription::on_handler_ended() {
    if (feed_ && feed_->before_verdict) cancel([](const Result<void>&) {});
}

void Subscription::fail(const Error& error) {
    if (std::exchange(has_ended_, true)) return;
    const auto self = shared_from_this();
    release();
    std::exchange(inbox_, nullptr)->on_ended(error);
    if (is_counted_) engine_.topology().remove_consumer(method_.queue, engine_.now());
    engine_.remove(*this);
    if (started_) std::exchange(started_, nullptr)(error);
    if (cancelled_) std::exchange(cancelled_, nullptr)({});
}

}  // namespace lvt::api
