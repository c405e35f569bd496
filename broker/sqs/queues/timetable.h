// Timetable holds actions that are due at given times. Its owner calls run() at the time of next().
#pragma once

#include "protocol/base/clock.h"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

namespace lvt::sqs {

class Timetable {
public:
    using Entry = std::pair<Milliseconds, std::uint64_t>;

    /// `when` is a monotonic time.
    Entry add(Milliseconds when, std::function<void()> action) {
        const Entry entry{when, ++last_};
        actions_.emplace(entry, std::move(action));
        return entry;
    }
    /// Does nothing if the entry has already run or been removed.
    void remove(const Entry& entry) { actions_.erase(entry); }
    std::optional<Milliseconds> next() const {
        return actions_.empty() ? std::nullopt : std::optional(actions_.begin()->first.first);
    }
    void run(Milliseconds now) {
        while (!actions_.empty() && actions_.begin()->first.first <= now)
            actions_.extract(actions_.begin()).mapped()();
    }

private:
    std::uint64_t last_ = 0;
    std::map<Entry, std::function<void()>> actions_;
};

}  // namespace lvt::sqs
