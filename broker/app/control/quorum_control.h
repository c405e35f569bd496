// QuorumControl handles the verbs of `rabbitmq-queues` that inspect replicated queues or move their
// leaders. It runs on the core's thread.
#pragma once

#include "broker/app/node/condition_timer.h"
#include "broker/core/core.h"
#include "broker/ctl/control_server.h"
#include "broker/management/views/members.h"
#include "broker/net/amqp/core_thread.h"

#include <boost/json/object.hpp>

#include <functional>
#include <string>
#include <vector>

namespace lvt::broker {

class QuorumControl {
public:
    /// The references must outlive this object and its requests. `node` is this node's name.
    QuorumControl(const Core& core, CoreThread& thread, Members members, std::string node)
        : core_(core),
          thread_(thread),
          members_(std::move(members)),
          node_(std::move(node)),
          timer_(thread.loop()) {}

    /// Calls `done` once, or returns false without calling it if the verb is another one.
    bool operate(
        const std::string& verb, const boost::json::object& args, ControlHandler::Done& done);

private:
    /// Identifies the wanted message by the number of messages before it.
    struct Peek {
        Bytes vhost;
        Bytes queue;
        std::uint64_t before = 0;
    };

    void quorum_status(const boost::json::object& args, const ControlHandler::Done& done);
    void peek(const boost::json::object& args, const ControlHandler::Done& done);
    void peek_from(storage::Seq from, const Peek& peek, const ControlHandler::Done& done);
    void rebalance(const boost::json::object& args, const ControlHandler::Done& done);
    /// Elects another leader for the stream's shard, and replies with its name.
    void restart_stream(const boost::json::object& args, const ControlHandler::Done& done);
    /// Calls `done` with true when the leaders have moved, or with false after a timeout.
    void move_leaders(const std::vector<HandOverShard>& plan, std::function<void(bool)> done);
    void reclaim_memory(const boost::json::object& args, const ControlHandler::Done& done);

    // These handle requests from other members.

    /// Reports the state of this node's replica of a shard.
    ControlAnswer shard_status(const boost::json::object& args) const;
    void hand_over_shard(const boost::json::object& args, const ControlHandler::Done& done);
    void shorten_shard_log(cluster::NodeId shard, const ControlHandler::Done& done);

    const Core& core_;
    CoreThread& thread_;
    const Members members_;
    const std::string node_;
    ConditionTimer timer_;
    bool rebalances_ = false;
};

}  // namespace lvt::broker
