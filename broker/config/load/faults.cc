#include "broker/config/load/faults.h"

#include "protocol/base/log_text.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

void Faults::add_if_used(std::string_view key, std::string_view text) {
    if (is_full()) return;
    entries_.push_back({std::string(key), log_text(text, kLogLineMax)});
    if (key.empty()) ++certain_count_;
}

void Faults::mark_rejected(std::string_view key) {
    // The number of a list's entry is not part of its name.
    rejected_keys_.emplace_back(key.substr(0, key.find_last_not_of(".0123456789") + 1));
}

void Faults::add_combined(std::string_view text) {
    const auto is_mentioned = [text](std::string_view key) {
        return text.contains(key.substr(0, key.find('.'))) &&
               text.contains(key.substr(key.rfind('.') + 1));
    };
    if (std::ranges::none_of(rejected_keys_, is_mentioned)) return add(text);
    has_consequences_ = true;
}

std::vector<std::string> Faults::finish(
    const std::function<bool(std::string_view key)>& is_off,
    std::vector<std::string>& warnings) const {
    std::vector<std::string> lines;
    if (certain_count_ == 0 && !has_consequences_ &&
        std::ranges::all_of(entries_, is_off, &Entry::key)) {
        for (const Entry& one : entries_)
            warnings.push_back(one.text + " (this has no effect while its part is off)");
        return lines;
    }
    for (const Entry& one : entries_)
        if (lines.size() < kFaultsMax && !std::ranges::contains(lines, one.text))
            lines.push_back(one.text);
    if (is_full() || lines.size() == kFaultsMax)
        lines.push_back(fmt::format("only the first {} errors are shown", kFaultsMax));
    return lines;
}

}  // namespace lvt::broker
