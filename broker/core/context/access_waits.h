// AccessWaits: the questions that a session has put to its AccessDecider. See AccessGate.
#pragma once

#include "broker/auth/access.h"
#include "broker/core/api/command.h"

#include <list>
#include <map>
#include <optional>

namespace lvt::broker {

/// Holds what one command has learned while it was run repeatedly.
struct AccessAttempt {
    /// These answers hold until the command is done, whatever the decider remembers.
    std::map<AccessQuestion, AccessAnswer> answers;
    /// The command cannot go on without an answer to this question.
    std::optional<AccessQuestion> wanted;
    /// It identifies the answer that the command waits for. See AccessCheck::number.
    std::uint64_t number = 0;
    /// A server-named queue must keep the name for which the permission was requested.
    Bytes generated_name;
};

struct AccessWaits {
    /// It belongs to the command that is running, and is null between commands.
    AccessAttempt* running = nullptr;
    /// These belong to parked commands. Channel 0 stands for OpenVhost.
    std::map<ChannelId, AccessAttempt> parked;
    /// While OpenVhost waits, this holds it and all later commands of the session.
    std::list<LaneCommand> before_vhost;
    /// So many bytes of commands have been deferred since the session last waited for no answer.
    std::uint64_t deferred_bytes = 0;
    /// The channels' routes, which imply permissions, are forgotten at this monotonic time.
    Milliseconds routes_expire{0};

    /// Returns true if the running command has failed only because an answer is missing.
    bool lacks_answer() const { return running != nullptr && running->wanted; }
};

}  // namespace lvt::broker
