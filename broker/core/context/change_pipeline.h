// ChangePipeline: decides which commands of a closing channel may run before the cluster has applied
// the channel's earlier changes of definitions. One change takes several round trips, so a script
// that awaited each would outlast its client, and its purge would take the next program's messages.
#pragma once

#include "broker/core/api/command.h"
#include "broker/core/topology/exchange.h"

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace lvt::broker {

class VirtualHost;

class ChangePipeline {
public:
    /// This tells how a declaration relates to the node's pending changes. Any other command fits.
    enum class Declaration : std::uint8_t { repeats, fits, needs_deletions, exceeds_limit };
    /// These circumstances decide which commands wait.
    struct Rules {
        /// The client has gone, and the next command cannot exceed a limit by running at once.
        bool may_hurry = false;
        Declaration declaration = Declaration::fits;
        /// The pending proposals could reach a limit of queues, exchanges or memory.
        bool is_near_limit = false;
    };

    /// If the connection holds queues, the next program needs its end as much as a removal.
    explicit ChangePipeline(bool holds_queues) : holds_queues_(holds_queues) {}

    /// Returns true if the first command of the script is to run now. While the client awaits its
    /// close, that command must be independent of all pending changes. Once the client has gone, it
    /// waits only if it names what a pending change alters, and if no removal would wait behind it.
    bool admit(const std::list<LaneCommand>& script, const VirtualHost& vhost, Rules rules);
    /// Returns true if the admitted command must not wait, because the next program is affected.
    bool is_admitted_hurried() const { return is_hurried_; }
    /// Adds the change that the admitted command proposes. Returns false if it must be awaited.
    bool add_admitted();
    /// Forgets the pending changes, because the channel awaits a later one.
    void clear() { *this = ChangePipeline(holds_queues_); }

private:
    /// Each effect of a change is one bit.
    using Effects = unsigned;
    static constexpr Effects kNoEffect = 0;
    static constexpr Effects kDeclares = 1;
    static constexpr Effects kBinds = 2;
    static constexpr Effects kDeletesQueue = 4;
    static constexpr Effects kRemovesRoute = 8;
    /// A new binding keeps an auto-delete exchange, which a removal could otherwise take with it.
    static constexpr Effects kKeepsExchange = 16;
    static constexpr Effects kUnbinds = 32;
    static constexpr Effects kRemoves = kDeletesQueue | kRemovesRoute;
    static constexpr Effects kAnyEffect = ~kNoEffect;

    enum class Kind : std::uint8_t { queue, exchange };
    using Name = std::pair<Kind, Bytes>;
    struct Method {
        Effects effect = kNoEffect;
        /// The method depends on every pending change with one of these effects.
        Effects depends_on = kNoEffect;
        /// These are the names of its queues and exchanges.
        std::vector<Name> names;
        /// The method creates or deletes this object.
        std::optional<Name> changed;
        /// The method adds this binding to the exchange that it names last, which has this type.
        std::optional<BindingKey> binding;
        ExchangeType source_type = ExchangeType::fanout;
    };
    static std::optional<Method> describe(
        const LaneCommand& command, const VirtualHost& vhost, Rules rules);
    static Method describe_publish(const Message& message);
    static Method describe_binding(
        std::vector<Name> names, BindingKey key, const VirtualHost& vhost, Rules rules);
    bool needs_pending_binding(const LaneCommand& command) const;
    bool must_hurry(const std::list<LaneCommand>& script);

    bool holds_queues_;
    /// These results hold until the next such command, so that a long script is searched only once.
    std::optional<bool> has_removal_;
    std::optional<bool> has_ack_;
    std::optional<Method> admitted_;
    bool is_hurried_ = false;
    Effects pending_effects_ = kNoEffect;
    std::set<Name> pending_names_;
    /// Each of these stands for the exchange of its name, and has only the pending bindings.
    std::map<Bytes, Exchange, std::less<>> pending_routes_;
};

}  // namespace lvt::broker
