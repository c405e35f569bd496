// The verbs that deployment tools call: plugins, eval, encrypted values, and absent verbs.
#include "broker/ctl/verb.h"
#include "tests/broker/ctl/ctl_fixture.h"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <sstream>

namespace lvt::broker {
namespace {

class ToolVerbs : public RunCtl {
protected:
    int plugins(std::vector<std::string> words) {
        return run(std::move(words), "rabbitmq-plugins");
    }
    std::string first_line() const { return out().substr(0, out().find('\n')); }
};

TEST_F(ToolVerbs, BuiltInPluginsAreEnabledAtFirst) {
    EXPECT_EQ(plugins({"is_enabled", "rabbitmq_management", "rabbitmq_prometheus"}), 0);
    EXPECT_EQ(plugins({"is_enabled", "rabbitmq_shovel", "rabbitmq_federation"}), 0);
    EXPECT_EQ(plugins({"-q", "list", "-E", "-m", "hash"}), 0);
    EXPECT_EQ(out(), "rabbitmq_consistent_hash_exchange\n");
    EXPECT_EQ(plugins({"enable", "--offline", "rabbitmq_management"}), 0);
    EXPECT_TRUE(std::filesystem::is_empty(directory_));
}

TEST_F(ToolVerbs, DisablingTheOtherNamedPluginsKeepsTheWantedOne) {
    ASSERT_EQ(plugins({"-q", "list", "-E", "-m"}), 0);
    std::istringstream named(out());
    for (std::string name; named >> name;) {
        if (name == "rabbitmq_management") continue;
        EXPECT_EQ(plugins({"disable", name}), 0);
    }
    ASSERT_EQ(plugins({"-q", "list", "-E", "-m"}), 0);
    EXPECT_EQ(out(), "rabbitmq_management\n");
}

TEST_F(ToolVerbs, TheListOfPluginsFollowsWhatToolsAskFor) {
    EXPECT_EQ(plugins({"set", "rabbitmq_management", "rabbitmq_sharding"}), 0);
    EXPECT_EQ(plugins({"-q", "list", "-E", "-m"}), 0);
    EXPECT_EQ(out(), "rabbitmq_management\n");
    EXPECT_EQ(plugins({"-q", "list", "-e", "-m"}), 0);
    EXPECT_EQ(out(), "rabbitmq_management\nrabbitmq_management_agent\nrabbitmq_web_dispatch\n");
    EXPECT_EQ(plugins({"is_enabled", "rabbitmq_sharding"}), 69);
    EXPECT_EQ(plugins({"--dry-run", "disable", "rabbitmq_management"}), 0);
    EXPECT_EQ(plugins({"is_enabled", "rabbitmq_management"}), 0);
    EXPECT_EQ(plugins({"disable", "--online", "rabbitmq_web_dispatch"}), 0);
    EXPECT_EQ(plugins({"is_enabled", "rabbitmq_management"}), 69);
}

TEST_F(ToolVerbs, AMalformedListOfPluginsIsNamedAndCanBeReplaced) {
    std::ofstream(directory_ / "enabled_plugins") << "[a,";
    EXPECT_EQ(plugins({"list"}), 70);
    EXPECT_NE(err().find("enabled_plugins:1: "), std::string::npos);
    EXPECT_EQ(plugins({"set", "rabbitmq_prometheus"}), 0);
    EXPECT_EQ(plugins({"is_enabled", "rabbitmq_prometheus"}), 0);
}

TEST_F(ToolVerbs, EvalAnswersKnownCallsAndRefusesTheRest) {
    answer("POST /ctl/users/a/login", true);
    start();
    EXPECT_EQ(run({"eval", "node()."}), 0);
    EXPECT_EQ(out(), "rabbit@h\n");
    EXPECT_EQ(
        run(
            {"eval",
             R"x(rabbit_access_control:check_user_pass_login(<<"a">>, list_to_binary("(\")")).)x"}),
        0);
    EXPECT_EQ(asked(), R"x({"password":"(\")"})x");
    for (const char* const other : {"node(1).", "node(), halt().", ")(", "(", "\"node()\".", ""})
        EXPECT_EQ(run({"eval", other}), 69) << other;
}

TEST_F(ToolVerbs, EvalMatchesAndComparesInSequence) {
    const std::string check =
        "{[], no_alarms} = {rabbit:alarms(), no_alarms},\n[] /= "
        "rabbit_networking:active_listeners(), healthy.";
    start();
    EXPECT_EQ(run({"eval", check}), 0) << err();
    EXPECT_EQ(out(), "healthy\n");
    EXPECT_EQ(run({"eval", "[] == rabbit_networking:active_listeners()."}), 0);
    EXPECT_EQ(out(), "false\n");
    answers_.status["node_alarms"] = json::parse(R"([{"node": "a@h", "resource": "disk"}])");
    EXPECT_EQ(run({"eval", check}), 70);
    EXPECT_EQ(err(), "Error:\n{:badmatch, {[{resource_limit,disk,a@h}],no_alarms}}\n");
}

TEST_F(ToolVerbs, EncodedValuesKeepTheirForm) {
    for (const char* const value : {R"(<<"a\"b">>)", R"("text")", "word", "<<\"\">>"}) {
        ASSERT_EQ(run({"-q", "encode", value, "phrase", "--cipher", "aes_256_cbc"}), 0) << err();
        const std::string sealed = first_line();
        EXPECT_EQ(run({"-q", "decode", sealed, "phrase", "--cipher", "aes_256_cbc"}), 0);
        EXPECT_EQ(first_line(), value);
        EXPECT_EQ(run({"-q", "decode", sealed, "other", "--cipher", "aes_256_cbc"}), 70);
    }
    ASSERT_EQ(run({"-q", "encrypt_conf_value", "s3 cret", "phrase"}), 0);
    EXPECT_EQ(run({"-q", "decrypt_conf_value", first_line(), "phrase"}), 0);
    EXPECT_EQ(out(), "s3 cret\n");
    EXPECT_EQ(run({"encode", "[1]", "phrase"}), 70);
    EXPECT_EQ(run({"encode", "a", "phrase", "--iterations", "0"}), 65);
}

TEST_F(ToolVerbs, AbsentVerbsSayWhy) {
    EXPECT_EQ(run({"observer"}), 64);
    EXPECT_EQ(
        err(), "Error:\nobserver does not exist in this broker: there is no Erlang runtime\n");
    for (const CtlVerb& verb : verbs()) EXPECT_EQ(why_absent(verb.name), "") << verb.name;
    EXPECT_EQ(run({"force_boot"}), 0);
}

TEST(VerbRows, PatternsExpandAndRequestsTakeOnlyRequiredOperands) {
    const auto expand = [](std::string_view pattern) {
        const auto node = fmt::arg("node", "n");
        const auto vhost = fmt::arg("vhost", "v");
        return fmt::format(fmt::runtime(pattern), 0, 1, 2, node, vhost, fmt::arg("reply", "r"));
    };
    for (const CtlVerb& verb : verbs()) {
        SCOPED_TRACE(verb.name);
        EXPECT_EQ(find_verb(verb.name), &verb);
        EXPECT_NO_THROW((void)expand(verb.banner));
        EXPECT_NO_THROW((void)expand(verb.action.outcome));
        EXPECT_NO_THROW((void)expand(verb.action.route));
        EXPECT_EQ(options_of(verb).size(), names_in(verb.options).size());
        for (const std::string& name : names_in(verb.action.sends)) {
            if (name.starts_with("--")) {
                EXPECT_EQ(std::ranges::count(names_in(verb.options), name.substr(2)), 1) << name;
            } else {
                EXPECT_LT(static_cast<std::size_t>(name.back() - '0'), verb.args_min) << name;
            }
        }
    }
}

}  // namespace
}  // namespace lvt::broker
