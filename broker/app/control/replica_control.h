// ReplicaControl handles the verbs of `rabbitmq-queues` that add and remove replicas. A change
// applies to a whole shard, with all of its queues. It runs on the core's thread.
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

    /// The references must outlive this object and its requests. `node` is this node's name.
    /// `cluster` returns nothing on a standalone broker.
    ReplicaControl(const Core& core, CoreThread& thread, std::string node, Cluster cluster)
        : core_(core),
          thread_(thread),
          node_(std::move(node)),
          cluster_(std::move(cluster)),
          timer_(thread.loop()) {}

    /// Calls `done` once, or returns false without calling it if the verb is another one.
    bool operate(
        const std::string& verb, const boost::json::object& args, ControlHandler::Done& done);

private:
    struct Found {
        cluster::NodeId id;
        bool running = false;
    };

    /// The result's ID is 0 if no node has that name.
    Found find_node(const std::string& name) const;
    void add_member(const boost::json::object& args, const ControlHandler::Done& done);
    void delete_member(const boost::json::object& args, const ControlHandler::Done& done);
    void grow(const boost::json::object& args, const ControlHandler::Done& done);
    void shrink(const boost::json::object& args, const ControlHandler::Done& done);
    /// Adds the node to these shards or removes it from them. Calls `done` when the change is
    /// committed and a removed node has left, or after a timeout.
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
