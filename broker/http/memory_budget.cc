#include "broker/http/memory_budget.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::http {

namespace {

constexpr const char* kRetryAfter = "5";
/// Every request may use this fraction of the limit, up to kOwnBytesMax, whatever others hold.
constexpr std::uint64_t kOwnShare = 1024;
constexpr std::uint64_t kOwnBytesMax = 16 * 1024;

}  // namespace

bool MemoryShare::add(std::uint64_t bytes) {
    const std::uint64_t own =
        budget_ ? std::min(budget_->limit_bytes_ / kOwnShare, kOwnBytesMax) : 0;
    if (budget_ && this->bytes() + bytes <= own) {
        budget_->used_bytes_.fetch_add(bytes, std::memory_order_relaxed);
    } else if (budget_ && bytes > 0) {
        const std::uint64_t before =
            budget_->used_bytes_.fetch_add(bytes, std::memory_order_relaxed);
        if (bytes > budget_->limit_bytes_ || before > budget_->limit_bytes_ - bytes) {
            budget_->used_bytes_.fetch_sub(bytes, std::memory_order_relaxed);
            budget_->refusals_.fetch_add(1, std::memory_order_relaxed);
            return false;
        }
    }
    bytes_.fetch_add(bytes, std::memory_order_relaxed);
    return true;
}

void MemoryShare::add_anyway(std::uint64_t bytes) {
    if (budget_) budget_->used_bytes_.fetch_add(bytes, std::memory_order_relaxed);
    bytes_.fetch_add(bytes, std::memory_order_relaxed);
}

void MemoryShare::remove(std::uint64_t bytes) {
    bytes_.fetch_sub(bytes, std::memory_order_relaxed);
    if (budget_) budget_->used_bytes_.fetch_sub(bytes, std::memory_order_relaxed);
}

Response MemoryShare::refusal(std::uint64_t more_bytes) const {
    const std::uint64_t limit = budget_ ? budget_->limit_bytes_ : 0;
    const std::string rule = fmt::format(
        "all HTTP requests together may take {} bytes of memory ({})",
        limit,
        budget_ ? budget_->origin_ : "");
    if (bytes() + more_bytes > limit)
        return json_refusal(
            413,
            "payload_too_large",
            fmt::format("This request needs {} bytes, {}", bytes() + more_bytes, rule));
    Response refusal = json_refusal(
        503,
        "service_unavailable",
        fmt::format("There is no room for this request now: {}; try again", rule));
    refusal.headers.emplace_back("retry-after", kRetryAfter);
    return refusal;
}

}  // namespace lvt::http
