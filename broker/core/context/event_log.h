// EventLog: the events of one turn, which EventExchange publishes to amq.rabbitmq.event.
#pragma once

#include "broker/core/topology/topology.h"

#include <deque>
#include <utility>

namespace lvt::broker {

class EventLog {
public:
    struct Event {
        /// The routing key is a string literal.
        ShortView key;
        amqp::Table headers;
    };

    /// Names the user behind the changes of the topology that are applied during its lifetime.
    class Actor {
    public:
        Actor(EventLog& log, ByteView user)
            : log_(log), outer_(std::exchange(log.actor_, Bytes(user))) {}
        ~Actor() { log_.actor_ = std::move(outer_); }
        Actor(const Actor&) = delete;
        Actor& operator=(const Actor&) = delete;

    private:
        EventLog& log_;
        Bytes outer_;
    };

    explicit EventLog(const Topology& topology) : topology_(topology) {}

    /// Returns whether anything is bound to the event exchange. Otherwise callers add no events.
    bool is_wanted() const {
        const VirtualHost* const vhost = topology_.event_vhost();
        return vhost && !vhost->find_exchange(kEventExchange)->bindings().empty();
    }
    /// Adds an event, and returns its headers for the caller to complete.
    amqp::Table& add(ByteView key, ByteView user) {
        events_.push_back({ShortView::asserted(key), {}});
        return events_.back().headers.add_string(
            "user_who_performed_action", user.empty() ? "rmq-internal" : user);
    }
    /// Adds an event of the current Actor.
    amqp::Table& add(ByteView key) { return add(key, actor_); }
    bool empty() const { return events_.empty(); }
    std::deque<Event>& events() { return events_; }

    /// This node applies a change that it has proposed. Each change of a cluster is reported only
    /// by its proposer.
    bool applies_own_proposal = false;

private:
    const Topology& topology_;
    Bytes actor_;
    std::deque<Event> events_;
};

}  // namespace lvt::broker
