#include "tests/broker/client/site.h"

#include <array>
#include <cstdlib>
#include <thread>

namespace leveret::test {

namespace {

std::string loopback(std::uint16_t port) { return "127.0.0.1:" + std::to_string(port); }

}  // namespace

std::string name_of(Place place) {
    constexpr std::array names{
        "in_process",
        "in_process_with_lanes",
        "network",
        "tls",
        "cluster_member",
        "cluster",
        "crashing_cluster",
        "external"};
    return names.at(static_cast<std::size_t>(place));
}

Site::Site(Place place, const std::map<std::string, std::string>& settings) : place_(place) {
    if (place == Place::external) {
        urls_ = {std::getenv("LEVERET_URL")};
        return;
    }
    if (place == Place::crashing_cluster) {
        TestOptions options;
        options.like = "leveret";
        options.nodes = 3;
        kit_ = TestBroker::start(std::move(options)).value();
        for (unsigned i = 0; i < 3; ++i) urls_.push_back(kit_->node(i).amqp_uri());
        return;
    }
    auto common = settings;
    common["io_threads"] = place == Place::in_process_with_lanes ? "2" : "0";
    if (place != Place::cluster && place != Place::cluster_member) {
        add_node(common);
        nodes_.front().broker = Broker::start(nodes_.front().options).value();
        return;
    }
    common["cluster.secret"] = "the secret of this test's cluster";
    common["cluster_formation.peer_discovery_backend"] = "classic_config";
    common["cluster_formation.target_cluster_size_hint"] = "3";
    const std::string peers = "cluster_formation.classic_config.nodes.";
    for (const std::string number : {"1", "2", "3"})
        common[peers + number] = loopback(reserve_port());
    for (const std::string number : {"1", "2", "3"}) {
        common["cluster.listener"] = common[peers + number];
        common["node_name"] = "rabbit@node" + number;
        add_node(common);
    }
    std::vector<std::jthread> starts;
    starts.reserve(nodes_.size());
    for (Node& node : nodes_)
        starts.emplace_back([&node] { node.broker = Broker::start(node.options).value(); });
}

Site::~Site() {
    std::vector<std::jthread> stops;
    stops.reserve(nodes_.size());
    for (Node& node : nodes_) stops.emplace_back([&node] { node.broker.reset(); });
}

std::uint16_t Site::reserve_port() {
    return ports_.emplace_back(lvt::broker::ReservedPort::reserve({"127.0.0.1", 0}).value()).port();
}

void Site::add_node(std::map<std::string, std::string> settings) {
    BrokerOptions options;
    const std::string address = loopback(reserve_port());
    if (place_ == Place::network || place_ == Place::cluster) {
        settings["listeners.tcp.default"] = address;
        urls_.push_back("amqp://" + address);
    } else if (place_ == Place::tls) {
        files_.issue("server", "IP:127.0.0.1");
        settings["listeners.ssl.default"] = address;
        settings["ssl_options.certfile"] = files_.certificate("server");
        settings["ssl_options.keyfile"] = files_.key("server");
        urls_.push_back("amqps://" + address + "?cacertfile=" + files_.authority().string());
    }
    options.listen = settings.contains("listeners.tcp.default");
    options.settings = std::move(settings);
    if (kMayUseDisk && place_ != Place::in_process_with_lanes)
        options.data_dir = files_.directory() / std::to_string(nodes_.size());
    nodes_.push_back({std::move(options), std::nullopt});
}

Result<Client> Site::try_connect(ClientOptions options) {
    if (options.timeout == ClientOptions().timeout) options.timeout = kPatience;
    return urls_.empty() ? broker().connect(options) : Client::connect_any(urls_, options);
}

bool Site::can_disconnect() const {
    return place_ == Place::external ? std::getenv("LEVERET_DISCONNECT") != nullptr
                                     : !urls_.empty();
}

void Site::back_up() {
    const auto directory = files_.directory() / "backup";
    broker().backup(directory).value();
    nodes_.front().options.data_dir = directory;
}

void Site::disturb(const std::function<void(Client&)>& meanwhile) {
    if (place_ == Place::external && can_disconnect()) {
        // NOLINTNEXTLINE(bugprone-command-processor): the test's user has given this command.
        if (std::system(std::getenv("LEVERET_DISCONNECT")) != 0)
            throw std::runtime_error("LEVERET_DISCONNECT has failed");
    }
    for (unsigned i = 0; kit_ && i < urls_.size(); ++i) {
        kit_->node(i).crash();
        kit_->node(i).start();
    }
    const bool is_alone = nodes_.size() == 1 && !urls_.empty();
    if (meanwhile && is_alone) {
        // Without a listener, the other clients cannot come back.
        BrokerOptions hidden{.data_dir = nodes_.front().options.data_dir, .listen = false};
        nodes_.front().broker.reset();
        Broker alone = Broker::start(std::move(hidden)).value();
        Client client = alone.connect({.timeout = kPatience}).value();
        meanwhile(client);
    }
    for (std::size_t i = urls_.empty() ? 1 : 0; i < nodes_.size(); ++i) {
        nodes_[i].broker.reset();
        nodes_[i].broker = Broker::start(nodes_[i].options).value();
    }
    if (!meanwhile || is_alone) return;
    Client client = connect();
    meanwhile(client);
}

std::string take_body(Client& client, const std::string& queue) {
    std::optional<Delivery> got = client.get(queue, kPatience).value();
    if (!got) return "no message";
    got->ack();
    return std::string(got->body());
}

}  // namespace leveret::test
