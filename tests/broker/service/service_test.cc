#include "broker/service/service.h"

#include "broker/amqp/connection.h"
#include "broker/app/embedding.h"
#include "broker/config/load/load_config.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

class NodeContextTest : public testing::Test {
protected:
    ApplicationOptions options() {
        ConfigSources sources;
        sources.machine = measure_machine();
        sources.ephemeral = true;
        return {.config = load_config(sources).value(), .log = &log_};
    }

    SystemClock clock_;
    HostLogSink silence_{nullptr};
    RecentLog log_{silence_, clock_};
    NodeContext node_{options(), [](const Error& error) { FAIL() << error.message; }};
    const ClientPorts::Protocol stomp_{"stomp", "stomp.listeners", make_amqp_session};
};

TEST_F(NodeContextTest, ARelayedMessageGoesToItsServiceAndAnOutageToAll) {
    std::vector<Bytes> seen;
    node_.relay_subscribers['a'] = [&](const Relayed& one) { seen.push_back("A:" + one.bytes); };
    node_.relay_subscribers['b'] = [&](const Relayed& one) { seen.push_back("B:" + one.bytes); };

    for (const char* bytes : {"b1", "a2", "c3", ""})
        node_.dispatch({{}, Relayed::Kind::message, bytes});
    node_.dispatch({{}, Relayed::Kind::unreachable, {}});

    EXPECT_EQ(seen, (std::vector<Bytes>{"B:b1", "A:a2", "A:", "B:"}));
}

TEST_F(NodeContextTest, ThePortOfAnotherProtocolIsDescribedUnderItsName) {
    ASSERT_TRUE(node_.make_core(1).has_value());

    ASSERT_TRUE(node_.clients.listen({{"127.0.0.1", 0}}, false, stomp_).has_value());

    const std::vector<PortDescription> ports = node_.describe().ports;
    ASSERT_EQ(ports.size(), 1u);
    EXPECT_EQ(ports[0].protocol, "stomp");
    EXPECT_TRUE(node_.clients.amqp_listeners().empty());
}

TEST_F(NodeContextTest, APortInUseIsReportedWithTheKeyOfItsProtocol) {
    ASSERT_TRUE(node_.make_core(1).has_value());
    const ClientPorts::Protocol amqp{"amqp", "listeners", make_amqp_session};
    ASSERT_TRUE(node_.clients.listen({{"127.0.0.1", 0}}, false, amqp).has_value());
    const std::uint16_t used = node_.clients.amqp_listeners().front()->port();

    const Result<void> second = node_.clients.listen({{"127.0.0.1", used}}, false, stomp_);

    ASSERT_TRUE(second.has_error());
    EXPECT_TRUE(second.error().message.starts_with("stomp.listeners.tcp.1: "));
}

}  // namespace
}  // namespace lvt::broker
