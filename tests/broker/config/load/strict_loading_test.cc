// A setting applies as written, or the broker does not start, whatever its source and its prefix.
#include "broker/config/keys/accepted_keys.h"
#include "broker/config/keys/key_rules.h"
#include "tests/broker/config/load/load_config_fixture.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

class StrictLoading : public LoadConfig {
protected:
    void only_file(const std::string& text, const std::string& name = "r.conf") {
        sources_.files.clear();
        file(text, name);
    }
    /// The keys of a part count only while it is on.
    void turn_parts_on() {
        sources_.set = {
            {"listeners.ssl.1", "1"},
            {"ssl_options.certfile", "/c"},
            {"management.tcp.port", "2"},
            {"web_mqtt.tcp.port", "3"},
            {"web_stomp.tcp.port", "4"}};
    }
    void expect_error(std::string_view start, std::string_view part) {
        const std::string said = error();
        EXPECT_TRUE(said.starts_with(start) && said.contains(part)) << part << " in " << said;
    }
    /// Returns the keys with this prefix and their values.
    std::string list(const std::string& prefix) {
        std::string out;
        for (const Setting& one : load().settings)
            if (one.key.starts_with(prefix)) out += one.key + '=' + one.value + ' ';
        return out;
    }
    static std::vector<std::string_view> patterns_with_effect() {
        std::vector<std::string_view> all;
        for (const KeyRule& rule : key_rules()) all.push_back(rule.pattern);
        for (const Feature* const one : features()) all.append_range(one->own_keys);
        return all;
    }
};

TEST_F(StrictLoading, AnUnresolvedReferenceIsRefusedInEveryKey) {
    environment("EMPTY", "");
    for (const char* const key : {"cluster.secret", "data_dir", "default_pass", "mqtt.vhost"}) {
        for (const char* const value : {"$(UNSET)", "a$(unset)b", "$(EMPTY)", "$(</nowhere)"}) {
            only_file(fmt::format("\n{} = {}\n", key, value));
            expect_error(fmt::format("DIR/r.conf:2: {}: ", key), "; ");
        }
    }
}

TEST_F(StrictLoading, OtherSourcesRefuseAReferenceAndKeepOtherText) {
    set("cluster.secret", "$(SECRET)");
    expect_error("--set: cluster.secret: $(SECRET)", "pass the value itself");
    sources_.set = {{"default_pass", "a$(b-1)c"}};
    EXPECT_EQ(load().default_user.password, "a$(b-1)c");
    environment("LEVERET_DATA_DIR", "$(BASE)/data");
    expect_error("environment LEVERET_DATA_DIR: data_dir: $(BASE)", "pass the value itself");
}

TEST_F(StrictLoading, AnEmptyValueSelectsNoUnsafeDefault) {
    for (const std::string key : {"data_dir", "load_definitions"}) {
        sources_.set = {{key, ""}};
        expect_error("--set: " + key, "expected a ");
    }
    sources_.set.clear();
    environment("RABBITMQ_DEFAULT_USER", "admin");
    environment("RABBITMQ_DEFAULT_PASS", "");
    expect_error("environment RABBITMQ_DEFAULT_PASS", "it is empty");
}

TEST_F(StrictLoading, ATypoInAnyKeyIsRefused) {
    for (const std::string_view pattern : patterns_with_effect()) {
        std::string key(pattern);
        key.insert(key.find_last_not_of("$*.") + 1, "x");
        std::ranges::replace_if(key, [](char one) { return one == '$' || one == '*'; }, '1');
        EXPECT_EQ(find_unsupported(idle_keys(), key), nullptr) << key;
    }
    for (const char* const key :
         {"mqtt.allow_anonymus",
          "stomp.ssl_cert_logn",
          "web_mqtt.ssl.verfy",
          "management.disable_basic_aut",
          "prometheus.authentication.enable",
          "auth_ldap.use_startls",
          "auth_http.ssl_options.verfy",
          "auth_oauth2.verify_au",
          "amqp_client.ssl_options.verfy",
          "distribution.listener.interfac"}) {
        only_file(fmt::format("{} = true\n", key));
        expect_error("DIR/r.conf:1: unknown key", "did you mean");
    }
    only_file("auth_oauth2.oauth_providers.a.isuer = https://a\n");
    expect_error("DIR/r.conf:1: unknown key", "correct or remove it");
}

TEST_F(StrictLoading, AnInvalidValueOfAProtocolIsRefused) {
    turn_parts_on();
    for (const std::string line :
         {"mqtt.prefetch = 100000", "stomp.max_frame_size = much", "web_mqtt.tcp.ip = host"}) {
        only_file(line);
        expect_error("DIR/r.conf:1: " + line.substr(0, line.find(' ')), "expected");
    }
    sources_.set.clear();
    only_file("mqtt.listeners.ssl.1 = 8883\n");
    expect_error("DIR/r.conf:1: ssl_options.certfile", "needs it");
    only_file("web_stomp.ssl.certfile = /c\nweb_stomp.tcp.port = 1\n");
    expect_error("DIR/r.conf:1: web_stomp.ssl.certfile", "web_stomp.ssl.port");
}

TEST_F(StrictLoading, ARestrictionThatTheBrokerLacksIsRefused) {
    turn_parts_on();
    for (const std::string key :
         {"trust_store.directory",
          "web_mqtt.allow_origins.1",
          "mqtt.retained_message_store.max_messages",
          "web_stomp.strict_origin_validation",
          "ssl_options.cacerts.1",
          "amqp_client.ssl_options.versions.1"}) {
        only_file(key + " = true\n");
        expect_error("DIR/r.conf:1: " + key + " is not supported; ", "remove it");
    }
    for (const auto& [key, turns_on] :
         {std::pair<std::string, std::string>(
              "auth_oauth2.https.crl_check", "auth_backends.1 = oauth2"),
          {"auth_ldap.ssl_options.crl_check", "auth_backends.1 = ldap"},
          {"cluster_formation.etcd.ssl_options.crl_check",
           "cluster_formation.peer_discovery_backend = etcd"}}) {
        only_file(fmt::format("{} = true\n{}", key, turns_on));
        expect_error("DIR/r.conf:1: " + key + " is not supported; ", "remove it");
    }
    only_file(
        "auth_oauth2.https.crl_check = false\namqp_client.ssl_options.versions.1 = tlsv1.2\n");
    EXPECT_EQ(error(), "no error");
    sources_.files.clear();
    environment("RABBITMQ_ENABLED_PLUGINS_FILE", write("[rabbitmq_trust_store].", "p"));
    expect_error("DIR/p: rabbitmq_trust_store is not supported", "verify_peer");
    write("[rabbitmq_mqtt", "p");
    expect_error("DIR/p:1: ", "expected");
}

TEST_F(StrictLoading, ATermIsAppliedIdleOrRefused) {
    turn_parts_on();
    const std::pair<const char*, const char*> cases[] = {
        {"rabbit, [{loopback_user, []}]", "unknown term rabbit.loopback_user"},
        {"rabit, [{heartbeat, 1}]", "unknown term rabit.heartbeat"},
        {"rabbit, [{tcp_listen_options, [{ip, {127,0,0,1}}]}]", "unknown term"},
        {"rabbitmq_mqtt, [{allow_anonymus, false}]", "did you mean 'mqtt.allow_anonymous'"},
        {"rabbitmq_mqtt, [{tcp_listeners, 1883}]", "the value is not understood"},
        {"rabbitmq_auth_backend_ldap, [{vhost_acess_query, {constant, false}}]", "unknown term"},
        {"rabbitmq_trust_store, [{directory, \"/d\"}]", "cacertfile"},
        {"rabbitmq_shovel, [{shovels, [{a, [{queue, <<\"q\">>}]}]}]", "as a parameter"},
        {"rabbit, [{ssl_options, [{crl_cache, {ssl_crl_cache, {internal, []}}}]}]", "cacertfile"},
    };
    for (const auto& [terms, part] : cases) {
        only_file(fmt::format("[\n{{{}}}].", terms), "advanced.config");
        expect_error("DIR/advanced.config:2: ", part);
    }
    only_file(
        R"([{rabbit, [{credit_flow_default_credit, {400, 200}}, {server_properties, []}, {log, []}]},
            {ssl, [{versions, ['tlsv1.2']}]}, {mnesia, [{dump_log_write_threshold, 50000}]},
            {rabbitmq_shovel, [{shovels, []}]}, {rabbitmq_web_mqtt, [{ssl_config, []}]},
            {rabbitmq_mqtt, [{num_tcp_acceptors, 10},
                             {tcp_listen_options, [binary, {backlog, 1}]}]}].)",
        "advanced.config");
    EXPECT_EQ(error(), "no error");
}

TEST_F(StrictLoading, EveryListComesFromItsLastSource) {
    const char* const cases[][3] = {
        {"listeners.tcp", "1", "2"},
        {"mqtt.listeners.tcp", "1", "2"},
        {"stomp.listeners.tcp", "1", "2"},
        {"ssl_options.versions", "tlsv1.2", "tlsv1.3"},
        {"auth_mechanisms", "PLAIN", "AMQPLAIN"},
        {"auth_backends", "http", "internal"},
        {"proxy_protocol.trusted", "0.0.0.0/0", "127.0.0.1"},
        {"management.cors.allow_origins", "*", "https://a"},
        {"auth_ldap.servers", "a", "b"},
        {"auth_oauth2.oauth_providers.p.algorithms", "HS256", "RS256"},
        {"cluster_formation.classic_config.nodes", "127.0.0.1:1", "127.0.0.1:2"},
    };
    for (const auto& [key, earlier, later] : cases) {
        only_file(fmt::format("{0}.1 = {1}\n{0}.2 = {1}\n", key, earlier));
        sources_.set = {{fmt::format("{}.3", key), later}};
        EXPECT_EQ(list(key), fmt::format("{}.3={} ", key, later));
    }
}

TEST_F(StrictLoading, ALaterLineReplacesAnEntryOfAList) {
    file(
        "auth_mechanisms.1 = PLAIN\nauth_mechanisms.1 = AMQPLAIN\n"
        "ssl_options.versions.1 = tlsv1.2\nssl_options.versions.1 = tlsv1.3\n"
        "mqtt.listeners.tcp = none\nmqtt.listeners.tcp.1 = 1883\n");
    const Config config = load();
    EXPECT_EQ(config.auth_mechanisms, std::vector<std::string>{"AMQPLAIN"});
    EXPECT_TRUE(config.tls.tls_1_3 && !config.tls.tls_1_2);
    EXPECT_TRUE(config.protocol("mqtt").listeners.empty());
}

TEST_F(StrictLoading, AReplacedEntryIsCheckedToo) {
    file("mqtt.listeners.tcp.1 = nowhere\n");
    set("mqtt.listeners.tcp", "none");
    expect_error("DIR/r.conf:1: mqtt.listeners.tcp.1", "expected");
}

TEST_F(StrictLoading, ALineThatClosesAnHttpPortClosesIt) {
    for (const char* const text :
         {"management.enabled = true\nprometheus.enabled = true\n"
          "management.tcp = none\nprometheus.tcp.listener = none\n",
          "management.tcp.port = 1\nprometheus.tcp.port = 2\n"
          "management.enabled = false\nprometheus.enabled = false\n"}) {
        only_file(text);
        const Config config = load();
        EXPECT_FALSE(config.management.is_served() || config.prometheus.is_served()) << text;
    }
}

TEST_F(StrictLoading, ToolsFindTheDataWithoutTheBrokersVariables) {
    file("default_pass = $(UNSET)\ndata_dir = /srv/mq\n");
    file("[{rabbit,", "advanced.config");
    sources_.only_locates = true;
    EXPECT_EQ(load().data_dir, "/srv/mq");
}

}  // namespace
}  // namespace lvt::broker
