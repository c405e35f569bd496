// ListingSchedule decides when a node asks discovery, and when it gives up on it.
#pragma once

#include "cluster/node/formation_context.h"

namespace lvt::cluster {

class ListingSchedule {
public:
    explicit ListingSchedule(FormationContext& node) : node_(node) {}

    /// A blank node asks at once, and a member later.
    void start();
    /// Asks for a listing if one is due and `is_needed`.
    void tick(bool is_needed);
    void succeeded();
    void failed(const discovery::DiscoveryError& error);
    /// Returns nothing while a listing is under way.
    std::optional<std::uint64_t> due_ms() const {
        return is_listing_ ? std::nullopt : std::optional(due_ms_);
    }
    /// Returns why the last listing has failed, or an empty string if it has not.
    const std::string& last_error() const { return last_error_; }

private:
    FormationContext& node_;
    bool is_listing_ = false;
    std::uint64_t due_ms_ = 0;
    std::string last_error_;
    /// These two count the failures in a row.
    std::uint64_t failures_ = 0;
    std::uint64_t permanent_failures_ = 0;
};

}  // namespace lvt::cluster
