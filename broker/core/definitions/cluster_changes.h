// ClusterChanges: applies the changes of the topology that the metadata group has committed, in the
// same order on all nodes. Each node's proposals are applied once and in their order, even if the
// group got some twice. The client gets its reply when the change is settled, which means
// that every node has applied it or has no lease.
#pragma once

#include "broker/core/api/cluster_entry.h"
#include "broker/core/context/permission_check.h"
#include "broker/core/definitions/definitions.h"
#include "broker/core/definitions/long_names.h"
#include "broker/core/definitions/proposals.h"
#include "broker/core/topology/topology_errors.h"

#include <deque>
#include <map>

namespace lvt::broker {

class Sessions;

class ClusterChanges {
public:
    ClusterChanges(
        CoreContext& core, Sessions& sessions, Proposals& proposals, Definitions& definitions)
        : core_(core), sessions_(sessions), proposals_(proposals), definitions_(definitions) {}

    /// Returns the number of the request's last proposal.
    std::uint64_t propose(const ChangeDefinitions& request, Proposal::Action action) {
        return proposals_.propose(request, std::move(action));
    }
    bool is_applied(std::uint64_t number) const { return proposals_.is_applied(number); }
    /// Proposes the command, and pauses the channel until it is settled.
    void propose_for(ChannelState& channel, MetadataCommand command, Proposal::Client client);
    void propose_for(
        ChannelState& channel, const ChangeDefinitions& request, Proposal::Client client);
    /// Makes the change that the method M needs: at once on a single node, and through the metadata
    /// group in a cluster. Then `answer(ChannelState&)` replies to the client. An error from it
    /// fails the channel.
    template <class M, class Answer>
    Done make(ChannelState& channel, MetadataCommand command, const Answer& answer);
    /// Makes several changes in the same way, without checking the lengths of their names.
    template <class M, class Answer>
    Done make_all(ChannelState& channel, const ChangeDefinitions& request, Answer answer);
    /// Deletes the queue at once on a single node, and proposes its deletion in a cluster.
    void delete_queue(QueueEntry& entry);
    /// Proposes the deletion, and holds the methods for the queue back until that is applied.
    std::uint64_t propose_deletion(QueueEntry& entry, Proposal::Action action);
    /// Pauses the channel until resume_client() is called.
    void pause_client(ChannelState& channel);
    /// Calls `after`, and then runs the channel's later commands.
    void resume_client(Proposal::Client& client, const AdminReply& outcome);
    /// Makes the connection's close wait for all that this node has proposed so far.
    void await_proposals(SessionState& session);
    /// Returns the number of the last proposal for which a close need not wait any longer.
    std::uint64_t last_answered() const;

    /// Returns true if a method must wait, because another client's change of this queue or
    /// exchange is not settled. The method might otherwise reply that the change has been made.
    bool is_unsettled(const VirtualHost& vhost, bool is_queue, ByteView name) const;
    /// Runs the commands that wait for the definitions again, at the end of the turn.
    void wake_waiting() { wakes_ = true; }
    /// Returns true if it has resumed any.
    bool resume_waiting();

    void on_committed(const std::vector<ClusterEntry>& entries);
    /// Replaces this node's definitions with a snapshot from a node that is far ahead.
    Result<void> on_installed(std::uint64_t index, ByteView state);
    /// The first leader seeds the cluster with its own definitions.
    void on_leading();
    void on_joined() { is_starting_ = false; }
    /// Proposes up to `entries` empty changes, unless proposals are pending. After a restore from
    /// snapshots, a shard's log may wait for an index that the metadata group has forgotten.
    void extend_log(std::uint64_t entries);
    void on_settled(std::uint64_t index);
    /// Fails the requests of clients and operators whose deadline is not after `due`. That is final
    /// if the node has been without a lease for longer than a leader accepts its proposals.
    void withdraw(Milliseconds due);
    /// Returns the earliest deadline of such a request.
    std::optional<Milliseconds> first_deadline() const;
    /// Returns true if a request or a command waits for a change.
    bool is_awaited() const {
        return first_deadline() || !applied_.empty() || !core_.awaiting_definitions.empty();
    }

private:
    template <class M, class Answer>
    Proposal::Client answering(const Answer& answer);
    void fail(ChannelState& channel, amqp::AmqpError error);
    void apply_entry(const ClusterEntry& entry);
    /// Gives the request of a valid entry the form in which it is applied. Returns further changes.
    std::vector<MetadataCommand> complete(const ClusterEntry& entry, ChangeDefinitions& request);
    void note_unsettled(const ChangeDefinitions& request, std::uint64_t index);
    /// Answers the applied proposals up to this index.
    void answer_applied(std::uint64_t index);
    void finish(Proposal::Action& action, AdminReply outcome);
    void skip_queue_uids();

    CoreContext& core_;
    Sessions& sessions_;
    Proposals& proposals_;
    Definitions& definitions_;
    /// The applied proposals of this node that have no answer yet.
    std::deque<AppliedProposal> applied_;
    std::uint64_t settled_ = 0;
    /// This has the index of the last change of each queue and exchange, until that is settled. The
    /// key has the virtual host, whether it is a queue, and the name.
    std::map<std::tuple<Bytes, bool, Bytes>, std::uint64_t, std::less<>> unsettled_;
    bool wakes_ = false;
    bool seed_proposed_ = false;
    /// This process has neither led the cluster nor joined it yet.
    bool is_starting_ = true;
};

template <class M, class Answer>
Done ClusterChanges::make(ChannelState& channel, MetadataCommand command, const Answer& answer) {
    if (Bytes fault = long_name_in(command); !fault.empty())
        return amqp::AmqpError{amqp::ReplyCode::precondition_failed, std::move(fault)};
    if (!core_.clustered()) {
        definitions_.define(command, channel.session);
        return answer(channel);
    }
    propose_for(channel, std::move(command), answering<M>(answer));
    return {};
}

template <class M, class Answer>
Done ClusterChanges::make_all(
    ChannelState& channel, const ChangeDefinitions& request, Answer answer) {
    if (!core_.clustered() || request.commands.empty()) {
        for (MetadataCommand command : request.commands)
            definitions_.define(command, channel.session);
        return answer(channel);
    }
    propose_for(channel, request, answering<M>(answer));
    return {};
}

template <class M, class Answer>
Proposal::Client ClusterChanges::answering(const Answer& answer) {
    Proposal::Client client;
    client.after = [this, answer](ChannelState& waiting, const AdminReply& outcome) {
        const Done done = outcome.outcome == AdminOutcome::done
                              ? answer(waiting)
                              : amqp::AmqpError{amqp::ReplyCode::not_found, outcome.text};
        if (done.has_error()) fail(waiting, caused_by<M>(done.error()));
    };
    return client;
}

}  // namespace lvt::broker
