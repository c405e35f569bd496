// What administrators change, seen by clients.
#include "broker/core/topology/queue_parameter.h"
#include "broker/core/topology/topology.h"
#include "broker/core/topology/vhost_parameter.h"
#include "tests/broker/core/support/sim_broker.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

using Require = ChangeDefinitions::Require;

class AdminBehaviour : public ::testing::TestWithParam<std::size_t> {
protected:
    AdminBehaviour() : broker_(SimOptions{.lanes = GetParam()}) {}

    AdminReply change(std::vector<MetadataCommand> commands, Require require = Require::nothing) {
        return broker_.administer(ChangeDefinitions{std::move(commands), require});
    }
    void add_user(const Bytes& name, const Bytes& vhost = "/") {
        // The password is "p".
        const PutUser user{name, "AQIDBJdEbMXW6f+VE3iMWG11UIgf0WmDaykMvsT/nerMRhNV", {}};
        EXPECT_EQ(
            change({user, PutPermissions{name, vhost, ".*", ".*", ".*"}}).outcome,
            AdminOutcome::done);
    }
    static Bytes close_text(SimClient& client) {
        Received received = client.next();
        if (auto* close = std::get_if<amqp::ConnectionClose>(&received.method))
            return close->reply_text;
        if (auto* close = std::get_if<amqp::ChannelClose>(&received.method))
            return close->reply_text;
        return Bytes(amqp::method_name(received.method));
    }

    SimBroker broker_;
};

TEST_P(AdminBehaviour, PoliciesHoldAtOnceAndAfterARestart) {
    SimClient& client = broker_.connect();
    client.open_channel(1);
    client.declare_queue(1, "orders");
    const PutPolicy policy{
        "/", "p", false, "^ord", "queues", 1, amqp::Table().add_long("max-length", 2)};
    EXPECT_EQ(change({policy}).outcome, AdminOutcome::done);
    const auto queue = [&]() -> const QueueEntry& {
        return *broker_.core().topology().find_vhost("/")->find_queue("orders");
    };
    EXPECT_EQ(queue().settings.max_length, 2u);
    broker_.crash();
    EXPECT_EQ(queue().policy_name, "p");
    EXPECT_EQ(queue().settings.max_length, 2u);
    EXPECT_EQ(
        change({DeletePolicy{"/", "p", false}}, Require::present).outcome, AdminOutcome::done);
    EXPECT_EQ(queue().settings.max_length, std::nullopt);
    EXPECT_EQ(
        change({DeletePolicy{"/", "p", false}}, Require::present).outcome, AdminOutcome::not_found);
}

TEST_P(AdminBehaviour, AnswersWhenItIsDurable) {
    EXPECT_EQ(change({PutVhost{"v"}}).outcome, AdminOutcome::done);
    broker_.crash();
    EXPECT_TRUE(broker_.core().topology().find_vhost("v"));
}

TEST_P(AdminBehaviour, DeletedVirtualHostTakesItsConnectionsAndQueuesAlong) {
    change({PutVhost{"v"}});
    add_user("u", "v");
    SimClient& client = broker_.connect("u", "p", "v");
    client.open_channel(1);
    client.declare_queue(1, "q");
    client.consume(1, "q");
    client.publish(1, "", "q", "one");
    broker_.run();
    EXPECT_EQ(change({DeleteVhost{"v"}}, Require::present).outcome, AdminOutcome::done);
    Bytes text;
    for (Received& received : client.take_all()) {
        if (auto* close = std::get_if<amqp::ConnectionClose>(&received.method))
            text = close->reply_text;
    }
    EXPECT_EQ(text, "CONNECTION_FORCED - vhost 'v' is deleted");
    client.send(0, amqp::ConnectionCloseOk{});
    broker_.run();
    EXPECT_EQ(change({DeleteVhost{"v"}}, Require::present).outcome, AdminOutcome::no_such_vhost);
    broker_.crash();
    EXPECT_FALSE(broker_.core().topology().find_vhost("v"));
}

TEST_P(AdminBehaviour, DeletedUserIsDisconnected) {
    add_user("u");
    SimClient& client = broker_.connect("u", "p", "/");
    EXPECT_EQ(change({DeleteUser{"u"}}, Require::present).outcome, AdminOutcome::done);
    EXPECT_EQ(close_text(client), "CONNECTION_FORCED - user 'u' is deleted");
}

TEST_P(AdminBehaviour, TopicPermissionsHoldForCcAndBcc) {
    add_user("u");
    change({PutTopicPermissions{"u", "/", "amq.topic", "^a", ".*"}});
    for (const char* const header : {"CC", "BCC"}) {
        SimClient& client = broker_.connect("u", "p", "/");
        client.open_channel(1);
        client.declare_queue(1, header);
        amqp::QueueBind bind;
        bind.queue = header;
        bind.exchange = "amq.topic";
        bind.routing_key = "*.copy";
        client.call<amqp::QueueBindOk>(1, bind);
        const auto publish = [&](ByteView exchange, ByteView key) {
            Bytes keys;
            amqp::append_value(keys, {'S', "a.other"});
            amqp::append_value(keys, {'S', key});
            amqp::Table headers;
            headers.add_value(ShortView::asserted(header), {'A', keys});
            const Bytes properties = amqp::PropertiesBuilder().set_headers(headers).build();
            client.publish_with(1, exchange, "a.b", properties, key);
        };
        publish("amq.topic", "a.copy");
        publish("amq.direct", "y.copy");
        publish("amq.topic", "x.copy");
        EXPECT_EQ(
            close_text(client),
            "ACCESS_REFUSED - access to topic 'x.copy' in exchange 'amq.topic' in vhost '/' "
            "refused for user 'u'");
        client.send(1, amqp::ChannelCloseOk{});
        client.open_channel(2);
        const auto allowed = client.get(2, header);
        ASSERT_TRUE(allowed);
        EXPECT_EQ(allowed->body, "a.copy");
        EXPECT_FALSE(client.get(2, header));
    }
}

TEST_P(AdminBehaviour, TopicPermissionsHoldForPublishAndBind) {
    add_user("u");
    change({PutTopicPermissions{"u", "/", "amq.topic", "^a", "^{username}$"}});
    SimClient& client = broker_.connect("u", "p", "/");
    client.open_channel(1);
    client.declare_queue(1, "q");
    amqp::QueueBind bind;
    bind.queue = "q";
    bind.exchange = "amq.topic";
    bind.routing_key = "u";
    client.call<amqp::QueueBindOk>(1, bind);
    client.publish(1, "amq.topic", "a.b", "allowed");
    client.publish(1, "amq.direct", "x.y", "of no concern");
    client.publish(1, "amq.topic", "x.y", "refused");
    EXPECT_EQ(
        close_text(client),
        "ACCESS_REFUSED - access to topic 'x.y' in exchange 'amq.topic' in vhost '/' refused for "
        "user 'u'");
    client.send(1, amqp::ChannelCloseOk{});
    client.open_channel(2);
    bind.routing_key = "x";
    client.send(2, bind);
    EXPECT_EQ(
        close_text(client),
        "ACCESS_REFUSED - access to topic 'x' in exchange 'amq.topic' in vhost '/' refused for "
        "user 'u'");
}

TEST_P(AdminBehaviour, LimitsOfVirtualHosts) {
    change({PutLimits{
        false, "/", amqp::Table().add_long("max-connections", 1).add_long("max-queues", 1)}});
    SimClient& client = broker_.connect();
    client.open_channel(1);
    client.declare_queue(1, "q");
    client.declare_queue(1, "q");
    amqp::QueueDeclare declare;
    declare.queue = "r";
    client.send(1, declare);
    EXPECT_EQ(
        close_text(client),
        "PRECONDITION_FAILED - cannot declare queue 'r': queue limit in vhost '/' (1) is reached");
    EXPECT_EQ(
        close_text(broker_.connect()),
        "NOT_ALLOWED - access to vhost '/' refused for user 'guest': connection limit (1) is "
        "reached");
}

TEST_P(AdminBehaviour, QueuesGetTheTypeThatTheirVirtualHostSets) {
    change({DescribeVhost{"/", "", {}, "quorum"}});
    SimClient& client = broker_.connect();
    client.open_channel(1);
    const auto type_of = [&](ByteView name) {
        const QueueListing queue = broker_.queue(name);
        const auto type = queue.arguments.find("x-queue-type");
        return type ? Bytes(type->string().value_or("")) : Bytes();
    };
    client.declare_queue(1, "durable");
    client.declare_queue(1, "durable");
    client.declare_queue(1, "transient", false);
    EXPECT_EQ(type_of("durable"), "quorum");
    EXPECT_EQ(type_of("transient"), "");
    amqp::QueueDeclare classic;
    classic.queue = "classic";
    classic.durable = true;
    classic.arguments.add_string("x-queue-type", "classic");
    client.call<amqp::QueueDeclareOk>(1, classic);
    EXPECT_EQ(type_of("classic"), "classic");
}

TEST_P(AdminBehaviour, LimitsOfUsers) {
    add_user("u");
    change({PutLimits{
        true, "u", amqp::Table().add_long("max-connections", 1).add_long("max-channels", 1)}});
    SimClient& client = broker_.connect("u", "p", "/");
    EXPECT_EQ(
        close_text(broker_.connect("u", "p", "/")),
        "NOT_ALLOWED - connection refused for user 'u': user connection limit (1) is reached");
    client.open_channel(1);
    client.send(2, amqp::ChannelOpen{});
    Bytes text;
    for (Received& received : client.take_all()) {
        if (auto* close = std::get_if<amqp::ConnectionClose>(&received.method))
            text = close->reply_text;
    }
    EXPECT_EQ(
        text,
        "NOT_ALLOWED - number of channels opened for user 'u' has reached the maximum allowed user "
        "limit of (1)");
}

TEST_P(AdminBehaviour, ALimitOnChannelsHoldsForConnectionsThatAreOpen) {
    add_user("u");
    SimClient& client = broker_.connect("u", "p", "/");
    client.open_channel(1);
    change({PutLimits{true, "u", amqp::Table().add_long("max-channels", 2)}});
    client.open_channel(2);
    change({PutLimits{true, "u", {}}});
    client.open_channel(3);
    change({PutLimits{true, "u", amqp::Table().add_long("max-channels", 3)}});
    client.send(4, amqp::ChannelOpen{});
    EXPECT_EQ(
        close_text(client),
        "NOT_ALLOWED - number of channels opened for user 'u' has reached the maximum allowed user "
        "limit of (3)")
        << "no open-ok comes before it";
}

TEST_P(AdminBehaviour, RefusalsSayWhatWasMissing) {
    EXPECT_EQ(change({PutUser{"guest", "", {}}}, Require::absent).outcome, AdminOutcome::exists);
    EXPECT_EQ(change({PutPermissions{"x", "/", "", "", ""}}).outcome, AdminOutcome::no_such_user);
    EXPECT_EQ(
        change({PutPermissions{"guest", "x", "", "", ""}}).outcome, AdminOutcome::no_such_vhost);
    EXPECT_EQ(change({PutPermissions{"guest", "/", "[", "", ""}}).outcome, AdminOutcome::invalid);
    EXPECT_EQ(
        change({PutBinding{"/", "amq.topic", true, "nobody", "", {}}}).text,
        "no queue 'nobody' in vhost '/'");
}

TEST_P(AdminBehaviour, AnImportIsDoneWholeOrNotAtAll) {
    PutQueue good{"/", "good", {}, true, false, false, {}, {}};
    PutQueue bad = good;
    bad.name = "bad";
    bad.arguments.add_string("x-message-ttl", "300");
    ChangeDefinitions import{{good, bad}, Require::nothing, true};
    EXPECT_EQ(broker_.administer(import).outcome, AdminOutcome::invalid);
    EXPECT_FALSE(broker_.core().topology().find_vhost("/")->find_queue("good"));
    import.commands = {good, PutBinding { "/", "nowhere", true, "good", "", {} }};
    const AdminReply reply = broker_.administer(import);
    EXPECT_EQ(reply.outcome, AdminOutcome::done);
    EXPECT_EQ(reply.passed_over.size(), 1u);
    EXPECT_TRUE(broker_.core().topology().find_vhost("/")->find_queue("good"));
}

TEST_P(AdminBehaviour, ParametersGoWithTheirVirtualHost) {
    const Bytes of_v = *global_name({"v", "shovel", "s"});
    const Bytes of_other = *global_name({"/", "shovel", "s"});
    change({PutVhost{"v"}, PutGlobalParameter{of_v, "1"}, PutGlobalParameter{of_other, "1"}});
    EXPECT_EQ(change({DeleteVhost{"v"}}, Require::present).outcome, AdminOutcome::done);
    const auto& left = broker_.core().topology().global_parameters();
    EXPECT_FALSE(left.contains(of_v));
    EXPECT_TRUE(left.contains(of_other));
}

/// The time to live of all queues by a policy or an operator policy.
class TtlPolicy : public AdminBehaviour {
protected:
    TtlPolicy() : client_(&broker_.connect()) {
        client_->open_channel(1);
        client_->declare_queue(1, "q");
    }

    void put_policy(std::int64_t ttl_ms, bool of_operator = false) {
        change({PutPolicy{
            "/", "p", of_operator, "", "all", 0, amqp::Table().add_long("message-ttl", ttl_ms)}});
    }
    void publish(ByteView body) {
        client_->publish(1, "", "q", body);
        broker_.run();
        broker_.advance(Milliseconds(10));
    }
    void restart() {
        broker_.restart();
        client_ = &broker_.connect();
        client_->open_channel(1);
    }
    std::vector<Bytes> left() {
        std::vector<Bytes> out;
        while (const auto got = client_->get(1, "q")) out.push_back(got->body);
        return out;
    }

    SimClient* client_;
};

TEST_P(TtlPolicy, LetsStandWhatWaitedBeforeIt) {
    for (const bool of_operator : {false, true}) {
        publish("old");
        put_policy(1000, of_operator);
        broker_.advance(Milliseconds(10));
        publish("new");
        broker_.advance(Milliseconds(5000));
        // What expires behind others goes when it has come to the front, as in RabbitMQ.
        EXPECT_EQ(left(), std::vector<Bytes>{"old"}) << of_operator;
        change({DeletePolicy{"/", "p", of_operator}});
    }
}

TEST_P(TtlPolicy, ThatGoesLeavesItsTimeToWhatWaits) {
    put_policy(1000);
    publish("old");
    change({DeletePolicy{"/", "p", false}});
    broker_.advance(Milliseconds(10));
    publish("new");
    broker_.advance(Milliseconds(5000));
    EXPECT_EQ(left(), std::vector<Bytes>{"new"});
}

TEST_P(TtlPolicy, LetsItStandOverARestartToo) {
    publish("old");
    put_policy(1000);
    broker_.advance(Milliseconds(10));
    publish("new");
    restart();
    broker_.advance(Milliseconds(5000));
    EXPECT_EQ(left(), std::vector<Bytes>{"old"});
    for (const auto& [name, value] : broker_.core().topology().global_parameters()) {
        const auto read = read_queue_parameter_name(name);
        EXPECT_FALSE(read && read->parameter == QueueParameter::ttl);
    }
    publish("newer");
    restart();
    broker_.advance(Milliseconds(5000));
    EXPECT_TRUE(left().empty());
}

const auto kModeNames = [](const auto& info) { return info.param ? "ThreeLanes" : "Inline"; };
INSTANTIATE_TEST_SUITE_P(Modes, AdminBehaviour, ::testing::Values(0, 3), kModeNames);
INSTANTIATE_TEST_SUITE_P(Modes, TtlPolicy, ::testing::Values(0, 3), kModeNames);

}  // namespace
}  // namespace lvt::broker
