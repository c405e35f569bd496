// TestNodes runs the nodes of a test broker in this process. Each keeps its ports and its store
// while it is stopped, crashed and started.
#pragma once

#include "broker/app/test_broker/test_files.h"
#include "broker/app/test_broker/test_network.h"
#include "broker/app/test_broker/test_settings.h"
#include "leveret/broker.h"
#include "protocol/base/clock.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/owned_fd.h"

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace lvt::testkit {
class Kit;
}  // namespace lvt::testkit

namespace lvt::broker {

class Topology;

struct TestNodeStatus {
    std::string name;
    std::string amqp_url;
    std::string management_url;
    /// This has the URLs of the features under their JSON keys. One without a listener is empty.
    std::map<std::string, std::string> feature_urls;
    /// `leveret ctl --data-dir` takes it. It is empty if the node has no control socket.
    std::string ctl_dir;
    /// It is "running", "starting" or "stopped".
    const char* state = "stopped";
    bool isolated = false;
    /// This says why the node has stopped by itself. It is usually empty.
    std::string failure;
};

/// Any thread but those of the nodes may call it. A node index must be below size().
class TestNodes {
public:
    /// The arguments must outlive it.
    TestNodes(testkit::Kit& kit, TestNetwork& network, LogSink& log);
    /// Crashes all nodes. Requires that no call is in progress.
    ~TestNodes();
    TestNodes(const TestNodes&) = delete;
    TestNodes& operator=(const TestNodes&) = delete;

    /// Creates and starts the nodes, and returns when clients can connect to all of them.
    [[nodiscard]] Result<void> open(const TestSettings& settings, const TestFiles& files);
    /// Ends all present and later waits.
    void close();

    unsigned size() const { return static_cast<unsigned>(nodes_.size()); }
    const Config& config() const;
    TestNodeStatus status(unsigned index) const;

    /// Returns a client inside the first node.
    leveret::Result<leveret::Client> connect(const leveret::ClientOptions& options);

    void stop(unsigned index, bool crash);
    /// Waits until clients can connect, unless the node has no majority to join.
    [[nodiscard]] Result<void> start(unsigned index);
    void isolate(unsigned index);
    [[nodiscard]] Result<void> heal();
    /// Heals all links, starts all nodes, and waits until every queue has a leader.
    [[nodiscard]] Result<void> restore();

    /// Waits until a running node that is not isolated has the queue's messages, and returns its
    /// index. Returns nothing after the timeout, and not_found if there is no such queue.
    [[nodiscard]] Result<std::optional<unsigned>> leader_of(
        const std::string& vhost, const std::string& queue, Milliseconds timeout);
    /// Gives the socket to the HTTP API of a running node, preferably one that is not isolated.
    /// Returns false if there is none.
    bool serve_api(OwnedFd socket);

private:
    struct Node;

    Result<void> launch(unsigned index);
    void halt(Node& node, bool crash);
    void refresh_links();
    Result<void> await_ready();
    /// Runs `read` on the node's core thread. Returns nothing if the node is down or isolated.
    std::optional<int> read_topology(unsigned index, std::function<int(const Topology&)> read);
    /// Repeats `is_done` until it returns true, and returns false if that takes too long.
    bool poll(Milliseconds timeout, const std::function<bool()>& is_done);

    testkit::Kit& kit_;
    TestNetwork& network_;
    LogSink& log_;
    SystemClock clock_;
    /// It is held during a start or a stop, and is locked before mutex_.
    std::mutex change_mutex_;
    /// It guards the nodes' applications and states, and closed_.
    mutable std::mutex mutex_;
    std::condition_variable changed_;
    bool closed_ = false;
    std::vector<std::unique_ptr<Node>> nodes_;
};

}  // namespace lvt::broker
