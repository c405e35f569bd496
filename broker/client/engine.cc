#include "broker/client/engine.h"

#include "protocol/amqp/properties.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::api {

namespace {

constexpr Milliseconds kBackoffMin{50};
constexpr Milliseconds kBackoffMax{2000};
constexpr Milliseconds kRestoreRetry{1000};
constexpr std::size_t kSpareChannelsMax = 4;
/// A failure is slow after the first time. The second is longer than an election.
constexpr Milliseconds kSlowFailure{2000};
constexpr Milliseconds kCutOffAfter{8000};

Error closed_error() { return {"the client is closed", ErrorCode::closed}; }

}  // namespace

Milliseconds backoff(std::size_t failures) {
    if (failures == 0) return Milliseconds(0);
    return std::min(kBackoffMax, kBackoffMin * (1 << std::min<std::size_t>(failures - 1, 10)));
}

Engine::Engine(Host& host, const leveret::ClientOptions& options, Events events)
    : host_(host),
      timeout_(options.timeout),
      reconnects_(options.reconnect),
      connects_in_background_(options.connect_in_background),
      events_(std::move(events)) {}

void Engine::connect(Done done) {
    if (ending_) return done(*ending_);
    timer_ = std::make_unique<broker::LoopTimer>(host_.loop(), [this] { on_timer(); });
    if (connects_in_background_) {
        dial();
        return done({});
    }
    connected_ = std::move(done);
    deadline_ = now() + timeout_;
    wake_at(deadline_);
    dial();
}

void Engine::dial() {
    phase_ = Phase::dialling;
    transport_ = host_.dial(address_, *this);
}

void Engine::on_open() {
    phase_ = Phase::restoring;
    opened_at_ = now();
    last_failure_.clear();
    unrestored_.clear();
    restore_topology();
}

void Engine::on_end(const std::optional<Error>& error) {
    const Error cause = error.value_or(closed_error());
    if (phase_ == Phase::closing) {
        const Done done = std::exchange(closed_, nullptr);
        end(closed_error());
        return done(error ? Result<void>(cause) : Result<void>());
    }
    const bool was_open = phase_ != Phase::dialling;
    failures_ = was_open && now() - opened_at_ > kBackoffMax ? 0 : failures_ + 1;
    if (connected_) {
        // A refused login says more than another host that is down.
        if (!refusal_ && cause.code != ErrorCode::disconnected) refusal_ = cause;
        if (failures_ >= host_.address_count()) return end(refusal_.value_or(cause));
    } else if (std::exchange(last_failure_, cause.message) != cause.message) {
        report({cause.message, was_open ? ErrorCode::disconnected : cause.code});
    }
    // The time of an outage does not count, since the program may wait to use a queue.
    if (is_ready()) topology_.forget_expired(now());
    if (is_ready()) events_.on_connection(Error{cause.message, ErrorCode::disconnected});
    drop_connection(cause);
    if (!connected_ && !reconnects_) return end({cause.message, ErrorCode::closed});
    address_ = (address_ + 1) % host_.address_count();
    dial_at_ = now() + backoff(failures_ / host_.address_count());
    wake_at(dial_at_);
}

void Engine::drop_connection(const Error& error) {
    if (!ending_) phase_ = Phase::waiting;
    is_restoring_ = false;
    restore_at_.reset();
    failing_since_.reset();
    leaving_.reset();
    spare_channels_.clear();
    for (const auto& [number, channel] : std::exchange(channels_, {})) channel->end(error, true);
    transport_.reset();
}

void Engine::end(const Error& error) {
    if (ending_) return;
    ending_ = error;
    phase_ = Phase::ended;
    timer_.reset();
    for (const auto& job : std::exchange(jobs_, {})) job->fail(error);
    drop_connection(error);
    events_.on_end(error);
    if (const Done done = std::exchange(connected_, nullptr)) done(error);
    if (const Done done = std::exchange(closed_, nullptr)) done(error);
}

void Engine::close(std::optional<Milliseconds> deadline, Done done) {
    if (ending_) return done(*ending_);
    closed_ = std::move(done);
    deadline_ = deadline.value_or(now() + timeout_);
    has_close_deadline_ = deadline.has_value();
    continue_close();
}

void Engine::add_ack_waits(ByteView properties, AckWaits& waits) {
    if (!amqp::Properties(properties).headers()) return;
    const Milliseconds until = now() + timeout_ / 2;
    for (const auto& [number, channel] : channels_)
        if (auto wait = channel->pending_acks.wait_of(properties, until))
            waits.push_back(std::move(*wait));
}

bool Engine::waits_for(const AckWaits& waits) {
    const auto lasts = [this](const auto& one) { return !one.ack.expired() && now() < one.until; };
    if (std::ranges::none_of(waits, lasts)) return false;
    wake_at(now() + Milliseconds(1));
    return true;
}

void Engine::on_idle() {
    if (closed_) wake_at(now());
}

void Engine::continue_close() {
    const bool is_late = now() >= deadline_;
    const auto is_busy = [](const auto& job) { return job->is_busy(); };
    const auto has_unsent = [](const auto& entry) { return entry.second->has_unsent(); };
    if (!is_late && (phase_ == Phase::closing || std::ranges::any_of(jobs_, is_busy) ||
                     std::ranges::any_of(channels_, has_unsent)))
        return wake_at(deadline_);
    if (!is_ready()) {
        const Error error = phase_ == Phase::closing
                                ? timeout_error()
                                : Error{"the client is not connected", ErrorCode::disconnected};
        const Done done = std::exchange(closed_, nullptr);
        end(closed_error());
        return done(error);
    }
    if (std::ranges::any_of(channels_, has_unsent)) {
        closed_ = [done = std::move(closed_)](const Result<void>&) {
            done(Error{"some acknowledgements were not sent in time", ErrorCode::timeout});
        };
    }
    phase_ = Phase::closing;
    for (const auto& job : std::exchange(jobs_, {})) job->fail(closed_error());
    for (const auto& [number, channel] : channels_) channel->end(std::nullopt, true);
    transport_->close();
    deadline_ =
        has_close_deadline_ ? std::max(deadline_, now() + kLastCloseTimeout) : now() + timeout_;
    wake_at(deadline_);
}

void Engine::add(const std::shared_ptr<Job>& job) {
    if (phase_ >= Phase::closing) return job->fail(ending_.value_or(closed_error()));
    jobs_.push_back(job);
    job->advance();
}

void Engine::remove(Job& job) {
    const auto found = std::ranges::find(jobs_, &job, &std::shared_ptr<Job>::get);
    if (found != jobs_.end()) jobs_.erase(found);
    on_idle();
}

void Engine::advance_jobs() {
    // A job may remove itself, but no other.
    std::vector jobs = jobs_;
    // The first job can use up the connection's room, so they take turns at being the first.
    if (!jobs.empty())
        std::rotate(jobs.begin(), jobs.begin() + turns_++ % std::ssize(jobs), jobs.end());
    for (const auto& job : jobs) job->advance();
}

void Engine::wake_at(Milliseconds time) {
    if (timer_) timer_->arm_at_latest(time, now());
}

void Engine::defer(std::function<void()> task) {
    if (!ending_) host_.loop().post(std::move(task));
}

void Engine::note_success() {
    failing_since_.reset();
    if (can_move_on()) succeeded_at_ = now();
}

void Engine::note_failure(Milliseconds begun_at, const Error& error) {
    if (!is_ready() || !can_move_on() || !transport_->blocked_reason().empty()) return;
    begun_at = std::max(begun_at, opened_at_);
    if (error.code != ErrorCode::timeout && now() - begun_at < kSlowFailure) return;
    if (!failing_since_) failing_since_ = std::max(begun_at, succeeded_at_);
    if (now() - *failing_since_ < kCutOffAfter) return;
    leaving_ =
        Error{"the node seems cut off from its cluster: " + error.message, ErrorCode::disconnected};
    wake_at(now());
}

void Engine::on_timer() {
    if (leaving_ && is_ready()) on_end(std::exchange(leaving_, std::nullopt));
    if (connected_ && now() >= deadline_) end(timeout_error());
    if (connected_) wake_at(deadline_);
    if (phase_ == Phase::waiting) now() >= dial_at_ ? dial() : wake_at(dial_at_);
    if (restore_at_) now() >= *restore_at_ ? restore_topology() : wake_at(*restore_at_);
    advance_jobs();
    if (closed_) continue_close();
    host_.flush();
}

Error Engine::timeout_error() const {
    std::string reason = "the broker has not replied";
    if (phase_ < Phase::restoring)
        reason = last_failure_.empty() ? "there is no connection" : last_failure_;
    else if (transport_ && !transport_->blocked_reason().empty())
        reason = fmt::format("the broker blocks publishers: {}", transport_->blocked_reason());
    return {fmt::format("timeout after {} ms: {}", timeout_.count(), reason), ErrorCode::timeout};
}

bool Engine::may_repeat(const Error& error) const {
    return reconnects_ && phase_ == Phase::waiting && error.code == ErrorCode::disconnected;
}

Result<ChannelPtr> Engine::open_channel() {
    std::size_t number = 1;
    for (auto used = channels_.begin(); used != channels_.end() && used->first == number; ++used)
        ++number;
    if (number > transport_->channel_max())
        return Error{fmt::format("all {} channels of the connection are in use", number - 1)};
    const auto free = static_cast<std::uint16_t>(number);
    return channels_[free] = std::make_shared<Channel>(*transport_, free);
}

Result<ChannelPtr> Engine::borrow_channel() {
    std::erase_if(spare_channels_, [](const ChannelPtr& one) { return !one->is_open(); });
    if (spare_channels_.empty()) return open_channel();
    ChannelPtr channel = std::move(spare_channels_.back());
    spare_channels_.pop_back();
    return channel;
}

void Engine::give_back(const ChannelPtr& channel) {
    if (spare_channels_.size() >= kSpareChannelsMax) return channel->close();
    if (channel->is_open()) spare_channels_.push_back(channel);
}

void Engine::restore_topology() {
    restore_at_.reset();
    if (phase_ != Phase::restoring && !is_ready()) return;
    if (!std::exchange(is_restoring_, true)) restore_from(topology_.entries().begin());
}

void Engine::restore_from(Topology::Entries::const_iterator next) {
    if (next == topology_.entries().end()) return on_restored();
    Result<ChannelPtr> borrowed = borrow_channel();
    if (!borrowed) {
        report(borrowed.error());
        return on_restored();
    }
    const auto on_reply = [this, key = next->first, channel = *borrowed](const auto& reply) {
        if (!is_restoring_) return;
        give_back(channel);
        const bool is_first_failure = !reply && unrestored_.insert(key).second;
        if (is_first_failure) {
            const Error& error = reply.error();
            report({"cannot restore a declaration or binding: " + error.message, error.code});
        }
        // The previous connection may still own an exclusive queue, or a queue's node may be down.
        // The end of that queue may also have deleted an auto-delete exchange just now.
        const bool is_queue = std::get<0>(key) == Topology::Kind::queue;
        if (is_queue ? !reply && reply.error().code != ErrorCode::invalid
                     : is_first_failure && reply.error().code == ErrorCode::not_found) {
            restore_at_ = now() + kRestoreRetry;
            wake_at(*restore_at_);
        }
        restore_from(topology_.entries().upper_bound(key));
    };
    (*borrowed)->call(next->second, on_reply);
}

void Engine::on_restored() {
    is_restoring_ = false;
    if (std::exchange(phase_, Phase::ready) != Phase::ready) events_.on_connection(std::nullopt);
    if (const Done done = std::exchange(connected_, nullptr)) done({});
    advance_jobs();
}

Channel* Engine::find(std::uint16_t number) const {
    const auto found = channels_.find(number);
    return found != channels_.end() && found->second->is_open() ? found->second.get() : nullptr;
}

void Engine::on_reply(std::uint16_t channel, const amqp::Method& reply) {
    if (Channel* const one = find(channel)) one->on_reply(reply);
    on_idle();
}

void Engine::on_delivery(std::uint16_t channel, Incoming delivery) {
    Channel* const one = find(channel);
    if (one && one->events.on_delivery) one->events.on_delivery(std::move(delivery));
}

void Engine::on_return(std::uint16_t channel, const broker::MessageContent& message) {
    Channel* const one = find(channel);
    if (one && one->events.on_return) one->events.on_return(message);
}

void Engine::on_confirm(
    std::uint16_t channel, std::uint64_t first, std::uint64_t last, bool accepted) {
    Channel* const one = find(channel);
    if (one && one->events.on_confirm) one->events.on_confirm(first, last, accepted);
}

void Engine::on_cancel(std::uint16_t channel) {
    Channel* const one = find(channel);
    if (one && one->events.on_cancel) one->events.on_cancel();
}

void Engine::on_closed(std::uint16_t channel, const std::optional<Error>& error) {
    const auto closed = channels_.extract(channel);
    if (!closed) return;
    // The connection lives on, whatever the reply code says.
    std::optional<Error> cause = error;
    if (cause && cause->code == ErrorCode::disconnected) cause->code = ErrorCode::other;
    closed.mapped()->end(cause, false);
    on_idle();
}

}  // namespace lvt::api
