// What could have had no effect stops nothing, and one start names all that does.
#include "broker/config/load/faults.h"
#include "tests/broker/config/load/load_config_fixture.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

class TolerantLoading : public LoadConfig {
protected:
    static constexpr const char* kTls = "listeners.ssl.1 = 5671\nssl_options.certfile = /c\n";

    void terms(const std::string& applications) {
        sources_.files.clear();
        file(fmt::format("[{}].", applications), "a.config");
    }
    bool warns_of(std::string_view part) {
        return std::ranges::any_of(
            load().warnings, [part](const std::string& one) { return one.contains(part); });
    }
};

TEST_F(TolerantLoading, AllErrorsAreReportedWithTheirLines) {
    file(
        "heartbeat = soon\nnonsense\nhart.beat = 1\ndefault_pass = $(UNSET)\n"
        "management.ssl.port = 1\nmore nonsense\n");
    file("[{rabbit, [{loopback_user, []},\n{frame_max, 1}]}].", "a.config");
    environment("RABBITMQ_SSL_VERIFY", "verify_peer");
    set("channel_max", "two\nlines");
    const std::string said = '\n' + error();
    for (const char* const start :
         {"DIR/r.conf:1: heartbeat: ",
          "DIR/r.conf:2: expected 'key = value'",
          "DIR/r.conf:3: unknown key",
          "DIR/r.conf:4: default_pass: $(UNSET)",
          "DIR/r.conf:5: management.ssl.certfile: ",
          "DIR/r.conf:6: expected 'key = value'",
          "DIR/a.config:1: unknown term",
          "DIR/a.config:2: frame_max: ",
          "environment RABBITMQ_SSL_VERIFY: ",
          "--set: channel_max: "})
        EXPECT_TRUE(said.contains('\n' + std::string(start))) << start << " in " << said;
    EXPECT_EQ(std::ranges::count(said, '\n'), 10) << said;
}

TEST_F(TolerantLoading, TheConsequenceOfAnErrorIsNoSecondOne) {
    file("listeners.ssl.1 = 5671\nssl_options.certfiel = /c\n");
    EXPECT_EQ(
        error(),
        "DIR/r.conf:2: unknown key 'ssl_options.certfiel'; did you mean 'ssl_options.certfile'?");
    sources_.files.clear();
    // Nothing else uses ssl_options here, and the links must not start without their certificate.
    sources_.set = {{"cluster.tls.verify", "verify_peer"}, {"ssl_options.certfile", ""}};
    EXPECT_EQ(error(), "--set: ssl_options.certfile: expected a path, got ''");
}

TEST_F(TolerantLoading, TheNumberOfErrorsIsLimited) {
    std::string text;
    for (int i = 0; i < 10'000; ++i) text += "?\n";
    file(text);
    const std::string said = error();
    EXPECT_EQ(std::ranges::count(said, '\n'), kFaultsMax);
    EXPECT_TRUE(said.ends_with("only the first 100 errors are shown"));
}

TEST_F(TolerantLoading, ARefusedListenerStopsTheStartBecauseItWouldTurnItsPartOn) {
    for (const std::string name : {"management", "prometheus"}) {
        sources_.files.clear();
        file(name + ".listeners.tcp.1 = 127.0.0.1:1\n");
        EXPECT_TRUE(error().contains(name + ".tcp.port")) << error();
        terms("{rabbitmq_" + name + ", [{ssl_listeners, [1]}]}");
        EXPECT_TRUE(error().contains(name + ".ssl.port")) << error();
    }
}

TEST_F(TolerantLoading, ALineStopsTheStartOnlyIfItsPartIsOn) {
    const std::pair<std::string, std::string> cases[] = {
        {"mqtt.max_topic_filter_levels = 5", "mqtt.enabled = true"},
        {"mqtt.prefetch = 100000", "web_mqtt.tcp.port = 1"},
        {"web_mqtt.allow_origins.1 = https://a", "web_mqtt.tcp.port = 1"},
        {"management.definitions.require_json_extension = true", "management.tcp.port = 1"},
        {"trust_store.directory = /d", kTls},
        {"ssl_options.crl_sources.1 = http", kTls},
        {"auth_ldap.anon_auth = true", "auth_backends.1 = ldap"},
        {"cluster_formation.etcd.node_ttl = 3", "cluster_formation.peer_discovery_backend = etcd"},
        {"definitions.https.url = https://a", "definitions.import_backend = https"},
    };
    for (const auto& [line, turns_on] : cases) {
        sources_.files.clear();
        file(line);
        EXPECT_TRUE(warns_of("its part is off")) << line;
        write(fmt::format("{}\n{}", line, turns_on), "r.conf");
        EXPECT_TRUE(error().contains("DIR/r.conf:1: " + line.substr(0, line.find(' ')))) << line;
    }
}

TEST_F(TolerantLoading, AMistakeThatMayHaveLeftItsPartOffStopsTheStart) {
    for (const char* const line : {"mqtt.enabled = yes", "mqtt.listners.tcp.1 = 1883"}) {
        sources_.files.clear();
        file(line);
        EXPECT_TRUE(error().starts_with("DIR/r.conf:1: ")) << line;
    }
}

TEST_F(TolerantLoading, ATermThatNothingReadsIsAWarning) {
    for (const char* const application :
         {"{client, [{verify, verify_peer}]}",
          "{management, [{listener, [{port, 1}]}]}",
          "{rabbitmq_top, [{refresh, 1}]}",
          "{rabbitmq_management, [{cors_allow_headers, [\"Accept\"]}]}",
          "{rabbitmq_mqtt, [{tcp_listeners, [1883]}, {loopback_users, []}]}",
          "{rabbitmq_auth_backend_ldap, [{colour, red}]}",
          "{rabbit, [{quorum_segment_compute_checksums, true}]}"}) {
        terms(application);
        EXPECT_TRUE(warns_of("a.config:1: unknown term")) << application;
    }
}

TEST_F(TolerantLoading, AMisspeltTermNamesTheRightOne) {
    const std::pair<const char*, const char*> cases[] = {
        {"{rabbit, [{tcp_listener, [1]}]}", "rabbit.tcp_listeners"},
        {"{rabbit, [{auth_backend, [a]}]}", "auth_backends"},
        {"{rabbit, [{ssl_option, [{verify, verify_peer}]}]}", "ssl_options.verify"},
        {"{rabbitmq, [{loopback_users, []}]}", "rabbit.loopback_users"},
        {"{ssl, [{version, ['tlsv1.3']}]}", "ssl.versions"},
    };
    for (const auto& [application, meant] : cases) {
        terms(application);
        EXPECT_TRUE(error().ends_with(fmt::format("did you mean '{}'?", meant))) << error();
    }
}

TEST_F(TolerantLoading, AnUnknownTermAboutAccessStopsTheStart) {
    for (const char* const term :
         {"{ssl_listeners, [1]}, {ssl_options, [{certfile, \"/c\"}, {verify_fun, a}]}",
          "{credential_validator, [{max_age, 1}]}"}) {
        terms(fmt::format("{{rabbit, [{}]}}", term));
        EXPECT_TRUE(error().starts_with("DIR/a.config:1: unknown term")) << error();
    }
}

TEST_F(TolerantLoading, TermsThatDifferFromTheirKeysApply) {
    terms(R"({rabbit, [{quorum_queues_enabled, false}, {tcp_listeners, [{"localhost", 1}]},
                       {cluster_formation, [{peer_discovery_etcd, [{etcd_prefix, "a"}]}]}]})");
    const Config config = load();
    EXPECT_FALSE(config.rules.limits.quorum_queues);
    EXPECT_EQ(config.listeners, (std::vector<ListenAddress>{{"127.0.0.1", 1}}));
    EXPECT_EQ(config.cluster_formation.at("cluster_formation.etcd.key_prefix"), "a");
}

TEST_F(TolerantLoading, CipherSuitesAreReadInAllOfErlangsForms) {
    terms(R"({rabbit, [{ssl_options, [{ciphers, [
        {ecdhe_rsa, aes_256_gcm, aead, sha384}, {rsa, aes_128_cbc, sha, default_prf},
        #{cipher => aes_128_gcm, key_exchange => any, mac => aead, prf => sha256}, "A"]}]}]})");
    const std::vector<std::string> suites{
        "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
        "TLS_RSA_WITH_AES_128_CBC_SHA",
        "TLS_AES_128_GCM_SHA256",
        "A"};
    EXPECT_EQ(load().tls.ciphers, suites);
    terms(R"({rabbit, [{ssl_options, [{ciphers, "A:B"}]}]})");
    EXPECT_EQ(load().tls.ciphers, (std::vector<std::string>{"A", "B"}));
}

TEST_F(TolerantLoading, AListOfWhatIsAllowedNeedsOneKnownEntry) {
    file(std::string(kTls) + "auth_mechanisms.1 = GSSAPI\nssl_options.versions.1 = dtlsv1\n");
    EXPECT_TRUE(error().contains("auth_mechanisms: none of"));
    EXPECT_TRUE(error().contains("ssl_options.versions: neither"));
    file("auth_mechanisms.2 = PLAIN\nssl_options.versions.2 = tlsv1.3\n", "more.conf");
    const Config config = load();
    EXPECT_EQ(config.auth_mechanisms, std::vector<std::string>{"PLAIN"});
    EXPECT_TRUE(config.tls.tls_1_3 && !config.tls.tls_1_2);
}

TEST_F(TolerantLoading, ErlangsVersionsApplyToListenersWithoutTheirOwn) {
    for (const char* const term : {"{versions, ['tlsv1.3']}", "{protocol_version, 'tlsv1.3'}"}) {
        terms(fmt::format("{{ssl, [{}]}}", term));
        file(
            std::string(kTls) +
            "web_mqtt.ssl.port = 1\nweb_mqtt.ssl.certfile = /c\n"
            "management.ssl.certfile = /c\nmanagement.ssl.versions.1 = tlsv1.2\n");
        const Config config = load();
        EXPECT_FALSE(config.tls.tls_1_2 || config.protocol("mqtt").web_tls.tls_1_2) << term;
        EXPECT_TRUE(config.management.tls.tls_1_2) << term;
    }
}

TEST_F(TolerantLoading, AnEmptyVariableMustNotLeaveTheDefaultUserAsGuest) {
    for (const std::string name : {"USER", "PASS", "PASS_FILE"}) {
        sources_.environment = {{"RABBITMQ_DEFAULT_" + name, ""}};
        sources_.set.clear();
        EXPECT_TRUE(error().starts_with("environment RABBITMQ_DEFAULT_" + name + ": it is empty"));
        sources_.set = {{"default_user", "shop"}, {"default_pass", "secret"}};
        EXPECT_EQ(load().default_user.password, "secret");
    }
}

}  // namespace
}  // namespace lvt::broker
