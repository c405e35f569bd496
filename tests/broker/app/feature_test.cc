// Adds a small protocol and a small service. Apart from their own code, they need one entry each in
// the list of features.
#include "broker/app/feature_list.h"
#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/takers.h"
#include "broker/service/protocol_listeners.h"
#include "leveret/broker.h"
#include "leveret/client.h"
#include "tests/broker/net/client_socket.h"
#include "tests/broker/net/lanes/line_session.h"

#include <gtest/gtest.h>

#include <mutex>

namespace lvt::broker {
namespace {

class LineService final : public Service {
public:
    explicit LineService(NodeContext& node) : node_(node) {}

    Result<void> bind() override {
        const auto make_session = [](SessionParts parts) {
            return std::make_unique<LineSession>(std::move(parts));
        };
        return listen_for_protocol(node_, "line", make_session, {});
    }

private:
    NodeContext& node_;
};

constinit const Feature kLineFeature{
    .name = "line",
    .title = "line protocol",
    .protocol = DefaultPorts{},
    .make_service = [](NodeContext& node) -> std::unique_ptr<Service> {
        return std::make_unique<LineService>(node);
    }};

struct RosterConfig {
    std::string prefix;
};

/// Logs each port of the node after a configured prefix.
class RosterService final : public Service {
public:
    explicit RosterService(NodeContext& node) : node_(node) {}

    void start() override {
        const std::string& prefix = node_.config.of<RosterConfig>().prefix;
        for (const PortDescription& port : node_.describe().ports)
            node_.log.log(LogLevel::warning, "{} {} {}", prefix, port.protocol, port.address);
    }

private:
    NodeContext& node_;
};

const KeyRule kRosterKeys[] = {
    {"roster.prefix", nullptr, [](Draft& draft, const std::string&, const std::string& value) {
         return take_text(value, 8, draft.config.change<RosterConfig>().prefix);
     }}};

constinit const Feature kRosterFeature{
    .name = "roster",
    .title = "roster",
    .key_rules = [] { return std::span<const KeyRule>(kRosterKeys); },
    .is_wanted =
        [](const ApplicationOptions& options) {
            return !options.config.of<RosterConfig>().prefix.empty();
        },
    .make_service = [](NodeContext& node) -> std::unique_ptr<Service> {
        return std::make_unique<RosterService>(node);
    }};

class AddedFeatures : public testing::Test {
protected:
    AddedFeatures() { install_built_in_features(std::array{&kLineFeature, &kRosterFeature}); }

    leveret::Result<leveret::Broker> start(std::map<std::string, std::string> settings) {
        const auto log = [this](leveret::LogLevel, std::string_view line) {
            const std::scoped_lock lock(mutex_);
            lines_.emplace_back(line);
        };
        return leveret::Broker::start({.settings = std::move(settings), .log = log});
    }
    /// Returns the rest of the first line of the log that has this start, or an empty string.
    std::string logged_after(std::string_view start) {
        const std::scoped_lock lock(mutex_);
        for (const std::string& line : lines_)
            if (line.starts_with(start)) return line.substr(start.size());
        return {};
    }

private:
    std::mutex mutex_;
    std::vector<std::string> lines_;
};

TEST_F(AddedFeatures, AProtocolGetsItsKeysAndItsPortAndReachesTheQueues) {
    leveret::Broker broker =
        start({{"line.listeners.tcp.1", "127.0.0.1:0"}, {"roster.prefix", "port"}}).value();
    const std::string port = logged_after("port line 127.0.0.1:");
    ASSERT_FALSE(port.empty());
    ClientSocket device(static_cast<std::uint16_t>(std::stoi(port)));

    device.send("login guest guest\n");
    std::string welcome;
    while (!welcome.ends_with('\n') && welcome.size() < 100) welcome += device.receive(1).at(0);
    broker.connect().value().publish({.routing_key = "lines", .body = "hello"}).value();

    EXPECT_TRUE(welcome.starts_with("welcome guest"));
    EXPECT_EQ(device.receive(14), "message hello\n");
}

TEST_F(AddedFeatures, TheKeyOfAServiceIsChecked) {
    const leveret::Result<leveret::Broker> broker = start({{"roster.prefix", "far too long"}});

    ASSERT_FALSE(broker.has_value());
    EXPECT_NE(broker.error().message.find("roster.prefix"), std::string::npos);
}

TEST_F(AddedFeatures, AServiceThatIsNotWantedDoesNotRun) {
    const leveret::Broker broker = start({}).value();

    EXPECT_EQ(logged_after(" amqp "), "");
}

}  // namespace
}  // namespace lvt::broker
