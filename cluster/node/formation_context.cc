#include "cluster/node/formation_context.h"

#include <utility>

namespace lvt::cluster {

void FormationContext::send(Place to, Body body) {
    output.messages.emplace_back(std::move(to), FormationMessage{options.self, std::move(body)});
}

void FormationContext::hold(std::uint64_t link, Body body) {
    held_.push_back({persist(), link, FormationMessage{options.self, std::move(body)}});
}

std::vector<FormationContext::Held> FormationContext::release(std::uint64_t ticket) {
    std::vector<Held> due;
    for (Held& one : std::exchange(held_, {}))
        (one.ticket > ticket ? held_ : due).push_back(std::move(one));
    return due;
}

std::uint64_t FormationContext::persist() {
    is_dirty_ = true;
    return next_ticket_;
}

void FormationContext::status(LogLevel level, std::string text) {
    constexpr std::uint64_t kRepeatMs = 10'000;
    if (text == status_ && now_ms < status_ms_ + kRepeatMs) return;
    status_ = text;
    status_ms_ = now_ms;
    log(level, std::move(text));
}

FormationOutput FormationContext::take() {
    if (std::exchange(is_dirty_, false)) {
        output.record = state.encode();
        output.ticket = next_ticket_++;
    }
    return std::exchange(output, {});
}

}  // namespace lvt::cluster
