// Tenants counts the messages in flight of each message group of a standard queue, for fair queues.
#pragma once

#include "protocol/base/bytes.h"

#include <unordered_map>

namespace lvt::sqs {

class Tenants {
public:
    /// A noisy group has at least this many messages in flight, and more than a tenth of all.
    static constexpr std::size_t kNoisyMin = 30;

    /// A message without a group has an empty name, and is never noisy.
    void add(const Bytes& group) {
        if (!group.empty() && ++in_flight_[group] == kNoisyMin) ++large_;
    }
    void remove(const Bytes& group) {
        const auto found = in_flight_.find(group);
        if (found == in_flight_.end()) return;
        if (found->second == kNoisyMin) --large_;
        if (--found->second == 0) in_flight_.erase(found);
    }

    bool may_have_noisy() const { return large_ > 0; }
    bool is_noisy(const Bytes& group, std::size_t all_in_flight) const {
        const auto found = in_flight_.find(group);
        return found != in_flight_.end() && found->second >= kNoisyMin &&
               10 * found->second > all_in_flight;
    }

private:
    std::unordered_map<Bytes, std::size_t> in_flight_;
    /// The number of groups that have reached kNoisyMin.
    std::size_t large_ = 0;
};

}  // namespace lvt::sqs
