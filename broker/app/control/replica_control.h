// ReplicaControl: verbs of `rabbitmq-queues` that change which nodes keep replicated queues. What changes is a shard, with all of its queues. The core's thread
// only.
#pragma once

#include "broker/app/cluster/cluster_server.h"
#include "broker/app/node/condition_timer.h"
#include "broker/core/core.h"
#include "broker/ctl/control_server.h"
#include "broker/net/amqp/core_thread.h"

#include <boost/json/object.hpp>

#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

class ReplicaControl {
public:
    using Cluster = std::function<std::optional<ClusterStatus>()>;

    /// All must outlive it and what it has begun. `node`: the name of this one; `cluster`: nothing where there is none.
    ReplicaControl(const Core& core, CoreThread& thread, std::string node, Cluster cluster)
        : core_(core),
          thread_(thread),
          node_(std::move(node)),
          cluster_(std::move(cluster)),
          timer_(thread.loop()) {}

    /// `done` is called once. False, and nothing is called: no such verb.
    bool operate(
        const std::string& verb, const boost::json::object& args, ControlHandler::Done& done);

private:
    struct Found {
        cluster::NodeId id;
        bool running = false;
    };

    /// Id 0: no node is called so.
    Found find_node(const std::string& name) const;
    void add_member(const boost::json::object& args, const ControlHandler::Done& done);
    void delete_member(const boost::json::object& args, const ControlHandler::Done& done);
    void grow(const boost::json::object& args, const ControlHandler::Done& done);
    void shrink(const boost::json::object& args, const ControlHandler::Done& done);
    /// Has the node come to these shards or leave them. `done` is called when the cluster has agreed, and who leaves has left, or when that takes too long.
    void change(
        const std::vector<cluster::NodeId>& shards, cluster::NodeId node, ShardPart part,
        std::function<void()> done);
    bool is_changed(cluster::NodeId shard, cluster::NodeId node, ShardPart part) const;

    const Core& core_;
    CoreThread& thread_;
    const std::string node_;
    const Cluster cluster_;
    ConditionTimer timer_;
};

}  // namespace lvt::broker
