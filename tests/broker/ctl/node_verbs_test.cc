// Verbs about parameters, feature flags, the log and waiting. What is expected was printed by rabbitmqctl 3.10.8.
#include "tests/broker/ctl/ctl_fixture.h"

#include <fstream>

namespace lvt::broker {
namespace {

using NodeVerbs = RunCtl;

TEST_F(NodeVerbs, SetClusterName) {
    answer("PUT /cluster-name", true);
    start();
    EXPECT_EQ(run({"set_cluster_name", "foo"}), 0);
    EXPECT_EQ(out(), "Setting cluster name to foo ...\n");
    EXPECT_EQ(asked(), R"({"name":"foo"})");
    EXPECT_EQ(run({"--formatter", "json", "set_cluster_name", "foo"}), 0);
    EXPECT_EQ(out(), "{\"node\":\"rabbit@h\",\"result\":\"ok\"}\n");
    EXPECT_EQ(run({"set_cluster_name"}), 64);
    EXPECT_TRUE(err().starts_with("Error (argument validation): not enough arguments."));
}

TEST_F(NodeVerbs, Parameters) {
    refuse("POST /definitions", "component federation not found", 400);
    answer(
        "GET /parameters",
        json::parse(
            R"([{"vhost": "/", "component": "vhost-limits", "name": "limits", "value": {"max-queues": 5}},
        {"vhost": "v", "component": "shovel", "name": "s", "value": {}}])"));
    start();
    EXPECT_EQ(run({"set_parameter", "federation", "local_username", "\"guest\""}), 69);
    EXPECT_EQ(
        out(),
        "Setting runtime parameter \"local_username\" for component \"federation\" to "
        "\"\"guest\"\" in vhost \"/\" ...\n");
    EXPECT_EQ(err(), "Error:\nValidation failed\n\ncomponent federation not found\n\n");
    EXPECT_EQ(run({"list_parameters"}), 0);
    EXPECT_EQ(
        out(),
        "Listing runtime parameters for vhost \"/\" ...\ncomponent\tname\tvalue\n"
        "vhost-limits\tlimits\t{\"max-queues\":5}\n");
}

TEST_F(NodeVerbs, FeatureFlags) {
    answer(
        "GET /feature-flags",
        json::array{{{"name", "quorum_queue"}, {"state", "enabled"}, {"stability", "stable"}}});
    start();
    EXPECT_EQ(run({"list_feature_flags"}), 0);
    EXPECT_EQ(out(), "Listing feature flags ...\nname\tstate\nquorum_queue\tenabled\n");
    EXPECT_EQ(run({"-s", "list_feature_flags", "stability"}), 0);
    EXPECT_EQ(out(), "stable\n");
    EXPECT_EQ(run({"enable_feature_flag", "all"}), 0);
    EXPECT_EQ(out(), "Enabling all feature flags ...\n");
    EXPECT_EQ(run({"enable_feature_flag", "quorum_queue"}), 0);
    EXPECT_EQ(out(), "Enabling feature flag \"quorum_queue\" ...\n");
    EXPECT_EQ(run({"enable_feature_flag", "nonsense"}), 64);
    EXPECT_EQ(err(), "Error:\nThis feature flag is not supported by node rabbit@h\n");
}

TEST_F(NodeVerbs, LogLevel) {
    answer("PUT /ctl/log/level/debug", true);
    start();
    EXPECT_EQ(run({"set_log_level", "debug"}), 0);
    EXPECT_EQ(out(), "Setting log level to \"debug\" ...\n");

    EXPECT_EQ(run({"set_log_level", "bogus"}), 69);
    EXPECT_EQ(
        err(),
        "Error:\nlevel bogus is not supported. Try one of debug, info, warning, error, critical, "
        "none\n");
}

TEST_F(NodeVerbs, RabbitmqUpgradeDrainsAndRevives) {
    answer("PUT /ctl/maintenance", true);
    answer("DELETE /ctl/maintenance", true);
    start();
    EXPECT_EQ(run({"drain"}, "rabbitmq-upgrade"), 0);
    EXPECT_EQ(
        out(),
        "Will put node rabbit@h into maintenance mode. The node will no longer serve any client "
        "traffic!\n");
    EXPECT_EQ(run({"revive"}, "rabbitmq-upgrade"), 0);
    EXPECT_EQ(
        out(),
        "Will put node rabbit@h back into regular operating mode. The node will again serve client "
        "traffic and host primary queue replicas.\n");
}

TEST_F(NodeVerbs, AwaitOnlineNodes) {
    answer("GET /ctl/cluster", json::object{{"running_nodes", json::array{"rabbit@h"}}});
    start();
    EXPECT_EQ(run({"await_online_nodes", "1"}), 0);
    EXPECT_EQ(
        out(),
        "Will wait for at least 1 nodes to join the cluster of rabbit@h. Timeout: 300 seconds.\n");
    EXPECT_EQ(run({"await_online_nodes", "2", "--timeout", "0.1"}), 70);
    EXPECT_EQ(
        err(),
        "Error:\nError: timed out while waiting. Not enough nodes joined rabbit@h's cluster.\n");
    for (const char* const wrong : {"x", "0", "1.5", ""})
        EXPECT_EQ(run({"await_online_nodes", wrong}), 65) << wrong;
}

TEST_F(NodeVerbs, WaitFollowsThePidFile) {
    const std::string file = (directory_ / "pid").string();
    std::ofstream(file) << ::getpid() << '\n';
    start();
    EXPECT_EQ(run({"-n", "rabbit@h", "wait", file}), 0);
    const std::string pid = std::to_string(::getpid());
    EXPECT_EQ(
        out(),
        "Waiting for pid file '" + file + "' to appear\npid is " + pid +
            "\nWaiting for erlang distribution on node 'rabbit@h' while OS process '" + pid +
            "' is running\n"
            "Waiting for applications 'rabbit_and_plugins' to start on node 'rabbit@h'\n"
            "Applications 'rabbit_and_plugins' are running on node 'rabbit@h'\n");
    EXPECT_EQ(run({"-q", "wait", "--pid", pid}), 0);
    EXPECT_EQ(out(), "");
}

TEST_F(NodeVerbs, WaitNeedsNoBrokerToComplain) {
    const std::string file = (directory_ / "pid").string();
    EXPECT_EQ(run({"-n", "rabbit@h", "wait", "--timeout", "0.1", file}), 75);
    EXPECT_EQ(err(), "Error: operation wait on node rabbit@h timed out. Timeout value used: 100\n");
    EXPECT_EQ(run({"wait"}), 64);
    EXPECT_TRUE(err().starts_with("Error (argument validation): \"No pid or pidfile specified\""));
    EXPECT_EQ(run({"wait", "--pid", "1", file}), 64);
    EXPECT_EQ(run({"wait", "--pid", "12abc"}), 64);
    // Above what Linux gives.
    EXPECT_EQ(run({"wait", "--pid", "4194305"}), 69);
    EXPECT_EQ(err(), "Error:\nprocess_not_running\n");
    std::ofstream(file) << "garbage";
    EXPECT_EQ(run({"wait", file}), 69);
}

TEST_F(NodeVerbs, HashPasswordNeedsNoBroker) {
    EXPECT_EQ(run({"-q", "hash_password", "secret"}), 0);
    // 4 octets of salt and 32 of SHA-256, in base64, and a line's end.
    EXPECT_EQ(out().size(), 49U);
    EXPECT_EQ(run({"hash_password", ""}), 65);
}

}  // namespace
}  // namespace lvt::broker
