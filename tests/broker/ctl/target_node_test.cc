// The options that decide whether a command runs at all, and on which node.
#include "tests/broker/ctl/ctl_fixture.h"

#include <algorithm>
#include <array>

namespace lvt::broker {
namespace {

class CtlTarget : public RunCtl {
protected:
    void start_as(const std::string& node, json::array others = {}) {
        answers_.status["node"] = node;
        others.emplace_back(node);
        answers_.answers["GET /ctl/cluster"].body = json::object{{"disk_nodes", std::move(others)}};
        answers_.answers["DELETE /vhosts/a"].body = true;
        start();
    }

    /// Returns whether the request reached the broker, and checks that the exit code agrees.
    bool deletes_with(const std::string& node) {
        answers_.requests.clear();
        const int code = run({"-n", node, "delete_vhost", "a"});
        const bool sent = std::ranges::any_of(answers_.requests, [](const auto& request) {
            return request.first == "DELETE /vhosts/a";
        });
        EXPECT_EQ(code, sent ? 0 : 69) << node << ": " << err();
        return sent;
    }
};

TEST_F(CtlTarget, NamesOfThisMachineAndOfTheNodeWork) {
    start_as("rabbit@mq.production");
    std::array<char, 256> host{};
    ASSERT_EQ(::gethostname(host.data(), host.size() - 1), 0);
    EXPECT_TRUE(deletes_with(std::string("rabbit@") + host.data()));
    for (const char* const node :
         {"rabbit@mq.production",
          "rabbit@MQ",
          "rabbit@localhost",
          "rabbit@127.0.0.1",
          "rabbit",
          ""})
        EXPECT_TRUE(deletes_with(node)) << node;
}

TEST_F(CtlTarget, OtherHostsAndPortsFail) {
    start_as("rabbit@mq.production");
    for (const char* const node :
         {"rabbit@staging", "rabbit@mq.staging", "rabbit@m", "rabbit@", "rabbit@localhost:25673"})
        EXPECT_FALSE(deletes_with(node)) << node;
    EXPECT_NE(err().find("is 'rabbit@mq.production'"), std::string::npos) << err();
    EXPECT_EQ(run({"-n", "rabbit@staging", "wait", "--pid", std::to_string(::getpid())}), 69);
}

TEST_F(CtlTarget, OtherMembersOnThisMachineFail) {
    start_as("one@mq:25673", {"two@mq:25674", "one@mq", "three@localhost:25675"});
    for (const char* const node :
         {"two@mq:25674", "two@mq", "two@localhost", "two", "one@mq", "three@localhost"})
        EXPECT_FALSE(deletes_with(node)) << node;
    EXPECT_NE(err().find("member 'three@localhost:25675'"), std::string::npos) << err();
    EXPECT_TRUE(deletes_with("one@mq:25673"));
    EXPECT_TRUE(deletes_with("one@localhost:25673"));
}

TEST_F(CtlTarget, ADryRunSendsNoCommand) {
    start_as("rabbit@h");
    const std::string file = (directory_ / "export.json").string();
    const std::vector<std::vector<std::string>> commands = {
        {"--dry-run", "stop"},
        {"--dry-run", "export_definitions", file},
        {"purge_queue", "q", "--dry-run"},
        {"--dry-run", "add_user", "u", "secret"}};
    for (const auto& words : commands) EXPECT_EQ(run(words), 0) << err();
    EXPECT_EQ(out(), "Dry run: add_user was not run.\n");
    EXPECT_TRUE(answers_.requests.empty());
    EXPECT_FALSE(std::filesystem::exists(file));
    EXPECT_EQ(run({"--dry-run", "delete_vhost"}), 64);
    EXPECT_EQ(run({"--dry-run", "-n", "rabbit@staging", "delete_vhost", "a"}), 69);
}

TEST_F(CtlTarget, OptionsThatCannotBeHonouredAreRejected) {
    start_as("rabbit@h");
    EXPECT_EQ(run({"export_definitions", "-", "--format", "erlang"}), 65);
    EXPECT_EQ(run({"import_definitions", "--format", "erlang"}), 65);
    EXPECT_EQ(run({"shrink", "-p", "shop", "rabbit@h"}), 64);
    EXPECT_TRUE(answers_.requests.empty());
}

TEST_F(CtlTarget, GlobalClosesTheConnectionsOfOneNode) {
    answers_.answers["POST /ctl/list/connections"].body = json::array{};
    start_as("rabbit@h");
    EXPECT_EQ(run({"close_all_connections", "--global", "reason"}), 0);
    EXPECT_TRUE(answers_.requests.back().second.at("local").as_bool());
    EXPECT_EQ(run({"close_all_connections", "reason"}), 0);
    EXPECT_FALSE(answers_.requests.back().second.at("local").as_bool());
}

TEST_F(CtlTarget, ABootingNodeIsNotRunning) {
    answers_.status["booting"] = true;
    start_as("rabbit@h");
    EXPECT_EQ(run({"check_running"}), 69);
    EXPECT_EQ(run({"-q", "is_booting"}), 0);
    EXPECT_EQ(out(), "RabbitMQ on node rabbit@h is booting\n");
}

}  // namespace
}  // namespace lvt::broker
