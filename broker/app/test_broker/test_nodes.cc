#include "broker/app/test_broker/test_nodes.h"

#include "broker/app/application.h"
#include "broker/app/embedding.h"
#include "broker/app/test_broker/reserved_port.h"
#include "broker/core/topology/topology.h"
#include "broker/node/node_memory.h"
#include "broker/testkit/kit.h"
#include "broker/testkit/kit_state.h"
#include "leveret/client.h"
#include "protocol/base/random.h"

#include <fmt/format.h>

#include <algorithm>
#include <future>
#include <utility>

namespace lvt::broker {
namespace {

/// A node that has a majority is ready long before this, even on a very busy machine.
constexpr Milliseconds kReadyTimeout{60'000};
constexpr Milliseconds kPollInterval{5};

std::string local_http_url(const ListenAddress& address) {
    return "http://" + local_authority(address.host, address.port);
}

/// Returns the URL of the first listener of this kind, or an empty string.
std::string protocol_url(const ProtocolPorts& ports, std::string_view name, bool is_web) {
    const auto one = std::ranges::find(ports.listeners, is_web, &ProtocolListener::is_web);
    if (one == ports.listeners.end()) return {};
    return fmt::format(
        "{}{}://{}{}",
        is_web ? "ws" : name,
        one->tls ? "s" : "",
        local_authority(one->address.host, one->address.port),
        is_web ? ports.web_path : "");
}

std::map<std::string, std::string> feature_urls(const Config& config) {
    std::map<std::string, std::string> out;
    for (const auto& [name, ports] : config.http_ports)
        out[name + "_url"] = local_http_url(*ports.listener);
    for (const auto& [name, ports] : config.protocols) {
        out[name + "_url"] = protocol_url(ports, name, false);
        out["web_" + name + "_url"] = protocol_url(ports, name, true);
    }
    return out;
}

/// Makes all listeners of all protocols use TLS, so that no test passes without it.
void use_tls(Config& config, const TestFiles& files) {
    for (ListenAddress& address : std::exchange(config.listeners, {}))
        config.tls_listeners.push_back(std::move(address));
    config.tls.identity = {};
    config.tls.identity.certfile = files.server_file();
    for (auto& [name, ports] : config.protocols) {
        ports.web_tls = config.tls;
        for (ProtocolListener& one : ports.listeners) one.tls = true;
    }
}

}  // namespace

struct TestNodes::Node {
    Node(LogSink& sink, const Clock& clock) : log(sink, clock) {}

    bool is_up() const { return application && status.failure.empty(); }
    bool is_linked() const { return is_up() && !status.isolated; }

    Config config;
    bool is_embedded = false;
    std::vector<ReservedPort> ports;
    NodeMemory memory;
    RecentLog log;
    TestNodeStatus status;
    bool is_ready = false;
    std::unique_ptr<Application> application;
};

TestNodes::TestNodes(testkit::Kit& kit, TestNetwork& network, LogSink& log)
    : kit_(kit), network_(network), log_(log) {}

TestNodes::~TestNodes() {
    for (const auto& node : nodes_) halt(*node, true);
}

Result<void> TestNodes::open(const TestSettings& settings, const TestFiles& files) {
    const auto keep =
        [](Node& node, ListenAddress& address, Result<ReservedPort> reserved) -> Result<void> {
        if (reserved.has_error()) return std::move(reserved).error();
        address.port = reserved->port();
        node.ports.push_back(std::move(*reserved));
        return {};
    };
    TestPeers peers{{}, SystemRandom().name()};
    for (unsigned i = 0; i < settings.nodes; ++i) {
        Node& node = *nodes_.emplace_back(std::make_unique<Node>(log_, clock_));
        if (settings.nodes == 1) break;
        ListenAddress address{"127.0.0.1", 0};
        LVT_TRY(keep(node, address, ReservedPort::reserve(address)));
        peers.ports.push_back(address.port);
    }
    for (unsigned i = 0; i < size(); ++i) {
        Node& node = *nodes_[i];
        LVT_TRY_ASSIGN(node.config, test_node_config(settings, network_.host(), i, peers));
        node.is_embedded = settings.is_embedded;
        if (settings.tls) use_tls(node.config, files);
        node.status.ctl_dir = files.make_directory(i).string();
        for (ListenAddress* const address : client_addresses(node.config))
            LVT_TRY(keep(node, *address, network_.reserve(*address)));
        node.status.management_url =
            network_.public_url(local_http_url(*node.config.management.listener));
        for (const auto& [key, url] : feature_urls(node.config))
            node.status.feature_urls[key] = network_.public_url(url);
    }
    for (const std::string& line : config().warnings) log_.write(LogLevel::warning, line);
    for (unsigned i = 0; i < size(); ++i) LVT_TRY(launch(i));
    refresh_links();
    LVT_TRY(await_ready());
    // A node may have failed before the wait began, for example in the import of definitions.
    for (unsigned i = 0; i < size(); ++i)
        if (std::string failure = status(i).failure; !failure.empty())
            return Error{ErrorKind::invalid, std::move(failure)};
    return {};
}

void TestNodes::close() {
    const std::lock_guard lock(mutex_);
    closed_ = true;
    changed_.notify_all();
}

const Config& TestNodes::config() const { return nodes_.front()->config; }

TestNodeStatus TestNodes::status(unsigned index) const {
    const std::lock_guard lock(mutex_);
    const Node& node = *nodes_[index];
    TestNodeStatus out = node.status;
    if (node.is_up()) out.state = node.is_ready ? "running" : "starting";
    return out;
}

/// Starts the node unless it is up, and does not wait for it.
Result<void> TestNodes::launch(unsigned index) {
    const std::lock_guard changing(change_mutex_);
    Node& node = *nodes_[index];
    if (const std::lock_guard lock(mutex_); node.is_up()) return {};
    halt(node, true);
    bool is_restart = false;
    {
        const std::lock_guard lock(mutex_);
        is_restart = !node.status.amqp_url.empty();
        node.is_ready = false;
        node.status.failure.clear();
        node.memory.starts_isolated = node.status.isolated;
    }
    if (is_restart) kit_.note_node(index, "start");
    ApplicationOptions options;
    options.config = node.config;
    options.log = &node.log;
    options.is_embedded = node.is_embedded;
    options.memory = &node.memory;
    options.message_clock = &kit_.state().clock;
    options.kit = &kit_;
    options.kit_node = index;
    options.control_directory = node.status.ctl_dir;
    options.on_ready = [this, &node] {
        const std::lock_guard lock(mutex_);
        node.is_ready = true;
        changed_.notify_all();
    };
    options.on_fatal = [this, &node](Error error) {
        const std::lock_guard lock(mutex_);
        node.status.failure = std::move(error.message);
        changed_.notify_all();
    };
    for (const ReservedPort& port : node.ports) port.set_shared(true);
    LVT_TRY_ASSIGN(std::unique_ptr<Application> started, Application::start(options));
    const std::lock_guard lock(mutex_);
    node.application = std::move(started);
    node.status.name = node.application->config().node_name;
    node.status.amqp_url = network_.public_url(local_amqp_url(*node.application));
    return {};
}

void TestNodes::halt(Node& node, bool crash) {
    std::unique_ptr<Application> application;
    {
        const std::lock_guard lock(mutex_);
        application.swap(node.application);
        changed_.notify_all();
    }
    if (application && crash) application->crash();
    application.reset();
    for (const ReservedPort& port : node.ports) port.set_shared(false);
}

leveret::Result<leveret::Client> TestNodes::connect(const leveret::ClientOptions& options) {
    const std::lock_guard changing(change_mutex_);
    Application* const application = nodes_.front()->application.get();
    if (!application) return leveret::Error{"the node is stopped", leveret::ErrorCode::closed};
    return connect_in_process(*application, options);
}

void TestNodes::stop(unsigned index, bool crash) {
    const std::lock_guard changing(change_mutex_);
    if (!nodes_[index]->application) return;
    kit_.prepare_outage(index, false);
    kit_.note_node(index, crash ? "crash" : "stop");
    halt(*nodes_[index], crash);
}

Result<void> TestNodes::start(unsigned index) {
    LVT_TRY(launch(index));
    refresh_links();
    LVT_TRY(await_ready());
    if (std::string failure = status(index).failure; !failure.empty())
        return Error{ErrorKind::io, std::move(failure)};
    return {};
}

void TestNodes::isolate(unsigned index) {
    const std::lock_guard changing(change_mutex_);
    if (const std::lock_guard lock(mutex_); std::exchange(nodes_[index]->status.isolated, true))
        return;
    kit_.prepare_outage(index, true);
    kit_.note_isolated(index, true);
    refresh_links();
}

Result<void> TestNodes::heal() {
    for (unsigned i = 0; i < size(); ++i) {
        const std::lock_guard changing(change_mutex_);
        if (const std::lock_guard lock(mutex_); !std::exchange(nodes_[i]->status.isolated, false))
            continue;
        kit_.note_isolated(i, false);
        refresh_links();
    }
    return await_ready();
}

/// Applies the isolation, and lets the other nodes dial at once.
void TestNodes::refresh_links() {
    const std::lock_guard lock(mutex_);
    for (const auto& node : nodes_)
        if (node->is_up()) node->application->set_isolated(node->status.isolated);
}

/// Waits for the nodes that can reach each other, if they are a majority.
Result<void> TestNodes::await_ready() {
    std::unique_lock lock(mutex_);
    const auto is_over = [this] {
        std::size_t linked = 0;
        std::size_t ready = 0;
        for (const auto& node : nodes_) {
            if (!node->is_linked()) continue;
            ++linked;
            if (node->is_ready) ++ready;
        }
        return closed_ || ready == linked || 2 * linked <= nodes_.size();
    };
    if (changed_.wait_for(lock, kReadyTimeout, is_over) && !closed_) return {};
    return Error{ErrorKind::io, closed_ ? "the test broker is stopping" : "a node is not ready"};
}

Result<void> TestNodes::restore() {
    for (unsigned i = 0; i < size(); ++i) LVT_TRY(launch(i));
    LVT_TRY(heal());
    if (size() == 1) return {};
    const auto count_leaderless = [](const Topology& topology) {
        int count = 0;
        topology.for_each_entry([&](const QueueEntry& queue) {
            if (queue.replicated && queue.server.value() == 0) ++count;
        });
        return count;
    };
    const auto all_have_leaders = [&] {
        for (unsigned i = 0; i < size(); ++i)
            if (read_topology(i, count_leaderless) != 0) return false;
        return true;
    };
    if (poll(kLeaderTimeout, all_have_leaders)) return {};
    return Error{ErrorKind::io, "some queues have no leader"};
}

Result<std::optional<unsigned>> TestNodes::leader_of(
    const std::string& vhost, const std::string& queue, Milliseconds timeout) {
    enum : int { missing, elsewhere, here };
    const auto locate = [vhost, queue](const Topology& topology) -> int {
        const VirtualHost* const host = topology.find_vhost(vhost);
        const QueueEntry* const entry = host ? host->find_queue(queue) : nullptr;
        if (!entry) return missing;
        return entry->here ? here : elsewhere;
    };
    std::optional<unsigned> leader;
    const bool is_decided = poll(timeout, [&] {
        std::optional<int> best;
        for (unsigned i = 0; i < size() && !leader; ++i) {
            best = std::max(best, read_topology(i, locate));
            if (best == here) leader = i;
        }
        return leader || best == missing;
    });
    if (leader || !is_decided) return leader;
    return Error{ErrorKind::not_found, fmt::format("no queue '{}' in vhost '{}'", queue, vhost)};
}

std::optional<int> TestNodes::read_topology(
    unsigned index, std::function<int(const Topology&)> read) {
    auto promise = std::make_shared<std::promise<int>>();
    std::future<int> result = promise->get_future();
    {
        const std::lock_guard lock(mutex_);
        const Node& node = *nodes_[index];
        if (!node.is_linked() || !node.is_ready) return std::nullopt;
        node.application->core_thread().call([promise, read = std::move(read)](Core& core, Time) {
            promise->set_value(read(core.topology()));
        });
    }
    // A node that stops never runs the call.
    while (result.wait_for(kPollInterval) != std::future_status::ready) {
        const std::lock_guard lock(mutex_);
        if (promise.use_count() == 1 || !nodes_[index]->is_up()) break;
    }
    if (result.wait_for(Milliseconds(0)) != std::future_status::ready) return std::nullopt;
    return result.get();
}

bool TestNodes::poll(Milliseconds timeout, const std::function<bool()>& is_done) {
    const Milliseconds deadline = clock_.now().monotonic + timeout;
    while (!is_done()) {
        std::unique_lock lock(mutex_);
        if (closed_ || clock_.now().monotonic >= deadline) return false;
        changed_.wait_for(lock, kPollInterval);
    }
    return true;
}

bool TestNodes::serve_api(OwnedFd socket) {
    const std::lock_guard lock(mutex_);
    for (const bool isolated : {false, true}) {
        for (const auto& node : nodes_) {
            if (!node->is_up() || !node->is_ready || node->status.isolated != isolated) continue;
            node->application->adopt_http_owner(std::move(socket));
            return true;
        }
    }
    return false;
}

}  // namespace lvt::broker
