// Proposals: encodes and numbers this node's changes of the topology for the metadata group.
// ClusterChanges applies them when the group has committed them.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/definitions/cluster_proposal.h"

#include <deque>

namespace lvt::broker {

/// A node that is out of service waits this long for a lease before it fails an operator's change.
inline constexpr Milliseconds kProposalTimeout{5000};

/// Returns an empty value if the global parameter does not exist.
ByteView parameter_of(const Topology& topology, ByteView name);
/// Returns a request that makes the change only if the global parameter has this value when the
/// request is applied.
ChangeDefinitions expecting(ByteView name, ByteView value, MetadataCommand change);
/// Removes the expectation from such a request, and also its change if the expectation is not met.
void check_expectation(const Topology& topology, ChangeDefinitions& request);

/// Decodes an entry of the metadata group's log.
Result<ChangeDefinitions> decode_proposal(ByteView bytes);
/// Returns the level that the cluster must have before it applies the entry, which must be valid.
FeatureLevel level_of_proposal(ByteView bytes);

class Proposals {
public:
    explicit Proposals(CoreContext& core) : core_(core) {}

    /// Returns the number of the last proposal, since a large request needs several.
    std::uint64_t propose(const ChangeDefinitions& request, Proposal::Action action);
    /// The proposals that are not applied yet. Their numbers ascend without gaps.
    std::deque<Proposal>& pending() { return pending_; }
    /// Has an empty change sent in place of the pending proposal, and returns what awaited that.
    Proposal::Action withdraw(Proposal& proposal);
    /// Removes the first pending proposal, which has been applied.
    Proposal take_first();
    bool is_applied(std::uint64_t number) const {
        return pending_.empty() || number < pending_.front().number;
    }

private:
    CoreContext& core_;
    std::uint64_t last_number_ = 0;
    std::deque<Proposal> pending_;
};

}  // namespace lvt::broker
