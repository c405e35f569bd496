#include "broker/transfer/links/bridge.h"

#include "broker/net/io/event_loop.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/log_text.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr Milliseconds kRetryDelayMin{20};
constexpr Milliseconds kRetryDelayMax{5000};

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

Bridge::Bridge(LinkContext& context, BridgeOptions options)
    : context_(context),
      options_(std::move(options)),
      transfer_(
          context.endpoints, options_.transfer, context.progress,
          {[this](const EndpointError& error) { fail_source(error.text); },
           [this](const EndpointError& error) { on_rejected(error); },
           std::bind_front(&Bridge::on_refused, this),
           std::bind_front(&Bridge::on_moved, this)}),
      retry_timer_(std::make_unique<LoopTimer>(context.endpoints.loop, [this] { retry(); })) {
    for (End* const end : {&source_, &destination_})
        end->timer = std::make_unique<LoopTimer>(context.endpoints.loop, [this, end] {
            end->waiting = false;
            connect(*end);
        });
    transfer_.pause(options_.paused);
    connect(destination_);
}

Bridge::~Bridge() = default;

const LinkUri& Bridge::uri_of(const End& end) const {
    const auto& uris = &end == &source_ ? options_.source_uris : options_.destination_uris;
    return uris[end.failures % uris.size()];
}

void Bridge::connect(End& end) {
    if (end.endpoint || end.waiting || finished_) return;
    if (&end == &source_ && !destination_.ready) return;
    AmqpEndpoint::Events events;
    events.on_open = [this, &end] {
        end.open = true;
        &end == &source_ ? prepare_source() : prepare_destination();
    };
    events.on_failed = [this, &end](const EndpointError& error) { fail(end, error.text, false); };
    end.endpoint = std::make_unique<AmqpEndpoint>(
        context_.endpoints, uri_of(end), options_.name, std::move(events));
}

void Bridge::prepare_source() {
    const auto ready = [this, failures = source_.failures](Subscription subscription) {
        if (source_.failures != failures || finished_) return;
        transfer_.attach_source(*source_.endpoint, std::move(subscription));
        on_moved(0);
    };
    options_.prepare_source(*source_.endpoint, uri_of(source_), ready);
}

void Bridge::prepare_destination() {
    const auto ready = [this, failures = destination_.failures] {
        if (destination_.failures != failures) return;
        if (std::exchange(destination_.ready, true)) return transfer_.resume();
        destination_.error.clear();
        transfer_.attach_destination(*destination_.endpoint);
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
    end.endpoint.reset();
    end.open = end.ready = false;
    end.waiting = true;
    ++end.failures;
    if (at_once || options_.reconnect_delay.count() > 0) {
        const Milliseconds delay = at_once ? Milliseconds(0) : options_.reconnect_delay;
        arm_in(*end.timer, context_.endpoints.clock, delay);
        // A message that is left to probe the destination may have to be published again.
        if (is_source && destination_.ready)
            arm_in(*retry_timer_, context_.endpoints.clock, kRetryDelayMax);
    } else if (!is_source) {
        // The link has ended, so other consumers may have its messages.
        fail(source_, error, false);
    }
}

/// The destination has closed the channel. After a reconnect only one message is in flight, so
/// from the second time on the first held message is the one at fault.
void Bridge::on_rejected(const EndpointError& error) {
    std::string text = error.text;
    if (const CarriedMessage* const message = transfer_.first_held())
        text = fmt::format("{} is rejected: {}", describe_carried(*message), text);
    if (error.text.find("user_id") != std::string::npos)
        text += "; give the destination's user the tag impersonator";
    fail_destination(text);
    refusal_ = destination_.error;
}

void Bridge::on_refused(Transfer::Refusal refusal, const CarriedMessage& message) {
    unroutable_ = refusal == Transfer::Refusal::unroutable;
    refusal_ = fmt::format(
        "destination {}: {} {}",
        uri_of(destination_).shown,
        describe_carried(message),
        unroutable_ ? "is unroutable: its queue or binding is missing"
                    : "is nacked: its queue is full or unavailable");
    retry_delay_ = std::clamp(2 * retry_delay_, kRetryDelayMin, kRetryDelayMax);
    arm_in(*retry_timer_, context_.endpoints.clock, retry_delay_);
}

void Bridge::retry() {
    if (!destination_.ready) return;
    std::exchange(unroutable_, false) ? prepare_destination() : transfer_.resume();
}

void Bridge::on_moved(std::uint64_t count) {
    context_.status.forwarded += count;
    if (count > 0) {
        refusal_.clear();
        retry_delay_ = {};
    }
    if (transfer_.progress().remaining != 0u || std::exchange(finished_, true)) return;
    transfer_.detach_source();
    if (!source_.open) return context_.finish();
    // The source has processed all acknowledgements when it confirms the close.
    source_.endpoint->close([this](const EndpointError*) { context_.finish(); });
}

void Bridge::refresh() {
    LinkStatus& status = context_.status;
    context_.progress = transfer_.progress();
    status.pending = transfer_.held();
    status.remaining = transfer_.progress().remaining;
    if (transfer_.is_ready()) source_.error.clear();
    if (transfer_.held() == 0) refusal_.clear();
    std::string blocked = refusal_;
    if (destination_.open && !destination_.endpoint->blocked_reason().empty())
        blocked = fmt::format(
            "destination {} blocks publishers: {}",
            uri_of(destination_).shown,
            destination_.endpoint->blocked_reason());
    const std::string& failure = destination_.error.empty() ? source_.error : destination_.error;
    const bool is_blocked = !blocked.empty() && destination_.error.empty();
    status.error = log_text(is_blocked ? blocked : failure, kLogLineMax);
    status.state = is_blocked                          ? LinkState::blocked
                   : !failure.empty()                  ? LinkState::failed
                   : transfer_.is_ready() || finished_ ? LinkState::running
                                                       : LinkState::starting;
}

}  // namespace lvt::broker
