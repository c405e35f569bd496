// Nodes: the running nodes of a kit. It runs actions on their threads.
#pragma once

#include "broker/testkit/node_probe.h"

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <set>

namespace lvt::testkit {

/// Any thread may use it, but for_each() and pause() must not be called on a node's.
class Nodes {
public:
    void attach(NodeProbe& probe);
    /// Must be called when the node's loop has ended for good.
    void detach(const NodeProbe& probe);
    /// Returns the number of nodes that have ever run.
    std::size_t size() const;
    void set_isolated(unsigned node, bool isolated);
    bool is_isolated(unsigned node) const;

    /// Runs the action on the thread of one node after the other, and waits for it. A node that
    /// stops meanwhile is left out.
    void for_each(const std::function<void(NodeProbe&)>& action);
    /// Waits for this time, or until close().
    void pause(Milliseconds duration);
    void close();
    bool is_closed() const;

private:
    mutable std::mutex mutex_;
    std::condition_variable changed_;
    /// Each attach() uses a new key.
    std::map<std::uint64_t, NodeProbe*> running_;
    std::uint64_t last_key_ = 0;
    std::set<unsigned> known_;
    std::set<unsigned> isolated_;
    bool closed_ = false;
};

}  // namespace lvt::testkit
