// ChangePipeline: decides which commands of a closing channel may run before the cluster has applied
// the channel's earlier changes of definitions. One change takes several round trips, so a script
// that awaited each would outlast its client, and its purge would take the next program's messages.
#pragma once

#include "broker/core/api/command.h"

#include <cstdint>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace lvt::broker {

class VirtualHost;

class ChangePipeline {
public:
    /// These say which methods need their result before the next command runs.
    struct Rules {
        /// The client can still learn that a conditional deletion has failed.
        bool awaits_conditions = false;
        /// A limit counts the queues or exchanges, and would miss those that are only proposed.
        bool counts_declarations = false;
    };

    /// Returns true if the command, which is to run next, cannot depend on a pending change.
    bool admit(const LaneCommand& command, const VirtualHost& vhost, Rules rules);
    /// Adds the change that the admitted command proposes. Returns false if it must be awaited.
    bool add_admitted();
    /// Forgets the pending changes, because the channel awaits a later one.
    void clear() { *this = {}; }

private:
    /// Each effect of a change is one bit.
    using Effects = unsigned;
    static constexpr Effects kNoEffect = 0;
    static constexpr Effects kAdds = 1;
    static constexpr Effects kDeletesQueue = 2;
    static constexpr Effects kRemovesRoute = 4;

    enum class Kind : std::uint8_t { queue, exchange };
    using Name = std::pair<Kind, Bytes>;
    struct Method {
        Effects effect = kNoEffect;
        /// The method depends on every pending change with one of these effects.
        Effects depends_on = kNoEffect;
        /// These are the names of its queues and exchanges.
        std::vector<Name> names;
        /// The method creates or deletes the object with its only name.
        bool changes_name = false;
    };
    static std::optional<Method> describe(
        const LaneCommand& command, const VirtualHost& vhost, Rules rules);

    std::optional<Method> admitted_;
    Effects pending_effects_ = kNoEffect;
    std::set<Name> pending_names_;
};

}  // namespace lvt::broker
