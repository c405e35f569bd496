#include "broker/control/replica_requests.h"

#include "broker/control/verb_groups.h"
#include "broker/core/api/nested_json.h"

namespace lvt::broker {

ReplicaRequests make_replica_requests(
    const Core& core, CoreThread& thread, const Members& members, const std::string& node,
    std::function<std::optional<ClusterStatus>()> cluster) {
    const auto table =
        std::make_shared<VerbTable>(ControlNode{core, thread, members, node, std::move(cluster)});
    table->add(quorum_control_verbs(thread.loop()));
    table->add(replica_control_verbs(thread.loop()));
    return [table](const std::string& verb, const boost::json::object& args, ReplicaDone done) {
        table->run(verb, args, [done = std::move(done)](ControlAnswer reply) {
            if (!reply.serialized.empty()) reply.value = parse_nested_json(reply.serialized);
            done(std::move(reply.value), reply.error);
        });
    };
}

}  // namespace lvt::broker
