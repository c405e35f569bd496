#include "broker/client/requests.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::api {

namespace {

constexpr Milliseconds kPollMin{1};
constexpr Milliseconds kPollMax{20};
/// Beyond this many queues, the idle channels of basic.get are closed.
constexpr std::size_t kGetSourcesMax = 32;

/// A job that sends something when the connection is ready, and fails at its deadline.
template <class Value>
class Request : public Job {
public:
    using Finished = api::Finished<Value>;

    Request(Engine& engine, Finished done, Milliseconds extra_time = Milliseconds(0))
        : engine_(engine),
          due_at_(engine.now() + extra_time),
          deadline_(due_at_ + engine.timeout()),
          done_(std::move(done)) {}

    void advance() final {
        if (is_finished()) return;
        if (engine_.now() >= deadline_) return fail(engine_.timeout_error());
        engine_.wake_at(deadline_);
        if (engine_.is_ready() && !awaits_reply_) send();
    }

    void fail(const Error& error) override { finish(error); }

protected:
    virtual void send() = 0;

    Engine& engine() const { return engine_; }
    bool is_finished() const { return !done_; }

    void finish(Result<Value> result) {
        if (is_finished()) return;
        const auto self = shared_from_this();
        engine_.remove(*this);
        result ? engine_.note_success() : engine_.note_failure(due_at_, result.error());
        std::exchange(done_, nullptr)(std::move(result));
    }

    /// send() is not called again before `on_reply`.
    void call(Channel& channel, const amqp::Method& method, Channel::OnReply on_reply) {
        awaits_reply_ = true;
        channel.call(
            method,
            [this, self = shared_from_this(), on_reply = std::move(on_reply)](const auto& reply) {
                awaits_reply_ = false;
                on_reply(reply);
            });
    }

    /// Returns true if the queue is known not to be a stream. Otherwise the request fails, or
    /// send() is called again. A broker closes the connection for a get or purge of a stream.
    bool excludes_stream(const Bytes& queue) {
        const std::optional<bool> is_stream = engine_.topology().is_stream(queue);
        if (is_stream == false) return true;
        is_stream ? refuse_stream(queue) : find_type(queue);
        return false;
    }

    /// Remembers a stream that has cost the connection after all.
    void note_refusal(const Bytes& queue, const Error& error) {
        if (error.message.find("NOT_IMPLEMENTED") != std::string::npos)
            engine_.topology().set_stream(queue, true);
    }

private:
    void refuse_stream(const Bytes& queue) {
        finish(invalid(fmt::format("queue '{}' is a stream, which only consume() reads", queue)));
    }

    void find_type(const Bytes& queue) {
        awaits_reply_ = true;
        ask_for_type(
            engine_, queue, [this, queue, self = shared_from_this()](const auto& is_stream) {
                awaits_reply_ = false;
                if (is_stream) return is_stream.value() ? refuse_stream(queue) : advance();
                if (!engine_.may_repeat(is_stream.error())) finish(is_stream.error());
            });
    }

    Engine& engine_;
    /// The request is slow if it ends long after this time.
    const Milliseconds due_at_;
    const Milliseconds deadline_;
    Finished done_;
    bool awaits_reply_ = false;
};

class CallRequest final : public Request<amqp::Method> {
public:
    CallRequest(Engine& engine, amqp::Method method, Finished done)
        : Request(engine, std::move(done)), method_(std::move(method)) {}

private:
    void send() override {
        const auto* const purge = std::get_if<amqp::QueuePurge>(&method_);
        if (purge && !excludes_stream(purge->queue)) return;
        Result<ChannelPtr> channel = engine().borrow_channel();
        if (!channel) return finish(channel.error());
        // The cancel of the queue's consumer may precede the reply, and must not restore the queue.
        if (const auto* const deletion = std::get_if<amqp::QueueDelete>(&method_))
            forgotten_.merge(engine().topology().forget_queue(deletion->queue));
        call(**channel, method_, [this, purge, channel = *channel](const auto& reply) {
            engine().give_back(channel);
            if (reply) engine().topology().record(method_, engine().now());
            if (!reply && purge) note_refusal(purge->queue, reply.error());
            const bool is_refused = !reply && !engine().may_repeat(reply.error());
            if (is_refused) engine().topology().remember(forgotten_, engine().now());
            // A second purge would remove the messages that have arrived since the first.
            if (reply || purge || is_refused) finish(reply);
        });
    }

    const amqp::Method method_;
    /// The client remembers these again if the broker refuses to delete their queue.
    Topology::Entries forgotten_;
};

class GetRequest final : public Request<std::shared_ptr<Received>> {
public:
    GetRequest(Engine& engine, GetSources& sources, Bytes queue, Milliseconds wait, Finished done)
        : Request(engine, std::move(done), wait),
          sources_(sources),
          queue_(std::move(queue)),
          wait_until_(engine.now() + wait) {}

private:
    void send() override {
        if (engine().now() < poll_at_) return engine().wake_at(poll_at_);
        if (!excludes_stream(queue_)) return;
        Result<std::shared_ptr<Source>> found = find_source();
        if (!found) return finish(found.error());
        const std::shared_ptr<Source> source = *found;
        // The request counts as a delivery, so that its channel is not taken for idle.
        ++source->unsettled;
        engine().topology().note_use(queue_, engine().now());
        amqp::BasicGet get;
        get.queue = queue_;
        call(*source->channel, get, [this, source](const auto& reply) { on_reply(source, reply); });
    }

    Result<std::shared_ptr<Source>> find_source() {
        const auto found = sources_.find(queue_);
        if (found != sources_.end() && found->second->channel->is_open()) return found->second;
        if (sources_.size() >= kGetSourcesMax) {
            for (const auto& [queue, source] : std::exchange(sources_, {})) source->retire();
        }
        Result<ChannelPtr> channel = engine().open_channel();
        if (!channel) return channel.error();
        const auto source = std::make_shared<GetSource>(*channel, false);
        source->channel->events.on_delivery = [source](Incoming got) {
            source->got = std::move(got);
        };
        return sources_[queue_] = source;
    }

    void on_reply(const std::shared_ptr<Source>& source, const Result<amqp::Method>& reply) {
        if (!reply) {
            note_refusal(queue_, reply.error());
            if (!engine().may_repeat(reply.error())) finish(reply.error());
            return;
        }
        auto received = std::make_shared<Received>(
            Received{std::exchange(static_cast<GetSource&>(*source).got, {}), source});
        if (received->message && is_finished()) return give_back(*received);
        if (received->message) return finish(std::move(received));
        source->on_settled(*received);
        if (engine().now() >= wait_until_) return finish(std::shared_ptr<Received>());
        poll_at_ = std::min(wait_until_, engine().now() + pause_);
        pause_ = std::min(kPollMax, 2 * pause_);
        engine().wake_at(poll_at_);
    }

    /// Nobody has seen the message, so it must not count as failed. Only a close can say that.
    void give_back(const Received& unseen) {
        Source& source = *unseen.source;
        if (source.unsettled > 1 || !source.channel->withdraw(unseen.tag))
            return source.settle(unseen, Verdict::requeue);
        source.channel->close();
    }

    /// It keeps a message from its arrival until the reply that follows.
    struct GetSource : Source {
        using Source::Source;
        Incoming got;
    };

    GetSources& sources_;
    const Bytes queue_;
    const Milliseconds wait_until_;
    Milliseconds poll_at_{0};
    Milliseconds pause_ = kPollMin;
};

class CommitRequest final : public Request<void> {
public:
    CommitRequest(Engine& engine, Commit commit, Finished done)
        : Request(engine, std::move(done)), commit_(std::move(commit)) {
        for (const Outgoing& message : commit_.messages)
            engine.add_ack_waits(message.properties, earlier_acks_);
    }

    bool is_busy() const override { return true; }

    void fail(const Error& error) override {
        for (auto& delivery : std::exchange(commit_.deliveries, {}))
            start_retry(engine(), std::move(delivery));
        finish(error);
    }

private:
    void send() override {
        if (is_sent_ || (!commit_.messages.empty() && !engine().transport().can_publish())) return;
        if (engine().waits_for(earlier_acks_)) return;
        for (const Outgoing& message : commit_.messages)
            if (const auto valid = engine().transport().check(message); !valid)
                return fail(valid.error());
        if (!commit_.deliveries.empty() && !knows_exchanges()) return;
        Result<std::shared_ptr<Source>> found = find_source();
        if (!found) return fail(found.error());
        const std::shared_ptr<Source> source = *found;
        is_sent_ = true;
        if (source->before_verdict) source->before_verdict(Verdict::ack);
        // Nothing else is sent in between, so a plain ack cannot commit a part of it.
        for (const Outgoing& message : std::exchange(commit_.messages, {}))
            source->channel->publish(message);
        acked_.swap(commit_.deliveries);
        for (const auto& delivery : acked_) source->channel->settle(delivery->tag, Verdict::ack);
        const auto on_reply = [this, self = shared_from_this(), source](
                                  const Result<void>& result, bool is_rolled_back) {
            if (acked_.empty()) source->channel->close();
            if (is_rolled_back) {
                commit_.deliveries.swap(acked_);
                return fail(result.error());
            }
            if (source->channel->is_open())
                for (const auto& delivery : acked_) source->on_settled(*delivery);
            else
                engine().topology().forget_checked_exchanges();
            finish(result ? result : explain(result.error()));
        };
        Source::commit(source, on_reply);
    }

    /// A missing exchange would close the deliveries' channel, which counts against the delivery
    /// limit of all that it has prefetched. So this asks on another channel, and then calls send().
    bool knows_exchanges() {
        const auto unknown = std::ranges::find_if(commit_.messages, [this](const Outgoing& one) {
            return !one.exchange.empty() && !engine().topology().is_checked(one.exchange);
        });
        if (unknown == commit_.messages.end()) return true;
        Result<ChannelPtr> channel = engine().borrow_channel();
        if (!channel) return true;
        const Bytes name = unknown->exchange;
        const amqp::ExchangeDeclare check{.exchange = name, .passive = true};
        call(**channel, check, [this, name, channel = *channel](const auto& reply) {
            engine().give_back(channel);
            if (!reply && reply.error().code == ErrorCode::not_found) return fail(reply.error());
            if (engine().is_ready()) engine().topology().note_checked(name);
            advance();
        });
        return false;
    }

    /// Keeps a commit that may have taken effect from looking like one that was refused.
    Error explain(const Error& error) const {
        if (error.message.find("partial tx completion") != std::string::npos) {
            return {
                "a queue has not accepted a message; the rest of the transaction may be committed",
                ErrorCode::nacked};
        }
        // Another call's error may have ended the connection.
        return engine().is_ready() ? error : Error{error.message, ErrorCode::disconnected};
    }

    Result<std::shared_ptr<Source>> find_source() {
        if (!commit_.deliveries.empty()) {
            const std::shared_ptr<Source>& source = commit_.deliveries.front()->source;
            if (source->channel->is_open()) return source;
            return Error{
                "nothing is committed, since the deliveries' channel is lost",
                ErrorCode::disconnected};
        }
        Result<ChannelPtr> channel = engine().open_channel();
        if (!channel) return channel.error();
        (*channel)->call(amqp::TxSelect{});
        return std::make_shared<Source>(*channel, true);
    }

    Commit commit_;
    Engine::AckWaits earlier_acks_;
    std::vector<std::shared_ptr<Received>> acked_;
    bool is_sent_ = false;
};

/// Holds a delivery that has no running consumer.
class Retry final : public Job {
public:
    Retry(Engine& engine, std::shared_ptr<Received> delivery, Milliseconds delay)
        : engine_(engine), delivery_(std::move(delivery)), due_at_(engine.now() + delay) {}

    void advance() override {
        if (engine_.now() < due_at_) return engine_.wake_at(due_at_);
        const auto self = shared_from_this();
        engine_.remove(*this);
        delivery_->source->settle(*delivery_, Verdict::retry);
    }
    /// The end of the connection requeues the message.
    void fail(const Error&) override {}

private:
    Engine& engine_;
    const std::shared_ptr<Received> delivery_;
    const Milliseconds due_at_;
};

Abort start_job(Engine& engine, const std::shared_ptr<Job>& job) {
    engine.add(job);
    return [weak = std::weak_ptr(job)](const Error& error) {
        if (const auto alive = weak.lock()) alive->fail(error);
    };
}

}  // namespace

/// AMQP cannot ask for a queue's type. But every queue refuses a consumer with an offset and no
/// prefetch count, and only a stream complains about the count.
void ask_for_type(Engine& engine, const Bytes& queue, std::function<void(Result<bool>)> done) {
    Result<ChannelPtr> channel = engine.borrow_channel();
    if (!channel) return done(channel.error());
    amqp::BasicConsume probe;
    probe.queue = queue;
    probe.consumer_tag = "leveret-type-probe";
    probe.arguments.add_string("x-stream-offset", "next");
    (*channel)->call(
        probe, [&engine, queue, channel = *channel, done = std::move(done)](const auto& reply) {
            channel->close();
            if (!reply && reply.error().code != ErrorCode::invalid) return done(reply.error());
            const bool is_stream =
                !reply && reply.error().message.find("prefetch count is not") != std::string::npos;
            // A stream is asked about again, so that a queue may replace it.
            if (!is_stream) engine.topology().set_stream(queue, false);
            done(is_stream);
        });
}

void start_retry(
    Engine& engine, std::shared_ptr<Received> delivery, std::optional<Milliseconds> delay) {
    const std::shared_ptr<Source> source = delivery->source;
    if (const Milliseconds held = source->broker_delay(*delivery, delay); held.count() > 0)
        return source->settle(*delivery, Verdict::postpone, held);
    if (source->retry_later(delivery, delay)) return;
    engine.add(
        std::make_shared<Retry>(engine, std::move(delivery), delay.value_or(Milliseconds(0))));
}

Abort start_call(Engine& engine, amqp::Method method, Finished<amqp::Method> done) {
    return start_job(
        engine, std::make_shared<CallRequest>(engine, std::move(method), std::move(done)));
}

Abort start_get(
    Engine& engine, GetSources& sources, Bytes queue, Milliseconds wait,
    Finished<std::shared_ptr<Received>> done) {
    return start_job(
        engine,
        std::make_shared<GetRequest>(engine, sources, std::move(queue), wait, std::move(done)));
}

Abort start_commit(Engine& engine, Commit commit, Done done) {
    return start_job(
        engine, std::make_shared<CommitRequest>(engine, std::move(commit), std::move(done)));
}

}  // namespace lvt::api
