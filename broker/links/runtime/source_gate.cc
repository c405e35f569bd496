#include "broker/links/runtime/source_gate.h"

#include "broker/core/core.h"
#include "broker/core/topology/topology.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace lvt::broker {

namespace {

/// A queue has one message on its way to the link, and the next one at its head.
constexpr std::uint64_t kLoadedMessages = 2;
/// A link counts as idle if nothing has arrived for this long.
constexpr Milliseconds kGateIdleTime{300};
constexpr Milliseconds kProbeTimeout{1000};
constexpr Milliseconds kTurnLength{2000};
constexpr Milliseconds kCountInterval{1000};
/// A shorter wait for a turn is normal, and is not reported.
constexpr Milliseconds kLongWait{10'000};
/// A backlog counts as small if its messages have at most this size on average.
constexpr std::uint64_t kSmallMessageBytes = 16 * 1024;

struct GatedQueue {
    bool may_cancel = false;
    bool needs_no_turn = false;
    bool is_elsewhere = false;
    bool may_disturb = false;
    bool is_empty = false;
};

GatedQueue gated_queue(const Topology& topology, ByteView vhost_name, ByteView name) {
    const VirtualHost* const vhost = topology.find_vhost(vhost_name);
    const QueueEntry* const entry = vhost ? vhost->find_queue(name) : nullptr;
    // A link without a consumer would not notice that its stream is replaced.
    if (!entry || entry->settings.type == QueueType::stream) return {false, true};
    const Queue* const queue = entry->here.get();
    const QueueSettings& settings = entry->settings;
    return {
        !entry->auto_delete,
        queue && queue->order.ready_body_bytes() <= queue->order.ready() * kSmallMessageBytes,
        queue == nullptr,
        settings.message_ttl_ms || settings.max_priority > 0 ||
            (settings.has_length_limit() && settings.overflow == Overflow::drop_head),
        queue && queue->order.ready() == 0};
}

}  // namespace

SourceGate::~SourceGate() { detach(); }

void SourceGate::attach(AmqpEndpoint& source, const LinkUri& uri, const Bytes& queue) {
    source_ = &source;
    vhost_ = uri.url.virtual_host;
    queue_ = queue;
    attachment_ = std::make_shared<bool>();
    is_local_ = uri.local;
    is_direct_ = uri.is_direct();
    highest_count_ = 0;
    may_cancel_ = has_shrunk_ = asking_ = false;
    enter(too_large_ > 0 ? State::too_large : is_local_ ? State::counting : State::open);
    if (state_ == State::too_large) count();
    if (is_local_) inspect();
}

void SourceGate::inspect() {
    const auto use = [this, alive = std::weak_ptr(attachment_)](GatedQueue queue) {
        if (alive.expired()) return;
        may_cancel_ = queue.may_cancel;
        is_elsewhere_ = queue.is_elsewhere;
        may_disturb_ = queue.may_disturb;
        if (state_ != State::counting) return;
        if (queue.is_empty) transfer_.forget_passed_probes();
        // Small messages need no turn, so stalled links with large ones cannot hold them up.
        queue.needs_no_turn ? enter(State::open) : count();
    };
    context_.ask_core([use, vhost = vhost_, name = queue_](const Core& core) {
        return [use, queue = gated_queue(core.topology(), vhost, name)] { use(queue); };
    });
}

void SourceGate::detach() {
    source_ = nullptr;
    attachment_.reset();
    enter(State::open);
    charge(0, false);
}

void SourceGate::count() {
    asking_ = true;
    const auto on_reply = [this, alive = std::weak_ptr(attachment_)](const auto& reply) {
        if (alive.expired()) return;
        asking_ = false;
        // After an error, basic.consume fails too, and the link reports that.
        on_count(reply.has_value() ? std::get<amqp::QueueDeclareOk>(*reply).message_count : 0);
    };
    source_->call(kSetupChannel, amqp::QueueDeclare{.queue = queue_, .passive = true}, on_reply);
}

void SourceGate::on_count(std::uint64_t messages) {
    if (state_ == State::too_large) {
        since_ = now();
        highest_count_ = std::max(highest_count_, messages);
        // One low count may be another link's attempt at the same message.
        const bool is_low = messages < highest_count_ || messages == 0;
        const bool has_left = std::exchange(has_shrunk_, is_low) && is_low;
        if (!has_left && too_large_ > context_.endpoints.body_bytes_max) return;
        too_large_ = 0;
        // A stream may have been replaced meanwhile, which the link checks when it connects.
        return reconnect_();
    }
    if (state_ != State::counting) return;
    if (messages == 0) transfer_.forget_passed_probes();
    enter(messages > 0 ? State::waiting : State::open);
    admit_next();
}

void SourceGate::enter(State state) {
    SourceTurns& turns = context_.source_turns;
    if (state_ == State::waiting) std::erase(turns.waiting, this);
    if (state_ == State::probing) turns.probing = nullptr;
    state_ = state;
    since_ = now();
    forwarded_before_ = context_.status.forwarded;
    if (state == State::waiting) turns.waiting.push_back(this);
    if (state == State::probing) turns.probing = this;
    if (source_) transfer_.consumer().suspend(state != State::open && state != State::probing);
}

void SourceGate::update() {
    if (!source_) return;
    if (state_ == State::too_large && !asking_ && now() >= since_ + kCountInterval) count();
    if (!is_local_) return;
    weigh();
    if (transfer_.consumer().is_held_back() && may_cancel_ && state_ != State::too_large) {
        if (state_ != State::resting) enter(State::resting);
    } else if (state_ == State::resting) {
        enter(State::counting);
        inspect();
    }
    if (state_ == State::probing &&
        (loaded_bytes_ > 0 || !transfer_.held().empty() || transfer_.consumer().is_paused() ||
         context_.status.forwarded != forwarded_before_ || now() >= since_ + kProbeTimeout))
        enter(State::open);
    if (state_ == State::open && must_yield()) {
        // The link needs another turn only if its queue still has messages.
        enter(State::counting);
        count();
    }
    admit_next();
}

void SourceGate::weigh() {
    std::uint64_t bytes = kLoadedMessages * transfer_.memory().take_largest_body();
    if (bytes > 0) loaded_at_ = now();
    // A link without a consumer gets nothing more once the transfer is idle.
    const bool is_over = state_ == State::waiting || now() >= loaded_at_ + kGateIdleTime;
    if (bytes == 0 && !(is_over && transfer_.held().empty()))
        bytes = loaded_bytes_ + waiting_bytes_;
    charge(bytes, transfer_.held().is_waiting());
}

void SourceGate::charge(std::uint64_t bytes, bool waits) {
    SourceTurns& turns = context_.source_turns;
    const std::uint64_t waiting = waits ? bytes : 0;
    turns.waiting_bytes += waiting - std::exchange(waiting_bytes_, waiting);
    turns.loaded_bytes += bytes - waiting - std::exchange(loaded_bytes_, bytes - waiting);
}

bool SourceGate::must_give_back(bool meets_alarm) const {
    if (waiting_bytes_ == 0 || !is_direct_ || !may_cancel_ || !transfer_.can_give_back())
        return false;
    // A TTL, a length limit or a later priority spares a message only while the link has it.
    const bool is_last_resort = may_disturb_ || transfer_.held().has_expiring();
    const SourceTurns& turns = context_.source_turns;
    // Giving back less than a quarter of the links' share would hardly end an alarm.
    if (is_last_resort) return turns.waiting_bytes >= waiting_bytes_max() / (meets_alarm ? 4 : 1);
    // This node does not know what the links of other nodes take from the queue's leader.
    if (meets_alarm || is_elsewhere_) return true;
    const std::uint64_t all = turns.loaded_bytes + turns.waiting_bytes;
    return all > waiting_bytes_ && all >= context_.endpoints.body_bytes_max;
}

std::uint64_t SourceGate::waiting_bytes_max() const {
    const std::uint64_t limit = context_.endpoints.body_bytes_max;
    return std::max(limit, 2 * limit);  // The product overflows if there is no limit.
}

bool SourceGate::must_yield() const {
    const SourceTurns& turns = context_.source_turns;
    const std::uint64_t limit = context_.endpoints.body_bytes_max;
    if (loaded_bytes_ == 0 || !may_cancel_ || turns.loaded_bytes < limit) return false;
    // Links that were idle all have consumers when a burst arrives.
    return turns.loaded_bytes - loaded_bytes_ >= limit ||
           (!turns.waiting.empty() && now() >= since_ + kTurnLength);
}

void SourceGate::admit_next() {
    const SourceTurns& turns = context_.source_turns;
    if (turns.probing || turns.waiting.empty()) return;
    SourceGate& next = *turns.waiting.front();
    // Some waiting links cannot give their messages back.
    if (turns.waiting_bytes - next.waiting_bytes_ >= waiting_bytes_max()) return;
    if (turns.loaded_bytes - next.loaded_bytes_ < context_.endpoints.body_bytes_max)
        next.enter(State::probing);
}

std::string SourceGate::obstacle() const {
    if (!source_) return {};
    // Until the queue is counted, the status has the same reason as the source's error.
    if (too_large_ > 0 && highest_count_ > 0)
        return too_large_text(too_large_, context_.endpoints.body_bytes_max);
    const auto queued_since = state_ == State::waiting && loaded_bytes_ == 0
                                  ? std::optional(since_)
                                  : transfer_.memory().waits_since();
    if (!queued_since || now() < *queued_since + kLongWait) return {};
    const std::string& error = context_.endpoints.spill_place.error;
    return "the link waits for memory that other links hold" + (error.empty() ? "" : "; " + error);
}

}  // namespace lvt::broker
