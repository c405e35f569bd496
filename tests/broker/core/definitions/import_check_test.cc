#include "broker/core/definitions/import_check.h"

#include "broker/core/definitions/link_records.h"
#include "broker/core/topology/vhost_parameter.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

class ImportCheck : public testing::Test {
protected:
    ImportCheck() { have(PutVhost{"/"}); }

    void have(const MetadataCommand& command) { ASSERT_TRUE(topology_.apply(command).has_value()); }
    AdminReply check(std::vector<MetadataCommand> commands) {
        ChangeDefinitions request;
        request.commands = std::move(commands);
        Import import(topology_, {}, std::move(request));
        while (import.check_more(1)) {
        }
        left_ = std::move(import.request().commands);
        return std::move(import.reply());
    }
    static PutQueue queue(const Bytes& name, amqp::Table arguments = {}) {
        PutQueue out;
        out.vhost = "/";
        out.name = name;
        out.durable = true;
        out.arguments = std::move(arguments);
        return out;
    }
    static PutBinding binding(const Bytes& source, const Bytes& destination, bool to_queue = true) {
        return {"/", source, to_queue, destination, "", {}};
    }

    Topology topology_;
    std::vector<MetadataCommand> left_;
};

TEST_F(ImportCheck, QueuesAreRefusedAsTheirDeclarationIs) {
    const AdminReply reply =
        check({queue("jobs", amqp::Table().add_string("x-message-ttl", "300"))});
    EXPECT_EQ(reply.outcome, AdminOutcome::invalid);
    EXPECT_EQ(
        reply.text,
        "invalid arg 'x-message-ttl' for queue 'jobs' in vhost '/': \"expected integer, got "
        "longstr\"");
    EXPECT_EQ(
        check({queue("jobs", amqp::Table().add_long("x-dead-letter-exchange", 1))}).text,
        "invalid type 'long' for arg 'x-dead-letter-exchange' in queue 'jobs' in vhost '/'");
    EXPECT_EQ(
        check({queue("jobs", amqp::Table().add_long("x-message-ttl", 300))}).outcome,
        AdminOutcome::done);
}

TEST_F(ImportCheck, ExistingQueuesAreNotValidated) {
    PutQueue known = queue("jobs", amqp::Table().add_string("x-message-ttl", "300"));
    known.uid = topology_.next_queue_uid();
    have(known);
    EXPECT_EQ(check({known}).outcome, AdminOutcome::done);
}

TEST_F(ImportCheck, QueuesOfTypesThatAreNotHereMayAskForAnything) {
    amqp::Table arguments = amqp::Table().add_string("x-queue-type", "rabbit_mqtt_qos0_queue");
    arguments.add_string("x-max-age", "7D");
    EXPECT_EQ(check({queue("log", arguments)}).outcome, AdminOutcome::done);
    EXPECT_EQ(
        check({queue("log", amqp::Table().add_long("x-queue-type", 1))}).outcome,
        AdminOutcome::invalid);
}

TEST_F(ImportCheck, AClassicQueueFromAStreamsDefinitionStays) {
    PutQueue log = queue("log", amqp::Table().add_string("x-queue-type", "stream"));
    log.uid = topology_.next_queue_uid();
    have(log);
    EXPECT_EQ(topology_.find_entry(log.uid)->settings.type, QueueType::classic);
    const AdminReply reply = check({log});
    EXPECT_EQ(reply.outcome, AdminOutcome::done);
    ASSERT_EQ(reply.passed_over.size(), 1u);
    EXPECT_NE(reply.passed_over[0].find("made a classic queue of it"), Bytes::npos);
}

TEST_F(ImportCheck, BindingsWithoutAnEndAreLeftOut) {
    const AdminReply reply = check(
        {PutExchange{"/", "in", "topic", true, false, false, {}},
         queue("jobs"),
         binding("not-there", "jobs"),
         binding("in", "jobs"),
         binding("in", "nobody"),
         binding("amq.topic", "in", false),
         binding("in", "nowhere", false)});
    EXPECT_EQ(reply.outcome, AdminOutcome::done);
    EXPECT_EQ(
        reply.passed_over,
        (std::vector<Bytes>{
            "the binding of queue 'jobs' to exchange 'not-there' in vhost '/': there is no "
            "exchange "
            "'not-there'",
            "the binding of queue 'nobody' to exchange 'in' in vhost '/': there is no queue "
            "'nobody'",
            "the binding of exchange 'nowhere' to exchange 'in' in vhost '/': there is no exchange "
            "'nowhere'"}));
    ASSERT_EQ(left_.size(), 4u);
    EXPECT_EQ(std::get<PutBinding>(left_[2]).destination, "jobs");
    EXPECT_EQ(std::get<PutBinding>(left_[3]).destination, "in");
}

TEST_F(ImportCheck, ParametersOfAMissingVirtualHostAreLeftOut) {
    const VhostParameter orphan{"missing", "shovel", "move"};
    const VhostParameter kept{"new", "shovel", "move"};
    const AdminReply reply = check(
        {PutVhost{"new"},
         PutGlobalParameter{global_name(orphan).value(), "{}"},
         start_command(orphan),
         PutGlobalParameter{global_name(kept).value(), "{}"},
         start_command(kept)});
    EXPECT_EQ(reply.outcome, AdminOutcome::done);
    EXPECT_EQ(
        reply.passed_over,
        std::vector<Bytes>{"parameter 'move' of shovel: there is no vhost 'missing'"});
    ASSERT_EQ(left_.size(), 3u);
    EXPECT_EQ(std::get<PutGlobalParameter>(left_[1]).name, global_name(kept));
    EXPECT_EQ(std::get<PutGlobalParameter>(left_[2]).name, start_command(kept).name);
}

TEST_F(ImportCheck, ANewVirtualHostHasItsExchangesAtOnce) {
    PutQueue orders = queue("orders");
    orders.vhost = "shop";
    PutBinding bound = binding("amq.direct", "orders");
    bound.vhost = "shop";
    EXPECT_TRUE(check({PutVhost{"shop"}, orders, bound}).passed_over.empty());
    EXPECT_EQ(left_.size(), 3u);
}

TEST_F(ImportCheck, AMissingDependencyFailsBeforeAnyChange) {
    const AdminReply no_vhost =
        check({queue("q"), PutPolicy{"shop", "p", false, "", "all", 0, {}}});
    EXPECT_EQ(no_vhost.outcome, AdminOutcome::no_such_vhost);
    EXPECT_EQ(no_vhost.text, "shop");
    const AdminReply no_user = check({PutPermissions{"bob", "/", "", "", ""}});
    EXPECT_EQ(no_user.outcome, AdminOutcome::no_such_user);
    EXPECT_EQ(
        check({PutUser{"bob", "", {}}, PutPermissions{"bob", "/", "", "", ""}}).outcome,
        AdminOutcome::done);
    EXPECT_EQ(
        check({PutUser{"bob", "", {}}, PutPermissions{"bob", "/", "[", "", ""}}).outcome,
        AdminOutcome::invalid);
    EXPECT_EQ(
        check({PutExchange{"/", "x", "x-jms-topic", true, false, false, {}}}).text,
        "unknown type 'x-jms-topic' of exchange 'x'");
}

TEST(VhostParameter, IsAGlobalParameterOfANameOfItsOwn) {
    for (const VhostParameter& one :
         {VhostParameter{"/", "shovel", "drain"},
          VhostParameter{"", "", ""},
          VhostParameter{"a", "b", Bytes("c\0d", 3)}})
        EXPECT_EQ(vhost_parameter(*global_name(one)), one);
    EXPECT_EQ(global_name({Bytes("a\0b", 3), "shovel", "x"}), std::nullopt);
    for (const char* name : {"cluster_name", "parameter", ""})
        EXPECT_EQ(vhost_parameter(name), std::nullopt) << name;
}

}  // namespace
}  // namespace lvt::broker
