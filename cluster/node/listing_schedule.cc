#include "cluster/node/listing_schedule.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::cluster {
namespace {

constexpr std::uint64_t kPermanentFailuresMax = 3;
/// A member that hears no other one asks discovery this often.
constexpr std::uint64_t kMemberIntervalMs = 5000;
/// A member waits this much longer after a failure.
constexpr std::uint64_t kMemberRetryMs = 60'000;

}  // namespace

void ListingSchedule::start() {
    due_ms_ = node_.now_ms + (node_.state.cluster ? kMemberIntervalMs : 0);
}

void ListingSchedule::tick(bool is_needed) {
    if (is_listing_ || node_.now_ms < due_ms_) return;
    if (is_needed)
        is_listing_ = node_.output.list = true;
    else
        due_ms_ = node_.now_ms + kMemberIntervalMs;
}

void ListingSchedule::succeeded() {
    is_listing_ = false;
    last_error_.clear();
    failures_ = 0;
    permanent_failures_ = 0;
    due_ms_ =
        node_.now_ms + (node_.state.cluster ? kMemberIntervalMs : node_.options.list_interval_ms);
}

void ListingSchedule::failed(const discovery::DiscoveryError& error) {
    is_listing_ = false;
    if (error.failure == discovery::Failure::cancelled) return;
    last_error_ = error.message;
    ++failures_;
    const bool permanent = error.failure == discovery::Failure::permanent;
    permanent_failures_ = permanent ? permanent_failures_ + 1 : 0;
    node_.log(LogLevel::warning, fmt::format("discovery failed: {}", error.message));
    // A member needs discovery only for better addresses.
    if (!node_.state.cluster) {
        if (permanent_failures_ >= kPermanentFailuresMax)
            node_.output.give_up = fmt::format("peer discovery: {}", error.message);
        else if (node_.options.list_failures_max && failures_ >= node_.options.list_failures_max)
            node_.output.give_up = fmt::format(
                "peer discovery failed {} times in a row, as often as "
                "cluster_formation.discovery_retry_limit allows: {}",
                failures_,
                error.message);
    }
    std::uint64_t wait = node_.options.list_interval_ms;
    for (std::uint64_t i = 1; i < failures_ && wait < node_.options.list_interval_max_ms; ++i)
        wait *= 2;
    wait = std::max(
        node_.options.list_interval_ms, std::min(wait, node_.options.list_interval_max_ms));
    due_ms_ = node_.now_ms + wait / 2 + node_.random.next() % (wait / 2 + 1);
    if (node_.state.cluster && node_.has_address()) due_ms_ += kMemberRetryMs;
}

}  // namespace lvt::cluster
