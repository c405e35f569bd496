#include "broker/app/control/replica_requests.h"

#include "broker/app/control/quorum_control.h"

#include <boost/json/parse.hpp>

#include <memory>
#include <utility>

namespace lvt::broker {

ReplicaRequests make_replica_requests(
    const Core& core, CoreThread& thread, const Members& members, const std::string& node,
    ReplicaControl::Cluster cluster) {
    const auto quorum = std::make_shared<QuorumControl>(core, thread, members, node);
    const auto replicas = std::make_shared<ReplicaControl>(core, thread, node, std::move(cluster));
    return [quorum, replicas](
               const std::string& verb, const boost::json::object& args, ReplicaDone done) {
        ControlHandler::Done answer = [done = std::move(done)](ControlAnswer reply) {
            boost::system::error_code error;
            if (!reply.serialized.empty())
                reply.value = boost::json::parse(reply.serialized, error);
            done(std::move(reply.value), reply.error);
        };
        if (!quorum->operate(verb, args, answer)) replicas->operate(verb, args, answer);
    };
}

}  // namespace lvt::broker
