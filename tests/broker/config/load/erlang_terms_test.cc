#include "broker/config/load/erlang_terms.h"

#include "tests/broker/config/load/load_config_fixture.h"

namespace lvt::broker {
namespace {

class ErlangTerms : public LoadConfig {
protected:
    /// The same as lines of rabbitmq.conf, without their numbers; then the refused terms after "!".
    static std::string lines_of(std::string_view text) {
        const Result<ErlangSettings> settings = read_erlang_config(text);
        if (settings.has_error()) return "error " + settings.error().message;
        std::string out;
        for (const ErlangSetting& one : settings->keys) out += one.key + "=" + one.value + "\n";
        for (const RefusedTerm& one : settings->refused) out += "!" + one.name + "\n";
        return out;
    }
    static std::string of_rabbit(const std::string& terms) {
        return lines_of("[{rabbit, [" + terms + "]}].");
    }
};

TEST_F(ErlangTerms, SayWhatTheirKeysSay) {
    const std::pair<const char*, const char*> cases[] = {
        {"{heartbeat, 30}", "heartbeat=30\n"},
        {"{handshake_timeout, infinity}", "handshake_timeout=infinity\n"},
        {"{heartbeat, undefined}", ""},
        {"{consumer_timeout, undefined}", "consumer_timeout=undefined\n"},
        {"{tcp_listeners, [5672, {\"127.0.0.1\", 5673}, {\"::1\", 5674}]}",
         "listeners.tcp.1=5672\nlisteners.tcp.2=127.0.0.1:5673\nlisteners.tcp.3=[::1]:5674\n"},
        {"{tcp_listeners, []}", "listeners.tcp=none\n"},
        {"{ssl_listeners, [5671]}", "listeners.ssl.1=5671\n"},
        {"{ssl_options, [{cacertfile, \"/ca\"}, {verify, verify_peer}, {versions, ['tlsv1.2']}]}",
         "ssl_options.cacertfile=/ca\nssl_options.verify=verify_peer\n"
         "ssl_options.versions.1=tlsv1.2\n"},
        {"{loopback_users, []}", "loopback_users=none\n"},
        {"{loopback_users, [<<\"first.last\">>]}", "loopback_users.first\\.last=true\n"},
        {"{default_user_tags, [administrator, monitoring]}",
         "default_user_tags.administrator=true\ndefault_user_tags.monitoring=true\n"},
        {"{default_permissions, [<<\"a\">>, <<\"b\">>, <<\"c\">>]}",
         "default_permissions.configure=a\ndefault_permissions.write=b\n"
         "default_permissions.read=c\n"},
        {"{vm_memory_high_watermark, 0.6}", "vm_memory_high_watermark.relative=0.6\n"},
        {"{vm_memory_high_watermark, {absolute, \"1GiB\"}}",
         "vm_memory_high_watermark.absolute=1GiB\n"},
        {"{disk_free_limit, 1000}", "disk_free_limit.absolute=1000\n"},
        {"{disk_free_limit, {mem_relative, 1.0}}", "disk_free_limit.relative=1.0\n"},
        {"{cluster_nodes, {['rabbit@a', 'rabbit@b'], disc}}",
         "cluster_formation.classic_config.nodes.1=rabbit@a\n"
         "cluster_formation.classic_config.nodes.2=rabbit@b\n"},
        {"{log_levels, [{connection, error}, {default, debug}]}",
         "log.connection.level=error\nlog.default.level=debug\n"},
        {"{log, [{file, [{file, \"x\"}, {level, info}]}, {categories, [{connection, [{level, "
         "none}]}]}]}",
         "log.file=x\nlog.file.level=info\nlog.connection.level=none\n"},
        {"{tcp_listen_options, [binary, {packet, raw}, {backlog, 128}, {linger, {true, 0}}]}",
         "tcp_listen_options.backlog=128\ntcp_listen_options.linger.on=true\n"
         "tcp_listen_options.linger.timeout=0\n"},
        {"{auth_mechanisms, ['PLAIN', 'AMQPLAIN']}",
         "auth_mechanisms.1=PLAIN\nauth_mechanisms.2=AMQPLAIN\n"},
        {"{auth_backends, [rabbit_auth_backend_internal, {rabbit_auth_backend_ldap, "
         "[rabbit_auth_backend_internal]}]}",
         "auth_backends.1=rabbit_auth_backend_internal\n"
         "auth_backends.2.authn=rabbit_auth_backend_ldap\n"
         "auth_backends.2.authz=rabbit_auth_backend_internal\n"},
        {"{default_pass, {encrypted, <<\"YWJj\">>}}", "default_pass=encrypted:YWJj\n"},
        {"{config_entry_decoder, [{passphrase, {file, \"/p\"}}, {iterations, 7}]}",
         "config_entry_decoder.passphrase_file=/p\nconfig_entry_decoder.iterations=7\n"},
        {"{cluster_formation, [{peer_discovery_backend, rabbit_peer_discovery_etcd}, "
         "{peer_discovery_etcd, [{etcd_node_ttl, 40}]}]}",
         "cluster_formation.peer_discovery_backend=rabbit_peer_discovery_etcd\n"
         "cluster_formation.etcd.node_ttl=40\n"},
        {"{cluster_partition_handling, {pause_if_all_down, ['rabbit@a'], ignore}}",
         "cluster_partition_handling=...\n"},
        {"{trace_vhosts, []}, {auth_backends, []}", "!rabbit.auth_backends\n"},
    };
    for (const auto& [text, expected] : cases) EXPECT_EQ(of_rabbit(text), expected) << text;
}

TEST_F(ErlangTerms, OtherApplicationsHaveNamesOfTheirOwn) {
    EXPECT_EQ(
        lines_of(
            "[{rabbitmq_management, [{listener, [{port, 15672}, {ip, \"0.0.0.0\"}]}, "
            "{load_definitions, \"/d\"}, {rates_mode, basic}]},"
            " {rabbitmq_prometheus, [{tcp_config, [{port, 9419}]}]},"
            " {kernel, [{inet_dist_use_interface, {127,0,0,1}}, {error_logger, tty}]},"
            " {autocluster, [{backend, consul}, {consul_host, \"c\"}]},"
            " {rabbitmq_mqtt, [{tcp_listeners, [{\"127.0.0.1\", 1883}]}]},"
            " {lager, [{handlers, []}]}]."),
        "management.listener.port=15672\nmanagement.listener.ip=0.0.0.0\nload_definitions=/d\n"
        "management.rates_mode=basic\nprometheus.tcp.port=9419\n"
        "distribution.listener.interface=127.0.0.1\nruntime.kernel.error_logger=tty\n"
        "cluster_formation.peer_discovery_backend=consul\ncluster_formation.consul.host=c\n"
        "mqtt.listeners.tcp.1=127.0.0.1:1883\n");
}

TEST_F(ErlangTerms, AFileOfThemIsReadInPlaceOfRabbitmqConf) {
    file(
        "[\n"
        "  {rabbit, [\n"
        "    {tcp_listeners, [5672]},\n"
        "    {heartbeat, 30},          %% seconds\n"
        "    {default_user, <<\"scale\">>},\n"
        "    {default_pass, <<\"s3cret\">>},\n"
        "    {vm_memory_high_watermark, 0.6},\n"
        "    {loopback_users, []}\n"
        "  ]},\n"
        "  {rabbitmq_management, [\n"
        "    {listener, [{port, 15672}]},\n"
        "    {load_definitions, \"/etc/rabbitmq/definitions.json\"}\n"
        "  ]}\n"
        "].\n",
        "rabbitmq.config");
    const Config config = load();
    EXPECT_EQ(config.listeners, (std::vector<ListenAddress>{{"::", 5672}}));
    EXPECT_EQ(config.heartbeat_s, 30);
    EXPECT_EQ(config.default_user.name, "scale");
    EXPECT_EQ(config.default_user.password, "s3cret");
    EXPECT_EQ(config.memory_limit_bytes, 600'000'000u);
    EXPECT_TRUE(config.loopback_users.empty());
    ASSERT_TRUE(config.management.listener.has_value());
    EXPECT_EQ(config.management.listener->port, 15672);
    EXPECT_EQ(config.load_definitions, "/etc/rabbitmq/definitions.json");
    EXPECT_EQ(setting(config, "heartbeat"), "30 from DIR/rabbitmq.config:4");
    EXPECT_TRUE(config.warnings.empty());
}

TEST_F(ErlangTerms, StandAboveRabbitmqConfAndReplaceWhatItSays) {
    file(
        "[{rabbit, [{consumer_timeout, undefined}, {disk_free_limit, {mem_relative, 1.0}},\n"
        " {tcp_listeners, [5673]}, {loopback_users, [<<\"bob\">>]}]},\n"
        " {rabbitmq_management, [{rates_mode, basic}]}].",
        "advanced.config");
    file("listeners.tcp.mine = 5999\nloopback_users = none\nheartbeat = 7\n");
    const Config config = load();
    EXPECT_EQ(config.listeners, (std::vector<ListenAddress>{{"::", 5673}}));
    EXPECT_EQ(config.loopback_users, std::vector<std::string>{"bob"});
    EXPECT_EQ(config.disk_free_limit_bytes, 1'000'000'000u);
    EXPECT_EQ(config.heartbeat_s, 7);
    ASSERT_EQ(config.warnings.size(), 2u);
    EXPECT_EQ(
        shown(config.warnings[0]),
        "DIR/r.conf:1: listeners.tcp.mine has no effect: DIR/advanced.config:2 replaces it");
    EXPECT_EQ(
        shown(config.warnings[1]),
        "DIR/advanced.config:3: management.rates_mode has no effect: statistics are exact and "
        "cost nothing to collect");
}

TEST_F(ErlangTerms, WhatIsNotUnderstoodIsNamedWithItsLine) {
    file("[{rabbit,\n [{fhc_read_buffering, false}]}].", "a.config");
    const Config config = load();
    ASSERT_EQ(config.warnings.size(), 1u);
    EXPECT_EQ(
        shown(config.warnings[0]),
        "DIR/a.config:2: runtime.rabbit.fhc_read_buffering has no effect: there is no Erlang "
        "runtime here");
    file("[{rabbit,\n\n [{auth_backends, {a, b, c}}]}].", "b.config");
    EXPECT_EQ(
        error(),
        "DIR/b.config:3: rabbit.auth_backends: the value is not understood; correct it, or write "
        "the setting as auth_backends in the syntax of rabbitmq.conf");
    file("[{rabbit,\n [{heartbeat, soon}]}].", "a.config");
    sources_.files.erase(sources_.files.begin() + 1);
    EXPECT_EQ(
        error(), "DIR/a.config:2: heartbeat: expected an integer from 0 to 65535, got 'soon'");
    file("[{rabbit, [{heartbeat, 5},\n {frame_max 7}]}].", "a.config");
    EXPECT_EQ(error(), "DIR/a.config:2: expected ',' or '}'");
}

TEST_F(ErlangTerms, ArgumentsOfErlangAreTermsToo) {
    const char* const name = "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS";
    environment(
        name,
        "-rabbit log_levels [{connection,error},{default,error}] disk_free_limit 2147483648 "
        "-rabbitmq_management load_definitions \"/etc/rabbitmq/definitions.json\"");
    Config config = load();
    EXPECT_EQ(config.log.connection_level, LogLevel::error);
    EXPECT_EQ(config.log.console_level, LogLevel::error);
    EXPECT_EQ(config.disk_free_limit_bytes, 2147483648u);
    EXPECT_EQ(config.load_definitions, "/etc/rabbitmq/definitions.json");
    EXPECT_TRUE(config.warnings.empty());
    for (const char* const quoted :
         {"/d.json", "\"/d.json\"", "'\"/d.json\"'", "\\\"/d.json\\\""}) {
        environment(name, std::string("-rabbit load_definitions ") + quoted);
        EXPECT_EQ(load().load_definitions, "/d.json") << quoted;
    }
    environment(name, "+S 2:2 -rabbit heartbeat 11 loopback_users [] -setcookie x");
    config = load();
    EXPECT_EQ(config.heartbeat_s, 11);
    EXPECT_TRUE(config.loopback_users.empty());
    EXPECT_EQ(config.cluster_formation.at("cluster.secret"), "x");
    EXPECT_EQ(
        config.warnings,
        std::vector<std::string>{
            std::string("environment ") + name +
            " has no effect: there is no Erlang runtime here"});
}

}  // namespace
}  // namespace lvt::broker
