#include "broker/sqs/queues/leased_queue.h"

#include <fmt/format.h>

#include <memory>
#include <utility>

namespace lvt::sqs {

namespace {

/// A dead letter stays leased for at most this long while it is copied.
constexpr Milliseconds kDeadLetterTimeout{600'000};
/// A message that its dead-letter queue has rejected is visible again after this time.
constexpr Milliseconds kDeadLetterRetry{5'000};
/// A queue with fewer leases may exceed the memory limit, so that one queue does not stop all.
constexpr std::size_t kFewLeases = 16;

ApiError invalid_handle(ByteView handle) {
    return {
        ErrorCode::receipt_handle_is_invalid,
        fmt::format("The input receipt handle \"{}\" is not a valid receipt handle.", handle)};
}

/// Converts a monotonic time to wall-clock milliseconds.
std::uint64_t wall_ms(Milliseconds when, Time now) {
    return static_cast<std::uint64_t>((now.wall + (when - now.monotonic)).count());
}

}  // namespace

LeasedQueue::~LeasedQueue() {
    if (timer_) tools_.lease_timetable.remove(*timer_);
    if (channel_) tools_.session.close(*channel_);
}

broker::ChannelId LeasedQueue::channel() {
    if (!channel_) {
        channel_ = tools_.session.open(*this);
        leadership_ = Leadership::of(tools_.find(name_));
    }
    return *channel_;
}

bool LeasedQueue::check_leadership() {
    if (!channel_ || leadership_ == Leadership::of(tools_.find(name_))) return true;
    end_channel({amqp::ReplyCode::not_found, {}});
    return false;
}

void LeasedQueue::end_channel(const amqp::AmqpError& error) {
    if (!channel_) return;
    std::vector<broker::SlotProgress> progress;
    add_progress(progress);
    tools_.session.close(channel(), std::move(progress));
    on_failed(error);
}

const broker::Queue* LeasedQueue::local_queue() const {
    const broker::QueueEntry* const entry = tools_.find(name_);
    return entry ? entry->here.get() : nullptr;
}

void LeasedQueue::pick(
    broker::ConsumerSlot slot, std::shared_ptr<broker::MessageSearch> step,
    std::function<void()> then) {
    tools_.session.pick(channel(), slot, ++last_number_, std::move(step));
    waiting_.emplace(last_number_, [then = std::move(then)](bool is_open) {
        if (is_open) then();
    });
}

bool LeasedQueue::is_complete() {
    if (taking_) return false;
    if (!tools_.has_held(name_)) return true;
    taking_ = Taking{++last_number_, begin_taking()};
    tools_.session.take_held(channel(), taking_->slot, taking_->number, name_);
    return false;
}

void LeasedQueue::when_complete(Completion then) {
    if (is_complete()) return then(std::nullopt);
    until_complete_.push_back(std::move(then));
}

void LeasedQueue::when_durable(std::function<void(bool)> then) {
    send_notes();
    if (!sent_) return then(true);
    waiting_.emplace(*sent_, std::move(then));
}

void LeasedQueue::when_committed(std::function<void(bool)> then) {
    send_notes();
    tools_.session.await_durable(channel(), ++last_number_);
    waiting_.emplace(last_number_, std::move(then));
}

/// The core nacks all waiting leases when this node loses any shard. Those of a queue that it still
/// leads are committed nevertheless, so only the queue's leadership decides.
void LeasedQueue::on_confirm(const broker::Confirm& confirm) {
    if (!check_leadership()) return;
    if (!taking_ || taking_->number != confirm.first) {
        if (sent_ == confirm.first) sent_.reset();
        while (const auto waiting = waiting_.extract(confirm.first)) waiting.mapped()(true);
        return;
    }
    end_taking(std::exchange(taking_, std::nullopt)->slot);
    // The core may reserve more messages than it delivers in one turn.
    if (is_complete()) run_waiting(std::nullopt);
}

void LeasedQueue::run_waiting(const std::optional<ApiError>& error) {
    for (const auto& then : std::exchange(until_complete_, {})) then(error);
    on_progress();
}

void LeasedQueue::on_failed(const amqp::AmqpError& error) {
    channel_.reset();
    taking_.reset();
    sent_.reset();
    notes_.clear();
    forget_leases();
    const auto waiting = std::exchange(waiting_, {});
    lose_all(error);
    for (const auto& [number, then] : waiting) then(false);
    run_waiting(error.code == amqp::ReplyCode::precondition_failed ? error_of(error) : stops());
}

std::optional<ApiError> LeasedQueue::remove(ByteView receipt_handle) {
    const auto receipt = Receipt::parse(receipt_handle);
    if (!receipt) return invalid_handle(receipt_handle);
    if (const auto seen = tools_.observer ? leases_.find(*receipt) : std::nullopt) {
        if (tools_.observer->keeps_message(tools_.session.id(), channel(), *seen, receipt_handle))
            return set_visibility(receipt_handle, Milliseconds(0));
    }
    const auto lease = leases_.take(*receipt);
    if (!lease) return settle_late(*receipt, std::nullopt);
    report(*lease, LeaseEvent::deleted);
    on_removed(*lease);
    return std::nullopt;
}

std::optional<ApiError> LeasedQueue::set_visibility(
    ByteView receipt_handle, Milliseconds visibility) {
    auto receipt = Receipt::parse(receipt_handle);
    if (!receipt) return invalid_handle(receipt_handle);
    // As at Amazon, the previous handle still changes the visibility of the message.
    receipt = leases_.successor_of(*receipt).value_or(*receipt);
    const auto lease = leases_.find(*receipt);
    if (!lease) return settle_late(*receipt, visibility);
    if (visibility == Milliseconds(0)) {
        leases_.take(*receipt);
        note(*receipt, *lease, 0);
        // The note must reach the core before the message is requeued.
        send_notes();
        report(*lease, LeaseEvent::expired);
        on_expired(*lease);
        on_progress();
        return std::nullopt;
    }
    const Milliseconds until = now() + visibility;
    if (auto fault = fault_of_total(until - lease->received)) return fault;
    extend(*receipt, until);
    return std::nullopt;
}

void LeasedQueue::remove_all() {
    for (const Lease& lease : leases_.take_all()) on_removed(lease);
}

std::optional<ReservedMessage> LeasedQueue::find_reserved(const broker::Deliver& deliver) const {
    return tools_.find_reserved(deliver.channel, deliver.slot, deliver.index);
}

Receipt LeasedQueue::add_lease(
    Lease lease, const std::optional<ReservedMessage>& known, Time time) {
    if (!known || !known->persistent) {
        lease.is_transient = known.has_value();
        const Receipt receipt = leases_.add(lease);
        note(receipt, lease, wall_ms(lease.until, time));
        arm();
        return receipt;
    }
    lease.seq = known->seq;
    const Receipt receipt{known->queue.value(), known->seq, tools_.random.next()};
    insert(receipt, lease);
    note(receipt, lease, wall_ms(lease.until, time));
    return receipt;
}

std::optional<Lease> LeasedQueue::take_lease(const broker::Deliver& deliver) {
    const auto known = find_reserved(deliver);
    if (!known) return std::nullopt;
    const Time time = tools_.clock.now();
    const Milliseconds until(static_cast<std::int64_t>(known->lease.until_ms));
    const Lease lease{
        deliver.slot,
        known->receives,
        deliver.index,
        known->seq,
        time.monotonic,
        time.monotonic + (until - time.wall),
        known->bytes};
    insert({known->queue.value(), known->seq, known->lease.secret}, lease);
    return lease;
}

void LeasedQueue::insert(const Receipt& receipt, const Lease& lease) {
    // An existing lease is obsolete, because another node has led the queue meanwhile.
    if (const auto lost = leases_.take(receipt.lease)) on_removed(*lost);
    leases_.add(receipt, lease);
    report(lease, LeaseEvent::resumed);
    arm();
}

void LeasedQueue::extend(const Receipt& receipt, Milliseconds until) {
    leases_.set_until(receipt, until);
    note(receipt, *leases_.find(receipt), wall_ms(until, tools_.clock.now()));
    arm();
}

void LeasedQueue::resume_lease(const Receipt& receipt, Lease lease) {
    const auto known = tools_.find_reserved(channel(), lease.slot, lease.index);
    lease.is_transient = known && !known->persistent;
    insert(receipt, lease);
    note(receipt, lease, wall_ms(lease.until, tools_.clock.now()));
    send_notes();
}

bool LeasedQueue::dead_letter(const Receive& call, const ReceivedMessage& delivery, Lease lease) {
    if (call.receives_max == 0 || lease.receives < call.receives_max) return false;
    const auto move = std::make_shared<std::pair<Receipt, std::uint64_t>>();
    const bool started = call.dead_letter(delivery, [this, move](bool arrived) {
        end_dead_letter(move->first, arrived);
        end_task(move->second);
    });
    if (!started) return false;
    lease.until = now() + kDeadLetterTimeout;
    move->first = add_lease(lease, std::nullopt, tools_.clock.now());
    move->second = begin_task();
    return true;
}

void LeasedQueue::end_dead_letter(const Receipt& receipt, bool arrived) {
    // A purge or a failure of the channel may have ended the lease.
    if (!leases_.find(receipt)) return;
    if (!arrived) return extend(receipt, now() + kDeadLetterRetry);
    if (const auto lease = leases_.take(receipt)) on_removed(*lease);
}

std::uint64_t LeasedQueue::begin_task() {
    tasks_.insert(++last_task_);
    return last_task_;
}

void LeasedQueue::end_task(std::uint64_t task) {
    tasks_.erase(task);
    for (TaskWaiter& waiter : std::exchange(task_waiters_, {})) {
        const auto next = tasks_.upper_bound(waiter.after);
        if (next != tasks_.end() && *next <= waiter.last)
            task_waiters_.push_back(std::move(waiter));
        else
            waiter.then();
    }
    on_progress();
}

void LeasedQueue::when_tasks_end(std::uint64_t after, std::function<void()> then) {
    if (tasks_.upper_bound(after) == tasks_.end()) return then();
    task_waiters_.push_back({after, last_task_, std::move(then)});
}

std::optional<ApiError> LeasedQueue::fault_of_memory(const Receive& call) const {
    const InFlightMemory& memory = tools_.in_flight;
    const std::uint64_t limit = leases_.size() < kFewLeases ? 2 * memory.limit : memory.limit;
    // A move task holds one batch at a time.
    if (limit == 0 || memory.used < limit || call.in_memory) return std::nullopt;
    return ApiError{
        ErrorCode::over_limit,
        fmt::format(
            "Messages in flight take {} bytes of memory, and the limit is {} "
            "(unacked_memory_ratio). Delete messages before you receive more.",
            memory.used,
            limit)};
}

std::optional<ApiError> LeasedQueue::fault_of_total(Milliseconds hidden_for) {
    if (hidden_for <= std::chrono::seconds(kVisibilityMaxS)) return std::nullopt;
    return ApiError{
        ErrorCode::invalid_parameter_value,
        fmt::format(
            "Total VisibilityTimeout for the message is beyond the limit [{} seconds]",
            kVisibilityMaxS)};
}

std::uint64_t LeasedQueue::id_seed_of(const std::optional<ReservedMessage>& known) const {
    constexpr std::uint64_t golden_ratio = 0x9e37'79b9'7f4a'7c15;
    return known ? known->queue.value() * golden_ratio + known->seq : tools_.random.next();
}

void LeasedQueue::note(const Receipt& receipt, const Lease& lease, std::uint64_t until_ms) {
    if (receipt.is_in_memory() && !lease.is_transient) return;
    notes_.reserve(kBatchMax);
    notes_.push_back(
        {lease.slot, lease.index, lease.receives, broker::MessageLease{until_ms, receipt.secret}});
}

void LeasedQueue::send_notes() {
    if (notes_.empty()) return;
    sent_ = ++last_number_;
    tools_.session.lease(channel(), *sent_, std::exchange(notes_, {}));
}

void LeasedQueue::answer(Receive& call, std::vector<ReceivedMessage> messages) {
    if (messages.empty()) return call.done(std::move(messages));
    when_durable([done = std::move(call.done), messages = std::move(messages)](bool safe) mutable {
        done(safe ? std::move(messages) : std::vector<ReceivedMessage>());
    });
}

ReceivedMessage LeasedQueue::received_from(const broker::MessagePtr& message, Time time) {
    ReceivedMessage out;
    out.message = message;
    out.received_ms = out.first_received_ms = time.wall.count();
    return out;
}

void LeasedQueue::forget_leases() { (void)leases_.take_all(); }

/// An early timer is left running and rearms itself, since most messages are deleted in time.
void LeasedQueue::arm() {
    const auto end = leases_.next_end();
    if (!end || (timer_ && timer_->first <= *end)) return;
    if (timer_) tools_.lease_timetable.remove(*timer_);
    timer_ = tools_.lease_timetable.add(*end, [this] { expire(); });
}

void LeasedQueue::expire() {
    timer_.reset();
    if (!check_leadership()) return;
    while (const auto lease = leases_.take_expired(now())) {
        report(*lease, LeaseEvent::expired);
        on_expired(*lease);
    }
    arm();
    on_progress();
}

ApiError LeasedQueue::error_of(const amqp::AmqpError& error) const {
    // AMQP also says "not found" of a queue that exists and has no reachable leader.
    if (error.code == amqp::ReplyCode::not_found && tools_.find(name_)) return no_leader();
    if (error.code == amqp::ReplyCode::not_found)
        return {ErrorCode::queue_does_not_exist, "The specified queue does not exist."};
    if (error.code == amqp::ReplyCode::access_refused)
        return {ErrorCode::access_denied, error.text};
    return {ErrorCode::service_unavailable, error.text};
}

}  // namespace lvt::sqs
