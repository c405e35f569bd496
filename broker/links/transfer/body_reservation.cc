#include "broker/links/transfer/body_reservation.h"

#include "broker/net/io/event_loop.h"

#include <utility>

namespace lvt::broker {

namespace {

/// This many times the limit is open to first messages, so that a few stalled transfers, which
/// fill the limit itself, do not stop the others.
constexpr std::uint64_t kFirstMessageShare = 3;

}  // namespace

BodyReservation::BodyReservation(EndpointContext& context, std::function<void()> retry)
    : context_(context), retry_(std::make_shared<std::function<void()>>(std::move(retry))) {}

BodyReservation::~BodyReservation() {
    cancel();
    update(0);
}

bool BodyReservation::reserve(std::uint64_t size, std::uint64_t held) {
    const auto& queue = context_.waiting_readers;
    const std::uint64_t total = context_.held_bytes + size;
    if (held > 0) {
        leave_queue();
        if (!queue.empty() || total > context_.held_bytes_max) return false;
    } else if (
        (total - std::min(total, context_.turn_bytes)) / kFirstMessageShare >
        context_.held_bytes_max) {
        const bool is_next = queue.empty() || queue.front().lock() == retry_;
        if (context_.turn_bytes > 0 || !is_next) {
            if (!std::exchange(queued_, true)) context_.waiting_readers.emplace_back(retry_);
            return false;
        }
        context_.turn_bytes = size;
        has_turn_ = true;
    }
    leave_queue();
    reserved_ = size;
    context_.held_bytes += size;
    return true;
}

void BodyReservation::cancel() {
    leave_queue();
    context_.held_bytes -= std::exchange(reserved_, 0);
}

void BodyReservation::update(std::uint64_t held) {
    if (has_turn_ && reserved_ + held < context_.turn_bytes) {
        has_turn_ = false;
        context_.turn_bytes = 0;
    }
    const bool has_freed = reserved_ + held < std::exchange(bytes_before_, reserved_ + held);
    if (has_freed && !context_.waiting_readers.empty()) wake_others();
}

void BodyReservation::leave_queue() {
    if (!std::exchange(queued_, false)) return;
    std::erase_if(
        context_.waiting_readers, [this](const auto& one) { return one.lock() == retry_; });
}

void BodyReservation::wake_others() {
    if (std::exchange(context_.wakes_readers, true)) return;
    context_.loop.post([&context = context_] {
        context.wakes_readers = false;
        const auto waiting = context.waiting_readers;
        for (const auto& one : waiting)
            if (const auto retry = one.lock()) (*retry)();
    });
}

}  // namespace lvt::broker
