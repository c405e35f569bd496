#include "broker/session/amqp_caller.h"

#include <map>
#include <utility>

namespace lvt::broker {

/// Carries out one job on a session of its own.
class AmqpCaller::Run final : public ChannelUser {
public:
    Run(const Submit& submit, SessionId id, AmqpJob job, Done done)
        : job_(std::move(job)),
          done_(std::move(done)),
          session_(
              submit, {.vhost = job_.vhost, .principal = job_.principal, .owner = job_.owner}, id),
          channel_(session_.open(*this)) {
        if (job_.publish) job_.methods.insert(job_.methods.begin(), amqp::ConfirmSelect{});
        awaited_ = job_.methods.size() + (job_.publish || job_.refusal ? 1 : 0);
        for (amqp::Method& method : job_.methods) session_.perform(channel_, std::move(method));
        if (job_.publish) session_.publish(channel_, 1, std::move(job_.publish), true);
        if (job_.refusal) {
            session_.refuse_publish(channel_, job_.refusal->first, job_.refusal->second);
        }
        advance();
        session_.flush();
    }

    CoreSession& session() { return session_; }
    void report() { done_(std::move(outcome_)); }

private:
    void on_reply(amqp::Method& method) override {
        if (awaited_ == 0) return finish();  // The reply is basic.get-empty.
        outcome_.replies.push_back(std::make_unique<amqp::Method>(std::move(method)));
        --awaited_;
        advance();
    }
    void on_confirm(const Confirm& confirm) override {
        outcome_.refused = confirm.nack;
        --awaited_;
        advance();
    }
    void on_returned() override { outcome_.returned = true; }
    void on_got(GotMessage& got) override {
        const std::uint64_t bytes = got.message->body().size();
        got_bytes_ += bytes;
        outcome_.got.push_back(std::move(got));
        if (job_.on_got && !job_.on_got(bytes)) return finish();
        advance();
    }
    void on_failed(const amqp::AmqpError& error) override {
        outcome_.error = error;
        session_.end();
    }

    void add_progress(std::vector<SlotProgress>& progress) override {
        progress.push_back({.channel = channel_, .slot = 0, .encoded = outcome_.got.size()});
    }

    void advance() {
        if (awaited_ > 0) return;
        if (outcome_.got.size() >= job_.gets_max || got_bytes_ >= kGotBytesMax) return finish();
        amqp::BasicGet get;
        get.queue = job_.get_queue;
        get.no_ack = job_.acks_at_once;
        session_.perform(channel_, std::move(get));
    }

    void finish() {
        const std::size_t unacked = job_.acks_at_once ? 0 : outcome_.got.size();
        if (job_.get_end != GetEnd::requeue) {
            for (DeliveryIndex index = 0; index < unacked; ++index)
                session_.settle(channel_, 0, index, Outcome::discard);
        } else if (unacked > 0) {
            session_.recover(channel_);
        }
        session_.end();
    }

    AmqpJob job_;
    const Done done_;
    CoreSession session_;
    const ChannelId channel_;
    AmqpOutcome outcome_;
    /// This many replies and confirms have not arrived yet.
    std::size_t awaited_ = 0;
    std::uint64_t got_bytes_ = 0;
};

AmqpCaller::AmqpCaller(Submit submit) : submit_(std::move(submit)) {}
AmqpCaller::~AmqpCaller() = default;

void AmqpCaller::run(AmqpJob job, Done done) {
    std::uint32_t slot = 0;
    while (slot < runs_.size() && runs_[slot]) ++slot;
    if (slot == runs_.size()) runs_.emplace_back();
    runs_[slot] = std::make_unique<Run>(
        submit_, SessionId{slot, last_epoch_++}, std::move(job), std::move(done));
}

void AmqpCaller::on_effects(EffectBatch& batch) {
    std::map<std::uint32_t, EffectBatch> by_slot;
    for (LaneEffect& effect : batch) {
        const SessionId id = session_of(effect);
        if (id.slot < runs_.size() && runs_[id.slot] && runs_[id.slot]->session().id() == id)
            by_slot[id.slot].push_back(std::move(effect));
    }
    batch.clear();
    for (auto& [slot, effects] : by_slot) {
        runs_[slot]->session().on_effects(effects);
        if (runs_[slot]->session().has_ended()) std::exchange(runs_[slot], nullptr)->report();
    }
}

}  // namespace lvt::broker
