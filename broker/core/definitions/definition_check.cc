#include "broker/core/definitions/definition_check.h"

#include "broker/core/topology/policy.h"
#include "broker/core/topology/replicate_parameter.h"

#include <fmt/format.h>

namespace lvt::broker {

namespace {

using Require = ChangeDefinitions::Require;
using Checked = std::optional<AdminReply>;  // An empty value means that the check passed.

AdminReply refusal(AdminOutcome outcome, Bytes text) { return {outcome, std::move(text), 0}; }

/// Checks that a command is valid, and that the objects which it names exist.
class Check {
public:
    Check(const Topology& topology, Require require) : topology_(topology), require_(require) {}

    Checked operator()(const PutVhost& c) const {
        return put(topology_.find_vhost(c.name), c.name);
    }
    Checked operator()(const DeleteVhost& c) const {
        if (topology_.find_vhost(c.name)) return {};
        return gone(AdminOutcome::no_such_vhost, c.name);
    }
    Checked operator()(const DescribeVhost& c) const { return vhost(c.name); }
    Checked operator()(const PutUser& c) const {
        if (require_ == Require::present) return user(c.name);
        return put(topology_.find_user(c.name), c.name);
    }
    Checked operator()(const DeleteUser& c) const {
        if (topology_.find_user(c.name)) return {};
        return gone(AdminOutcome::no_such_user, c.name);
    }
    Checked operator()(const PutPermissions& c) const {
        if (Checked checked = user_and_vhost(c)) return checked;
        for (const Bytes* pattern : {&c.configure, &c.write, &c.read}) {
            if (const auto parsed = PermissionPattern::parse_new(*pattern); parsed.has_error())
                return refusal(AdminOutcome::invalid, parsed.error().message);
        }
        return {};
    }
    Checked operator()(const DeletePermissions& c) const { return user_and_vhost(c); }
    Checked operator()(const PutTopicPermissions& c) const {
        if (Checked checked = user_and_vhost(c)) return checked;
        if (const auto made = make_topic_permissions(c, &PermissionPattern::parse_new);
            made.has_error())
            return refusal(AdminOutcome::invalid, made.error().message);
        return {};
    }
    Checked operator()(const DeleteTopicPermissions& c) const { return user_and_vhost(c); }
    Checked operator()(const PutPolicy& c) const {
        if (Checked checked = vhost(c.vhost)) return checked;
        return invalid_if(fault_in_policy(c));
    }
    Checked operator()(const DeletePolicy& c) const {
        if (Checked checked = vhost(c.vhost)) return checked;
        const VhostDefinitions& all = topology_.definitions(c.vhost);
        if ((c.of_operator ? all.operator_policies : all.policies).contains(c.name)) return {};
        return gone(AdminOutcome::not_found, c.name);
    }
    Checked operator()(const PutLimits& c) const {
        if (Checked checked = c.of_user ? user(c.name) : vhost(c.name)) return checked;
        if (Checked checked = invalid_if(fault_in_limits(c))) return checked;
        if (require_ == Require::nothing || c.of_user) return {};
        if (!topology_.definitions(c.name).limits.empty()) return {};
        return refusal(AdminOutcome::not_found, c.name);
    }
    Checked operator()(const PutExchange& c) const {
        if (Checked checked = vhost(c.vhost)) return checked;
        if (routing_type(c.type, c.arguments)) return {};
        return refusal(AdminOutcome::invalid, fmt::format("unknown exchange type '{}'", c.type));
    }
    Checked operator()(const PutQueue& c) const { return vhost(c.vhost); }
    Checked operator()(const PutBinding& c) const {
        if (Checked checked = vhost(c.vhost)) return checked;
        const VirtualHost& vhost = *topology_.find_vhost(c.vhost);
        if (!vhost.find_exchange(c.source) && c.source != kEventExchange)
            return missing("exchange", c.source, c.vhost);
        if (c.to_queue && !vhost.find_queue(c.destination))
            return missing("queue", c.destination, c.vhost);
        if (!c.to_queue && (!vhost.find_exchange(c.destination) || c.destination == kEventExchange))
            return missing("exchange", c.destination, c.vhost);
        return {};
    }
    Checked operator()(const PutGlobalParameter& c) const {
        if (c.name != kReplicateParameter || read_replicate(c.value)) return {};
        return refusal(
            AdminOutcome::invalid,
            fmt::format(
                "{} must be \"none\", \"quorum\", \"policy\" or \"durable\"", kReplicateParameter));
    }
    Checked operator()(const BeginSeed&) const { return {}; }
    Checked operator()(const ForgetNode&) const { return {}; }
    Checked operator()(const BeginRun&) const { return {}; }
    Checked operator()(const FoundShards&) const { return {}; }
    Checked operator()(const ChangeShard&) const { return {}; }
    Checked operator()(const RaiseFeatureLevel&) const { return {}; }
    Checked operator()(const NoteApplied&) const { return {}; }
    Checked operator()(const DeleteGlobalParameter& c) const {
        if (topology_.global_parameters().contains(c.name)) return {};
        return gone(AdminOutcome::not_found, c.name);
    }
    template <class DeleteTopology>
    Checked operator()(const DeleteTopology& c) const {
        return vhost(c.vhost);
    }

private:
    Checked put(bool exists, const Bytes& name) const {
        if (!exists || require_ != Require::absent) return {};
        return refusal(AdminOutcome::exists, name);
    }
    Checked gone(AdminOutcome outcome, const Bytes& name) const {
        if (require_ != Require::present) return {};
        return refusal(outcome, name);
    }
    Checked user(const Bytes& name) const {
        if (topology_.find_user(name)) return {};
        return refusal(AdminOutcome::no_such_user, name);
    }
    Checked vhost(const Bytes& name) const {
        if (topology_.find_vhost(name)) return {};
        return refusal(AdminOutcome::no_such_vhost, name);
    }
    template <class Command>
    Checked user_and_vhost(const Command& c) const {
        if (Checked checked = user(c.user)) return checked;
        return vhost(c.vhost);
    }
    static Checked invalid_if(Bytes fault) {
        if (fault.empty()) return {};
        return refusal(AdminOutcome::invalid, std::move(fault));
    }
    static Checked missing(ByteView kind, ByteView name, ByteView vhost) {
        return refusal(
            AdminOutcome::not_found, fmt::format("no {} '{}' in vhost '{}'", kind, name, vhost));
    }

    const Topology& topology_;
    Require require_;
};

}  // namespace

std::optional<AdminReply> refuse(
    const Topology& topology, const MetadataCommand& command, Require require) {
    return std::visit(Check(topology, require), command);
}

}  // namespace lvt::broker
