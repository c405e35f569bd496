#include "broker/links/runtime/bridge.h"

#include "broker/auth/access.h"
#include "broker/core/core.h"
#include "broker/core/topology/topology.h"
#include "broker/net/io/event_loop.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/log_text.h"

#include <fmt/format.h>

#include <algorithm>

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

constexpr Milliseconds kRetryDelayMin{20};
constexpr Milliseconds kRetryDelayMax{5000};
/// A binding or an exchange may be missing for this long before a message is parked.
constexpr Milliseconds kParkAfter{3000};
constexpr Milliseconds kParkableRetryDelayMax{1000};
constexpr Milliseconds kParkingPeriod{60'000};
/// Messages that were given back stay in their queue for this long before their sizes are compared.
constexpr Milliseconds kLookAgainAfter{10'000};

std::string describe_carried(const CarriedMessage& message) {
    const auto id = amqp::Properties(message.properties).message_id();
    return fmt::format(
        "the message {}with exchange '{}' and routing key '{}'",
        id ? fmt::format("'{}' ", *id) : "",
        message.exchange,
        message.routing_key);
}

void arm_in(LoopTimer& timer, const Clock& clock, Milliseconds delay) {
    const Milliseconds now = clock.now().monotonic;
    timer.arm_at_latest(now + delay, now);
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

Bridge::Bridge(LinkContext& context, BridgeOptions options)
    : context_(context),
      options_(std::move(options)),
      transfer_(
          context.endpoints, options_.transfer, context.progress.transfer,
          {[this](const EndpointError& error) { fail_source(error.text); },
           [this](const EndpointError& error) { on_rejected(error); },
           std::bind_front(&Bridge::on_refused, this),
           std::bind_front(&Bridge::on_moved, this)}),
      intake_(context.endpoints, transfer_, options_.name),
      retry_timer_(std::make_unique<LoopTimer>(context.endpoints.loop, [this] { retry(); })) {
    for (End* const end : {&source_, &destination_})
        end->timer = std::make_unique<LoopTimer>(context.endpoints.loop, [this, end] {
            end->waiting = false;
            connect(*end);
        });
    context.endpoints.delay_skippers[this] = std::bind_front(&Bridge::skip_delays, this);
    transfer_.consumer().pause(options_.paused);
    intake_.close();
    connect(destination_);
    connect(source_);
}

Bridge::~Bridge() { context_.endpoints.delay_skippers.erase(this); }

void Bridge::skip_delays(Milliseconds duration) {
    for (End* const end : {&source_, &destination_}) {
        if (!end->waiting) continue;
        end->reconnect_at -= duration;
        end->timer->arm_at_latest(end->reconnect_at, context_.endpoints.clock.now().monotonic);
    }
}

const LinkUri& Bridge::uri_of(const End& end) const {
    const auto& uris = &end == &source_ ? options_.source_uris : options_.destination_uris;
    return uris[end.failures % uris.size()];
}

void Bridge::connect(End& end) {
    if (end.endpoint || end.waiting || finished_ || is_stopping_) return;
    if (&end == &source_ && !destination_.ready && !connects_early_) return;
    AmqpEndpoint::Events events;
    events.on_open = [this, &end] {
        end.open = true;
        if (&end == &source_) connects_early_ = options_.connects_early;
        &end == &source_ ? prepare_source() : prepare_destination();
    };
    events.on_failed = [this, &end](const EndpointError& error) {
        // A broker closes the whole connection for properties that exceed its frame size.
        const bool is_frame_error = error.code == static_cast<int>(amqp::ReplyCode::frame_error);
        if (&end == &source_ || !is_frame_error || transfer_.sender().in_flight() == 0)
            return fail(end, error.text, false);
        transfer_.detach_destination();
        on_rejected(error);
    };
    end.endpoint = std::make_unique<AmqpEndpoint>(
        context_.endpoints, uri_of(end), options_.name, std::move(events));
}

void Bridge::prepare_source() {
    const auto ready = [this, failures = source_.failures](Subscription subscription) {
        if (source_.failures != failures || finished_ || is_stopping_) return;
        intake_.use_source(*source_.endpoint, uri_of(source_), subscription);
        gate_.attach(*source_.endpoint, uri_of(source_), subscription.queue);
        transfer_.attach_source(*source_.endpoint, std::move(subscription));
        on_moved(0);
    };
    options_.prepare_source(*source_.endpoint, uri_of(source_), ready);
}

void Bridge::prepare_destination() {
    const auto ready = [this, failures = destination_.failures] {
        if (destination_.failures != failures) return;
        if (std::exchange(destination_.ready, true)) return transfer_.sender().resume();
        destination_.error.clear();
        transfer_.attach_destination(*destination_.endpoint);
        open_intake();
        connect(source_);
    };
    if (!options_.prepare_destination) return ready();
    options_.prepare_destination(*destination_.endpoint, uri_of(destination_), ready);
}

void Bridge::fail_source(const std::string& error, bool at_once) { fail(source_, error, at_once); }

void Bridge::fail_destination(const std::string& error) { fail(destination_, error, false); }

void Bridge::fail(End& end, const std::string& error, bool at_once) {
    if (!end.endpoint) return;
    if (finished_ && &end == &source_) return context_.finish();
    const bool is_source = &end == &source_;
    end.error =
        fmt::format("{} {}: {}", is_source ? "source" : "destination", uri_of(end).shown, error);
    is_source ? transfer_.detach_source() : transfer_.detach_destination();
    is_source ? intake_.forget_source() : intake_.close();
    if (is_source && options_.on_source_lost) options_.on_source_lost();
    if (is_source) gate_.detach();
    is_source ? transfer_.position().expect_stream() : size_check_.reset();
    if (const std::uint64_t size = transfer_.memory().take_too_large(); size > 0 && is_source) {
        gate_.on_too_large(size);
        // The gate counts the queue before an operator can remove the message.
        at_once = true;
    }
    end.endpoint.reset();
    end.open = end.ready = false;
    end.waiting = true;
    ++end.failures;
    if (at_once || options_.reconnect_delay.count() > 0) {
        const Milliseconds delay = at_once ? Milliseconds(0) : options_.reconnect_delay;
        end.reconnect_at = context_.endpoints.clock.now().monotonic + delay;
        arm_in(*end.timer, context_.endpoints.clock, delay);
        // A message that is left to probe the destination may have to be published again.
        if (is_source && destination_.ready)
            arm_in(*retry_timer_, context_.endpoints.clock, kRetryDelayMax);
    } else if (!is_source) {
        // The link has ended, so other consumers may have its messages.
        fail(source_, error, false);
    }
}

bool Bridge::is_about_message(const EndpointError& error) const {
    switch (static_cast<amqp::ReplyCode>(error.code)) {
        case amqp::ReplyCode::precondition_failed:
        case amqp::ReplyCode::frame_error:
            return true;
        case amqp::ReplyCode::access_refused:
            if (error.text.find(kBackendFailed) != std::string::npos) return false;
            return options_.keeps_exchanges ||
                   error.text.find("access to topic") != std::string::npos;
        case amqp::ReplyCode::not_found:
            return options_.keeps_exchanges;
        default:
            return false;
    }
}

/// The destination has closed the channel. A new channel starts with one message in flight, so the
/// first held message is the one at fault after a few attempts.
void Bridge::on_rejected(const EndpointError& error) {
    const CarriedMessage* const message = transfer_.held().first();
    std::string text = error.text;
    if (message) text = fmt::format("{} is rejected: {}", describe_carried(*message), text);
    if (error.text.find("user_id") != std::string::npos)
        text += "; give the destination's user the tag impersonator";
    bool at_once = false;
    if (message && options_.park && is_about_message(error)) {
        const bool parks =
            transfer_.sender().was_first_alone() && should_park(TransferRefusal::rejected);
        if (parks) park(*message, text);
        at_once = parks || !transfer_.sender().was_first_alone();
    }
    if (at_once && !error.of_connection)
        return transfer_.attach_destination(*destination_.endpoint);
    fail(destination_, text + parking_error_, at_once);
    refusal_ = destination_.error;
}

void Bridge::on_refused(TransferRefusal refusal, const CarriedMessage& message) {
    unroutable_ = refusal == TransferRefusal::unroutable;
    const bool too_large = !unroutable_ && is_too_large(message);
    const std::string text = fmt::format(
        "{} {}",
        describe_carried(message),
        unroutable_ ? "is unroutable: its queue or binding is missing"
        : too_large ? "is nacked: it is larger than its queue's max-length-bytes"
                    : "is nacked: its queue is full or unavailable");
    const bool is_parkable = options_.park && (unroutable_ ? options_.parks_unroutable : too_large);
    if (is_parkable && should_park(refusal)) return park(message, text);
    if (!unroutable_) size_check_.ask(*destination_.endpoint, uri_of(destination_));
    intake_.close();
    if (!unroutable_ && !too_large && options_.park) look_behind_first();
    refusal_ =
        fmt::format("destination {}: {}{}", uri_of(destination_).shown, text, parking_error_);
    retry_delay_ = std::clamp(
        2 * retry_delay_, kRetryDelayMin, is_parkable ? kParkableRetryDelayMax : kRetryDelayMax);
    arm_in(*retry_timer_, context_.endpoints.clock, retry_delay_);
}

/// A queue with a max-length of 0 refuses while it is empty too. So a message counts as too large
/// for another broker's queue only if it stands out, or has been parked before.
bool Bridge::is_too_large(const CarriedMessage& message) const {
    return size_check_.exceeds_limit(message) ||
           (size_check_.refuses_while_empty() &&
            (options_.parks_at_once || transfer_.held().has_much_smaller_than_first()));
}

/// Takes up to one more prefetch of messages to compare sizes. Intake::check() ends that.
void Bridge::look_behind_first() {
    const std::size_t prefetch = options_.transfer.prefetch;
    if (size_check_.refuses_while_empty() && intake_.has_backlog() &&
        transfer_.held().size() <= (prefetch > 0 ? prefetch : TransferOptions{}.prefetch)) {
        if (context_.endpoints.clock.now().monotonic >= gave_back_at_ + kLookAgainAfter)
            transfer_.take_back();
        intake_.open();
        gate_.update();
    }
}

/// A message stays at its source, and so keeps its place, unless others wait for it.
bool Bridge::should_park(TransferRefusal refusal) {
    const Milliseconds now = context_.endpoints.clock.now().monotonic;
    if (!refused_since_) refused_since_ = now;
    if (parking_) return false;
    if (now < parks_until_ || (options_.parks_at_once && parking_error_.empty())) return true;
    return now - *refused_since_ >= kParkAfter &&
           (options_.parks_at_once || intake_.has_backlog() ||
            transfer_.held().has_other_than_first(refusal));
}

void Bridge::park(const CarriedMessage& message, const std::string& reason) {
    transfer_.sender().set_first_aside();
    parking_ = std::make_shared<bool>();
    const auto done = [this, alive = std::weak_ptr(parking_)](const std::string& error) {
        if (alive.expired()) return;
        parking_.reset();
        const Milliseconds now = context_.endpoints.clock.now().monotonic;
        parks_until_ = error.empty() ? now + kParkingPeriod : now;
        parking_error_ = error.empty() ? "" : "; " + error;
        refused_since_ = now;
        if (!error.empty()) arm_in(*retry_timer_, context_.endpoints.clock, kRetryDelayMin);
        transfer_.end_aside(error.empty());
    };
    options_.park(message, reason, done);
}

/// The source connects again at once, because the link must keep its queue from expiring.
void Bridge::give_back() {
    transfer_.give_back();
    gave_back_at_ = context_.endpoints.clock.now().monotonic;
    source_.endpoint->call(kTransferChannel, amqp::ChannelClose{200, {}, 0, 0}, nullptr);
    connects_early_ = true;
    fail_source({}, true);
    // This was no failure, so the same URI is used.
    source_.error.clear();
    --source_.failures;
}

void Bridge::open_intake() {
    if (!intake_.is_closed() || !destination_.ready || !transfer_.consumer().is_drained() ||
        finished_ || is_stopping_ || !destination_.endpoint->blocked_reason().empty())
        return;
    // Without a consumer, the link would not have noticed that its stream was replaced.
    const bool prepares = transfer_.consumer().is_ready() && transfer_.consumer().is_held_back() &&
                          transfer_.position().progress().offset.has_value();
    if (prepares) {
        transfer_.detach_source();
        gate_.detach();
    }
    intake_.open();
    if (prepares) prepare_source();
}

void Bridge::retry() {
    if (!destination_.ready) return;
    std::exchange(unroutable_, false) ? prepare_destination() : transfer_.sender().resume();
}

void Bridge::on_moved(std::uint64_t count) {
    context_.status.forwarded += count;
    if (count > 0) {
        refusal_.clear();
        retry_delay_ = {};
        refused_since_.reset();
        size_check_.reset();
        parking_error_.clear();
        gate_.update();
    }
    if (transfer_.position().progress().remaining != 0u) return open_intake();
    if (std::exchange(finished_, true)) return;
    transfer_.detach_source();
    intake_.forget_source();
    gate_.detach();
    if (!source_.open) return context_.finish();
    // The source has processed all acknowledgements when it confirms the close.
    source_.endpoint->close([this](const EndpointError*) { context_.finish(); });
}

bool Bridge::wind_down() {
    is_stopping_ = true;
    transfer_.sender().stop();
    context_.progress.transfer = transfer_.position().progress();
    // An alarm has no foreseeable end.
    const bool is_blocked = destination_.open && !destination_.endpoint->blocked_reason().empty();
    return is_blocked || (transfer_.sender().in_flight() == 0 && !parking_);
}

void Bridge::close_source(const std::function<void()>& done) {
    if (!source_.open || finished_) return done();
    transfer_.detach_source();
    intake_.forget_source();
    gate_.detach();
    source_.endpoint->close([done](const EndpointError*) { done(); });
}

void Bridge::refresh() {
    transfer_.check_memory();
    LinkStatus& status = context_.status;
    if (destination_.open && !destination_.endpoint->blocked_reason().empty()) intake_.close();
    intake_.check(status.forwarded);
    // A delivery beyond the last offset ends the transfer, although no message has moved.
    transfer_.consumer().is_ready() ? on_moved(0) : open_intake();
    gate_.update();
    const bool meets_alarm =
        destination_.open && uri_of(destination_).local &&
        destination_.endpoint->blocked_reason().find("memory") != ByteView::npos;
    // A message is parked for its size only while a smaller one is held.
    if (gate_.must_give_back(meets_alarm) &&
        !(size_check_.refuses_while_empty() && transfer_.held().has_much_smaller_than_first()))
        give_back();
    context_.progress.transfer = transfer_.position().progress();
    status.pending = transfer_.held().size();
    status.remaining = transfer_.position().progress().remaining;
    if (transfer_.consumer().is_ready()) {
        source_.ready = true;
        source_.error.clear();
    }
    if (transfer_.held().empty()) refusal_.clear();
    std::string blocked = refusal_.empty() ? gate_.obstacle() : refusal_;
    if (const std::uint64_t size = transfer_.memory().take_too_large())
        blocked = too_large_text(size, context_.endpoints.body_bytes_max) + "; it is discarded";
    if (destination_.open && !destination_.endpoint->blocked_reason().empty())
        blocked = fmt::format(
            "destination {} blocks publishers: {}",
            uri_of(destination_).shown,
            destination_.endpoint->blocked_reason());
    const std::string& failure = destination_.error.empty() ? source_.error : destination_.error;
    const bool is_blocked = !blocked.empty() && destination_.error.empty();
    status.error = log_text(is_blocked ? blocked : failure, kLogLineMax);
    const bool runs = (source_.ready && destination_.ready) || finished_;
    status.state = is_blocked         ? LinkState::blocked
                   : !failure.empty() ? LinkState::failed
                   : runs             ? LinkState::running
                                      : LinkState::starting;
}

}  // namespace lvt::broker
