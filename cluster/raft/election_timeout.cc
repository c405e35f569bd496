#include "cluster/raft/election_timeout.h"

#include <algorithm>
#include <utility>

namespace lvt::cluster {
namespace {

/// A split vote is common, and says nothing about speed.
constexpr unsigned kUsualCandidacies = 2;

}  // namespace

unsigned ElectionTimeout::value_ms(std::uint64_t now_ms) const {
    if (raised_ms_ == 0) return base_ms_;
    const std::uint64_t halvings =
        (now_ms - raised_at_ms_) / (std::uint64_t{kCalmFactor} * base_ms_);
    return halvings >= kFactorMax ? base_ms_ : std::max(base_ms_, raised_ms_ >> halvings);
}

void ElectionTimeout::raise(std::uint64_t timeout_ms, std::uint64_t now_ms) {
    const auto limited =
        static_cast<unsigned>(std::min(timeout_ms, std::uint64_t{kFactorMax} * base_ms_));
    if (limited < value_ms(now_ms)) return;
    raised_ms_ = limited;
    raised_at_ms_ = now_ms;
}

void ElectionTimeout::on_leader_message(Term term, std::uint64_t now_ms) {
    const auto last = received_ms_.try_emplace(term, now_ms).first;
    note_delay(now_ms - std::exchange(last->second, now_ms), now_ms);
    if (term == received_ms_.rbegin()->first) candidacies_ = 0;
    if (received_ms_.size() > 2) received_ms_.erase(received_ms_.begin());
}

void ElectionTimeout::note_delay(std::uint64_t delay_ms, std::uint64_t now_ms) {
    if (2 * delay_ms > base_ms_ && delay_ms <= std::uint64_t{kFactorMax} * base_ms_)
        raise(3 * delay_ms, now_ms);
}

void ElectionTimeout::note_candidacy(std::uint64_t now_ms) {
    if (++candidacies_ > kUsualCandidacies) raise(2 * std::uint64_t{value_ms(now_ms)}, now_ms);
}

bool ElectionTimeout::is_leader_overdue(std::uint64_t now_ms) const {
    // The engine draws each timeout from between one and two times the configured one.
    return !received_ms_.empty() &&
           now_ms - received_ms_.rbegin()->second >= 2 * std::uint64_t{base_ms_};
}

}  // namespace lvt::cluster
