// LinkBudget charges the links that no definition pays for to the memory that cannot be paged out.
#pragma once

#include "broker/core/queue/memory_share.h"
#include "broker/links/runtime/link.h"

#include <map>

namespace lvt::broker {

/// Only the core's thread may use it. The core must outlive it.
class LinkBudget {
public:
    explicit LinkBudget(Core& core) : core_(core) {}

    /// Charges the links that this node should run, and releases all others. A link keeps its
    /// charge, so a new one never displaces one that runs.
    void charge(const std::vector<const LinkPlan*>& plans);
    /// Returns whether the last charge() found no room for the link.
    bool is_refused(const LinkId& id) const { return refused_.contains(id); }

private:
    Core& core_;
    std::map<LinkId, MemoryShare> shares_;
    std::set<LinkId> refused_;
};

}  // namespace lvt::broker
