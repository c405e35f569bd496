// CoreClient is one session's side of its conversation with the core, whatever the protocol is. It
// logs in, opens and closes channels, follows the core's flow control, and ends the session.
//
// It does no I/O. Commands go into a batch, and its owner shows it each effect first.
#pragma once

#include "broker/core/api/effect.h"
#include "broker/core/message/publish_check.h"
#include "broker/session/pending_deliveries.h"
#include "broker/session/tag_map.h"

#include <map>
#include <vector>

namespace lvt::broker {

class CoreClient {
public:
    /// `commands` must outlive the client. Other sessions may append to it too.
    CoreClient(SessionId id, CommandBatch& commands) : id_(id), commands_(&commands) {}

    SessionId id() const { return id_; }

    // The session.

    /// The answer is LoginDecided. It must be the first command.
    void log_in(LoginRequest request);
    /// The answer is VhostOpened or SessionFailed.
    void open_vhost(VhostRequest request);
    /// Requeues what `progress` does not list as sent, and drops the pending deliveries. The answer
    /// is SessionClosed. It does nothing unless is_active().
    void close(std::vector<SlotProgress> progress);

    /// Returns true from log_in() until close().
    bool is_active() const { return phase_ > Phase::idle && phase_ < Phase::closing; }
    /// Returns true from log_in() until SessionClosed. The session's slot is in use meanwhile.
    bool is_known() const { return phase_ > Phase::idle && phase_ < Phase::closed; }
    /// Returns true from VhostOpened until close().
    bool is_open() const { return phase_ == Phase::open; }
    /// Returns the name that the client gave, or after the login the one that its backend chose.
    const Bytes& user() const { return user_; }
    Sender sender(const Compatibility& compatibility) const {
        return {compatibility, user_, is_impersonator_};
    }

    // Channels.

    /// Returns false, and does nothing, if the channel is open. The core answers with
    /// channel.open-ok only if `wants_answer` is set and limits_channels(). OpenChannel explains
    /// the other flags.
    bool open_channel(
        ChannelId channel, bool wants_answer = false, bool is_exempt = false,
        bool renews_queue = false);
    /// Drops the channel's pending deliveries. The answer is ChannelClosed.
    void close_channel(ChannelId channel, std::vector<SlotProgress> progress = {});
    /// A channel that the core has failed is not open.
    bool is_open(ChannelId channel) const {
        return channel.value() < open_channels_.size() && open_channels_[channel.value()];
    }
    /// Until a close is answered, the effects of its number belong to the channel that was closed.
    std::uint32_t unanswered_closes(ChannelId channel) const {
        const auto found = unanswered_closes_.find(channel);
        return found == unanswered_closes_.end() ? 0 : found->second;
    }
    bool limits_channels() const { return limits_channels_; }

    // These commands require an open channel.

    void perform(ChannelId channel, amqp::Method method);
    /// `seqno` is 0 if no confirm is wanted.
    void publish(
        ChannelId channel, std::uint64_t seqno, MessagePtr message, bool mandatory = false) {
        commands_->emplace_back(Publish{id_, channel, mandatory, seqno, std::move(message)});
    }
    void consume(ChannelId channel, ConsumerSlot slot, amqp::BasicConsume method);
    /// Consecutive deliveries with the same outcome share one command. See Settle for `failed`.
    void settle(
        ChannelId channel, const DeliveryRun& run, Outcome outcome,
        ReturnedBy by = ReturnedBy::client);
    /// Rejects the deliveries, and has their queue hold them for the delay.
    void postpone(ChannelId channel, const DeliveryRun& run, std::uint64_t delay_ms) {
        Settle command{
            id_, channel, run.slot, Outcome::requeue, run.first, run.count, ReturnedBy::rejection};
        command.delay_ms = delay_ms;
        submit(command);
    }
    /// Sends any other command.
    void submit(LaneCommand command) { commands_->push_back(std::move(command)); }

    // Effects and flow control.

    /// One of these must be called for each effect, before the protocol handles or drops it.
    void observe(const LaneEffect& effect);
    void observe(const Deliver& delivery) { received_bytes_ += delivery.message->charge(); }
    /// The session keeps deliveries here while it cannot send them, which holds back further ones.
    PendingDeliveries& pending() { return pending_; }
    const PendingDeliveries& pending() const { return pending_; }
    /// Lets the core replace the deliveries that are not pending any more.
    void end_of_turn() {
        if (received_bytes_ - pending_.bytes() >= kDeliveryWindowBytes / 4) report_taken();
    }
    /// The session must take no input from its client while this is true.
    bool is_throttled() const { return is_throttled_; }
    /// Returns an empty string unless a memory or disk alarm blocks the session's publishes.
    ByteView blocked_reason() const { return blocked_reason_; }

private:
    enum class Phase : std::uint8_t { idle, logging_in, opening, open, closing, closed };

    void on_login(const LoginDecided& decided);
    void report_taken();

    SessionId id_;
    CommandBatch* commands_;
    Phase phase_ = Phase::idle;
    bool is_impersonator_ = false;
    bool is_throttled_ = false;
    bool limits_channels_ = false;
    Bytes user_;
    ByteView blocked_reason_;
    /// The index is the channel's number.
    std::vector<bool> open_channels_;
    std::map<ChannelId, std::uint32_t> unanswered_closes_;
    PendingDeliveries pending_;
    /// The core still counts this many bytes of deliveries against kDeliveryWindowBytes.
    std::uint64_t received_bytes_ = 0;
};

inline void CoreClient::settle(
    ChannelId channel, const DeliveryRun& run, Outcome outcome, ReturnedBy by) {
    Settle* const last = commands_->empty() ? nullptr : std::get_if<Settle>(&commands_->back());
    if (last && last->session == id_ && last->channel == channel && last->slot == run.slot &&
        last->outcome == outcome && last->by == by && last->first + last->count == run.first &&
        last->delay_ms == 0)
        last->count += run.count;
    else
        commands_->emplace_back(Settle{id_, channel, run.slot, outcome, run.first, run.count, by});
}

}  // namespace lvt::broker
