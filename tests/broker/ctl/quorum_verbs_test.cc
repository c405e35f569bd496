// Verbs of rabbitmq-queues: what they ask of the broker, what they print. What is expected was printed by rabbitmq-queues 3.10.8.
#include "tests/broker/ctl/ctl_fixture.h"

namespace lvt::broker {
namespace {

class QuorumVerbs : public RunCtl {
protected:
    int ask(std::vector<std::string> words) { return run(std::move(words), "rabbitmq-queues"); }
};

json::object member(std::string_view node, json::value state, json::value index) {
    return {
        {"Node Name", node},
        {"Raft State", std::move(state)},
        {"Log Index", index},
        {"Commit Index", index},
        {"Snapshot Index", "undefined"},
        {"Term", index},
        {"Machine Version", index}};
}

TEST_F(QuorumVerbs, QuorumStatus) {
    answer(
        "GET /queues/quorum/%2F/qq/status",
        json::array{
            member("rq1@localhost", "leader", 10),
            member("rq2@h", json::array{"nodedown", "rq2@h"}, "")});
    start();
    EXPECT_EQ(ask({"-q", "quorum_status", "qq", "--formatter", "json"}), 0);
    EXPECT_EQ(
        out(),
        "[\n"
        R"({"Node Name":"rq1@localhost","Raft State":"leader","Log Index":10,"Commit Index":10,)"
        R"("Snapshot Index":"undefined","Term":10,"Machine Version":10})"
        "\n,"
        R"({"Node Name":"rq2@h","Raft State":["nodedown","rq2@h"],"Log Index":"",)"
        R"("Commit Index":"","Snapshot Index":"undefined","Term":"","Machine Version":""})"
        "\n]\n");
    EXPECT_EQ(ask({"quorum_status", "qq"}), 0);
    EXPECT_EQ(out().find("Status of quorum queue qq on node rabbit@h ...\n"), 0u);
    EXPECT_NE(out().find("{nodedown,rq2@h}"), std::string::npos);
}

TEST_F(QuorumVerbs, TablesHaveBoxes) {
    answer(
        "POST /ctl/rebalance",
        json::array(
            1,
            json::array{
                json::array{"Node name", "rq3@h"},
                json::array{"Number of quorum queues", 6},
                json::array{"Number of replicated classic queues", 0}}));
    start();
    EXPECT_EQ(ask({"rebalance", "quorum", "--queue-pattern", "^q"}), 0);
    EXPECT_EQ(asked(), R"({"type":"quorum","queue_pattern":"^q"})");
    EXPECT_EQ(
        out(),
        "Re-balancing leaders of quorum queues...\n"
        "┌───────────┬─────────────────────────┬─────────────────────────────────────┐\n"
        "│ Node name │ Number of quorum queues │ Number of replicated classic queues │\n"
        "├───────────┼─────────────────────────┼─────────────────────────────────────┤\n"
        "│ rq3@h     │ 6                       │ 0                                   │\n"
        "└───────────┴─────────────────────────┴─────────────────────────────────────┘\n");
    EXPECT_EQ(ask({"rebalance", "all", "--formatter", "json"}), 0);
    EXPECT_EQ(
        out(),
        R"({"node":"rabbit@h","result":"ok","value":[[["Node name","rq3@h"],)"
        R"(["Number of quorum queues",6],["Number of replicated classic queues",0]]]})"
        "\n");
    EXPECT_EQ(ask({"rebalance", "log"}), 69);
    EXPECT_EQ(
        err(), "Error:\ntype log is not supported. Try one of all, classic, quorum, stream.\n");
}

TEST_F(QuorumVerbs, Peek) {
    answer(
        "POST /ctl/queues/%2F/qq/peek",
        json::array{
            json::array{"routing_keys", json::array{"qq"}},
            json::array{"exchange", ""},
            json::array{"payload (max 64 bytes)", "m0"},
            json::array{"header.x-delivery-count", 0}});
    start();
    EXPECT_EQ(ask({"peek", "qq", "1", "--formatter", "json"}), 0);
    EXPECT_EQ(asked(), R"({"position":1})");
    EXPECT_EQ(
        out(),
        R"json({"message":{"exchange":"","header.x-delivery-count":0,"payload (max 64 bytes)":"m0",)json"
        R"("routing_keys":["qq"]},"result":"ok"})"
        "\n");
    EXPECT_EQ(ask({"peek", "qq", "0"}), 64);
    refuse("POST /ctl/queues/%2F/qq/peek", "no_message_at_pos", 503);
    EXPECT_EQ(ask({"peek", "qq", "9"}), 69);
    EXPECT_EQ(err(), "Error:\nTarget queue does not have a message at that position\n");
    EXPECT_EQ(ask({"peek", "qq", "9", "--formatter", "json"}), 69);
    EXPECT_EQ(
        err(),
        R"({"message":"Target queue does not have a message at that position","result":"error"})"
        "\n");
    EXPECT_EQ(ask({"peek", "-p", "v", "qq", "9"}), 69);
    EXPECT_EQ(err(), "Error:\nTarget queue was not found in virtual host 'v'\n");
}

TEST_F(QuorumVerbs, Members) {
    answer("POST /queues/quorum/%2F/one/replicas/add", true);
    answer("DELETE /queues/quorum/%2F/one/replicas/delete", true);
    refuse(
        "DELETE /ctl/queues/%2F/c/log", "This operation is not applicable to classic queues", 503);
    start();
    EXPECT_EQ(ask({"add_member", "one", "rq2@localhost"}), 0);
    EXPECT_EQ(out(), "Adding a replica for queue one on node rq2@localhost...\n");
    EXPECT_EQ(asked(), R"({"node":"rq2@localhost"})");
    EXPECT_EQ(ask({"delete_member", "one", "rq2@localhost"}), 0);
    EXPECT_EQ(out(), "Removing a replica of queue one on node rq2@localhost...\n");
    EXPECT_EQ(ask({"reclaim_quorum_memory", "c"}), 69);
    EXPECT_EQ(out(), "Will flush Raft WAL of quorum queue c ...\n");
    EXPECT_EQ(err(), "Error:\nThis operation is not applicable to classic queues\n");
}

TEST_F(QuorumVerbs, GrowAndShrink) {
    const json::object done{{"vhost", "/"}, {"name", "qq2"}, {"size", 2}, {"result", "ok"}};
    json::object failed = done;
    failed["result"] = "error: the last node cannot be removed";
    answer("POST /queues/quorum/replicas/on/rq3%40h/grow", json::array{done});
    answer("DELETE /queues/quorum/replicas/on/rq3%40h/shrink", json::array{done, failed});
    start();
    EXPECT_EQ(ask({"grow", "rq3@h", "even", "--vhost-pattern", "/"}), 0);
    EXPECT_EQ(
        out(),
        "Growing even quorum queues on rq3@h...\nvhost\tname\tsize\tresult\n/\tqq2\t2\tok\n");
    EXPECT_EQ(asked(), R"({"vhost_pattern":"/","queue_pattern":"","strategy":"even"})");
    EXPECT_EQ(ask({"shrink", "rq3@h", "--errors-only", "--formatter", "json"}), 0);
    EXPECT_EQ(
        out(),
        "[\n"
        R"({"vhost":"/","name":"qq2","size":2,"result":"error: the last node cannot be removed"})"
        "\n]\n");
    EXPECT_EQ(ask({"grow", "rq3@h", "some"}), 64);
}

}  // namespace
}  // namespace lvt::broker
