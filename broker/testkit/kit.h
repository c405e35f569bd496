// Kit: the record, settle, clock and faults of one test broker or test cluster.
//
// It outlives the nodes, so its state survives their crashes and restarts. A node takes part if its
// ApplicationOptions::kit points here. docs/testing-protocol.md describes requests and answers.
#pragma once

#include "broker/testkit/answer.h"
#include "broker/testkit/kit_options.h"

#include <boost/json/object.hpp>

#include <cstdint>
#include <memory>

namespace lvt::testkit {

struct KitState;

/// Any thread but those of a node may call it, and several may do so at once. The calls block.
class Kit {
public:
    explicit Kit(const KitOptions& options = {});
    /// Requires that all its nodes are destroyed, and that no call is in progress.
    ~Kit();
    Kit(const Kit&) = delete;
    Kit& operator=(const Kit&) = delete;

    /// Returns the events that match a filter. With `count`, it first waits for that many.
    Answer events(const boost::json::object& request);
    /// Returns the ready messages of a queue in the order of delivery, and changes nothing.
    Answer messages(const boost::json::object& request);
    /// Waits until a queue has a number of consumers.
    Answer consumers(const boost::json::object& request);
    /// Waits until all work is done, or says who holds what.
    Answer settle(const boost::json::object& request);
    /// Freezes, advances, resumes or just reads the time of messages and queues.
    Answer clock(const boost::json::object& request);

    Answer add_fault(const boost::json::object& rule);
    /// Lists the rules since the last reset, including the released ones.
    Answer faults();
    /// Ends the rule and everything that it holds back.
    Answer release_fault(std::uint64_t id);

    /// Releases and forgets all rules, empties the queues and the record, and resumes the clock.
    Answer reset();
    /// Returns the last events, the queues and the unfired rules, as data and as text.
    Answer report(const boost::json::object& request);

    /// Records an event of kind `node`, with an `action` such as "crash".
    void note_node(unsigned node, const char* action);
    /// Must be called before the node is stopped or crashed, or with `keeps_clients` isolated.
    void prepare_outage(unsigned node, bool keeps_clients);
    /// Records that the node's links are cut or restored. Settle ignores links that are cut.
    void note_isolated(unsigned node, bool isolated);
    /// Makes all waiting and later calls fail with `closed`.
    void close();

    /// Application connects a node to this.
    KitState& state() { return *state_; }

private:
    std::unique_ptr<KitState> state_;
};

}  // namespace lvt::testkit
