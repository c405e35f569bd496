// Settings that follow from others: the listener of a node with a cookie, and the values in force.
#include "broker/config/load/load_config.h"
#include "tests/broker/config/load/load_config_fixture.h"

namespace lvt::broker {
namespace {

using ImpliedSettings = LoadConfig;

TEST_F(ImpliedSettings, ABlankNodeWithASecretListensForPeers) {
    set("data_dir", directory_.string());
    EXPECT_FALSE(wants_cluster(load()));
    environment("RABBITMQ_ERLANG_COOKIE", "shared");
    EXPECT_EQ(setting(load(), "cluster.listener"), "25672 from default");
    EXPECT_TRUE(load().cluster_listener_is_implied);
    set("distribution.listener.interface", "127.0.0.2");
    EXPECT_EQ(load().cluster_formation.at("cluster.listener"), "127.0.0.2:25672");
    set("cluster.listener", "none");
    EXPECT_FALSE(wants_cluster(load()));
    set("cluster_formation.peer_discovery_backend", "dns");
    EXPECT_EQ(error(), "--set: cluster.listener: peer discovery needs a listener");
}

TEST_F(ImpliedSettings, StandaloneDataStaysStandalone) {
    set("data_dir", directory_.string());
    set("cluster.secret", "shared");
    std::filesystem::create_directory(directory_ / "journal");
    EXPECT_FALSE(wants_cluster(load()));
    std::filesystem::create_directory(directory_ / "cluster");
    EXPECT_TRUE(wants_cluster(load()));
    sources_.ephemeral = true;
    EXPECT_FALSE(wants_cluster(load()));
}

TEST_F(ImpliedSettings, ThePrintedValuesAreAValidConfiguration) {
    set("data_dir", directory_.string());
    set("management.enabled", "true");
    set("cluster_formation.peer_discovery_backend", "consul");
    environment("CONSUL_HOST", "127.0.0.3");
    const Config config = load();
    EXPECT_EQ(setting(config, "management.tcp.port"), "15672 from default");
    EXPECT_EQ(setting(config, "cluster.replicate"), "durable from default");
    EXPECT_EQ(
        setting(config, "cluster_formation.consul.host"), "127.0.0.3 from environment CONSUL_HOST");
    EXPECT_NE(setting(config, "journal.size"), "absent");
    sources_.set.clear();
    file(format_settings(config, false));
    const Config again = load();
    for (const Setting& one : config.settings) {
        // A password is masked once a file sets it.
        const std::string value = one.key.ends_with("_pass") ? "********" : shown(one.value);
        EXPECT_TRUE(setting(again, one.key).starts_with(value + " from ")) << one.key;
    }
}

TEST_F(ImpliedSettings, TheLowerConnectionLimitCounts) {
    EXPECT_EQ(load().rules.limits.connections, std::nullopt);
    set("max_connections", "10");
    set("ranch_connection_max", "20");
    EXPECT_EQ(load().rules.limits.connections, 10u);
    set("connection_max", "infinity");
    EXPECT_EQ(load().rules.limits.connections, 20u);
    set("connection_max", "-2");
    EXPECT_NE(error().find("expected infinity or an integer"), std::string::npos);
}

TEST_F(ImpliedSettings, EveryLimitCanBeTurnedOffInTheSameWays) {
    for (const char* const off : {"infinity", "undefined", "false", "-1"}) {
        sources_.set = {
            {"rabbitmq_compatibility", "4.2"},
            {"consumer_timeout", off},
            {"vhost_max", off},
            {"default_limits.vhosts.n.max_connections", off},
            {"default_limits.vhosts.n.max_queues", "3"},
            {"default_policies.operator.p.message_ttl", off}};
        Config config = load();
        EXPECT_EQ(config.consumer_timeout, Milliseconds(0)) << off;
        EXPECT_EQ(config.rules.limits.vhosts, std::nullopt);
        EXPECT_EQ(config.rules.vhost_defaults.limits["n"].values.size(), 1u);
        EXPECT_TRUE(config.rules.vhost_defaults.policies["p"].definition.empty());
    }
}

TEST_F(ImpliedSettings, DurationsHaveUnits) {
    const std::string key = "default_policies.operator.p.expires";
    set(key, "1d2h500ms");
    EXPECT_EQ(load().rules.vhost_defaults.policies["p"].definition["expires"], 93'600'500);
    for (const char* const wrong : {"", "h", "1y", "-1s", "4000000000f"}) {
        sources_.set = {{key, wrong}};
        EXPECT_NE(error().find("expected a duration"), std::string::npos) << wrong;
    }
}

TEST_F(ImpliedSettings, OnlyANamedPluginOpensThePortsOfItsProtocol) {
    EXPECT_TRUE(load().protocol("stomp").listeners.empty());
    const auto path = write("[rabbitmq_web_stomp].\n", "plugins");
    environment("RABBITMQ_ENABLED_PLUGINS_FILE", path.string());
    const Config config = load();
    ASSERT_EQ(config.protocol("stomp").listeners.size(), 2u);
    EXPECT_EQ(config.protocol("stomp").listeners[0].address.port, 61613);
    EXPECT_EQ(config.protocol("stomp").listeners[1].address.port, 15674);
    EXPECT_TRUE(config.protocol("mqtt").listeners.empty());
}

TEST_F(ImpliedSettings, EnabledPluginsThatAreMissingCauseAWarning) {
    const auto path = write("[rabbitmq_management, rabbitmq_stream].\n", "plugins");
    environment("RABBITMQ_ENABLED_PLUGINS_FILE", path.string());
    const Config config = load();
    ASSERT_EQ(config.warnings.size(), 1u);
    EXPECT_EQ(
        shown(config.warnings[0]),
        "DIR/plugins: rabbitmq_stream is not in this broker: no listener speaks AMQP 1.0 or the "
        "stream protocol");
}

}  // namespace
}  // namespace lvt::broker
