// Who the configuration lets in: a key that keeps somebody out is obeyed, or the start is refused.
#include "broker/config/load/load_config.h"
#include "tests/broker/config/load/load_config_fixture.h"

namespace lvt::broker {
namespace {

class AccessConfig : public LoadConfig {
protected:
    bool warns_of(const Config& config, std::string_view part) const {
        return std::ranges::any_of(config.warnings, [&](const std::string& one) {
            return one.find(part) != std::string::npos;
        });
    }
};

struct Refused {
    const char* file;
    const char* named;
};

class RefusedStarts : public LoadConfig, public testing::WithParamInterface<Refused> {};

TEST_P(RefusedStarts, NameTheKey) {
    file(GetParam().file);
    const std::string said = error();
    EXPECT_TRUE(said.starts_with(std::string("DIR/r.conf:1: ") + GetParam().named + ": ")) << said;
}

INSTANTIATE_TEST_SUITE_P(
    All, RefusedStarts,
    testing::Values(
        Refused{"auth_backends.1 = internal_loopback\n", "auth_backends.1"},
        Refused{"auth_backends.1 = cache\n", "auth_backends.1"},
        Refused{"auth_backends.1 = cache\nauth_cache.cached_backend = cache\n", "auth_backends.1"},
        Refused{"auth_backends.2 = own\nauth_backends.1 = ldap\n", "auth_backends.2"},
        Refused{
            "auth_backends.1.authz = own\nauth_backends.1.authn = internal\n",
            "auth_backends.1.authz"},
        Refused{
            "auth_backends.1.authn = own\nauth_backends.1.authz = internal\n",
            "auth_backends.1.authn"},
        Refused{"auth_backends.1.authz = own\n", "auth_backends.1.authz"},
        Refused{"http_dispatch.auth_backends.1 = own\n", "http_dispatch.auth_backends.1"}));

TEST_F(AccessConfig, TheBrokersOwnUsersGetInWhereAPlaceOfTheChainAsksNobodyElse) {
    for (const char* chain :
         {"auth_backends.1 = internal\n",
          "auth_backends.1 = rabbit_auth_backend_internal\n",
          "auth_backends.1.authn = internal\n",
          "auth_backends.1 = cache\nauth_cache.cached_backend = internal\n"}) {
        sources_.files.clear();
        file(chain);
        EXPECT_TRUE(load().warnings.empty()) << chain;
    }
    sources_.files.clear();
    file("auth_backends.1 = own\nauth_backends.2 = internal\n");
    EXPECT_EQ(
        error(),
        "DIR/r.conf:1: auth_backends.1: 'own' is none of internal, http, ldap, oauth2 and cache");
}

TEST_F(AccessConfig, ResolvesTheCacheAndHidesTheSecretsOfBackends) {
    file(
        "auth_backends.10 = internal\nauth_backends.2 = cache\n"
        "auth_cache.cached_backend.authn = rabbit_auth_backend_ldap\n"
        "auth_cache.cached_backend.authz = http\nauth_ldap.other_bind.password = s3cret\n"
        "auth_ldap.other_bind.user_dn = cn=a\nauth_ldap.servers.1 = 127.0.0.1\n");
    const Config config = load();
    ASSERT_EQ(config.logins.chain.size(), 2u);
    const ChainEntry& first = config.logins.chain[0];
    EXPECT_EQ(first.authn + ' ' + first.authz, "ldap http");
    EXPECT_TRUE(first.caches_authn && first.caches_authz);
    EXPECT_EQ(config.logins.settings.at("auth_ldap.other_bind.password").value, "s3cret");
    EXPECT_EQ(format_settings(config, false).find("s3cret"), std::string::npos);
}

TEST_F(AccessConfig, ReadsLdapQueriesFromBlocksAndTerms) {
    file(
        "auth_ldap.queries.tags = '''\n[{a,\n% why\n {constant, true}}]\n'''\n"
        "auth_backends.1 = ldap\nauth_ldap.servers.1 = 127.0.0.1\n");
    file(
        R"([{rabbitmq_auth_backend_ldap, [{other_bind, {"cn=a", <<"p">>}},
            {vhost_access_query, {'not', {exists, "a\\,\"\n"}}}]}].)",
        "a.config");
    const Config config = load();
    const LoginSettings& given = config.logins.settings;
    EXPECT_EQ(given.at("auth_ldap.queries.tags").value, "[{a, {constant, true}}]");
    EXPECT_EQ(setting(config, "auth_backends.1"), "ldap from DIR/r.conf:6");
    EXPECT_EQ(given.at("auth_ldap.other_bind.password").value, "p");
    EXPECT_EQ(given.at("auth_ldap.queries.vhost_access").value, R"({not, {exists, "a\\,\"\012"}})");
}

TEST_F(AccessConfig, PasswordsAreDemandedAsByRabbitmqsValidators) {
    set("credential_validator.min_length", "8");
    EXPECT_EQ(load().password_demand.bytes_min, 8u);
    set("credential_validator.regexp", "^a");
    EXPECT_EQ(load().password_demand.pattern, "^a");
    set("credential_validator.validation_backend", "rabbit_credential_validator_password_regexp");
    EXPECT_EQ(load().password_demand.bytes_min, 0u);
    set("credential_validator.validation_backend", "rabbit_credential_validator_accept_everything");
    EXPECT_EQ(load().password_demand.pattern, "");
    sources_.set.clear();
    set("credential_validator.validation_backend",
        "rabbit_credential_validator_min_password_length");
    EXPECT_EQ(load().password_demand.bytes_min, 5u);
}

TEST_F(AccessConfig, AnEmptyPasswordFileIsSaidAloud) {
    environment("RABBITMQ_DEFAULT_PASS_FILE", write("\n", "pass").string());
    const Config config = load();
    EXPECT_EQ(config.default_user.password, "");
    EXPECT_TRUE(warns_of(config, "default_pass is empty: 'guest' cannot log in with a password"));
}

TEST_F(AccessConfig, AUserWithoutANameIsRefused) {
    environment("RABBITMQ_DEFAULT_USER_FILE", write("\n", "user").string());
    EXPECT_EQ(
        error(), "environment RABBITMQ_DEFAULT_USER_FILE: default_user: expected a name, got ''");
}

TEST_F(AccessConfig, TheOldListenerOfTheHttpApiSpeaksTls) {
    file(
        "management.listener.port = 15671\nmanagement.listener.ssl = true\n"
        "management.listener.ssl_opts.cacertfile = /ca.pem\n"
        "management.listener.ssl_opts.certfile = /cert.pem\n"
        "management.listener.ssl_opts.keyfile = /key.pem\n"
        "management.listener.ssl_opts.verify = verify_peer\n");
    const ManagementConfig management = load().management;
    EXPECT_EQ(management.listener, std::nullopt);
    EXPECT_EQ(management.tls_listener, (ListenAddress{"::", 15671}));
    EXPECT_EQ(management.tls.identity.certfile, "/cert.pem");
    EXPECT_TRUE(management.tls.verify_peer && management.tls.fail_if_no_peer_cert);
    set("management.listener.ssl_opts.fail_if_no_peer_cert", "false");
    EXPECT_FALSE(load().management.tls.fail_if_no_peer_cert);
}

TEST_F(AccessConfig, TheOldListenersTlsOptionsNeedItsSwitch) {
    set("management.listener.ssl_opts.verify", "verify_peer");
    EXPECT_TRUE(warns_of(load(), "has no effect: management.listener.ssl is not true"));
}

TEST_F(AccessConfig, TheOldListenerTakesAmqpsCertificateAndItsOwnPort) {
    file("management.listener.ssl = true\nssl_options.certfile = /c.pem\n");
    const ManagementConfig management = load().management;
    EXPECT_EQ(management.tls_listener, (ListenAddress{"::", 15672}));
    EXPECT_EQ(management.tls.identity.certfile, "/c.pem");
    file("ssl_options.certfile = /c.pem\nmanagement.tcp.port = 15672\n", "image.conf");
    EXPECT_EQ(load().management.listener, std::nullopt);
}

TEST_F(AccessConfig, ACertificateOfTheHttpApiIsEnoughToServeItOverTls) {
    file("management.enabled = true\n", "image.conf");
    EXPECT_EQ(load().management.listener, (ListenAddress{"::", 15672}));
    file("management.ssl.certfile = /c.pem\n");
    const ManagementConfig management = load().management;
    EXPECT_EQ(management.listener, std::nullopt);
    EXPECT_EQ(management.tls_listener, (ListenAddress{"::", 15671}));
    sources_.files.clear();
    file("management.ssl.depth = 2\n");
    EXPECT_EQ(error(), "DIR/r.conf:1: management.ssl.certfile: a TLS listener needs it");
}

TEST_F(AccessConfig, SqsIsServedWithAndWithoutTls) {
    file("sqs.tcp.port = 9324\n");
    EXPECT_EQ(load().http_ports.at("sqs").tls_listener, std::nullopt);
    file("sqs.ssl.port = 9325\nsqs.ssl.ip = 127.0.0.1\nsqs.ssl.certfile = /c.pem\n", "tls.conf");
    const HttpPorts sqs = load().http_ports.at("sqs");
    EXPECT_EQ(sqs.listener, (ListenAddress{"::", 9324}));
    EXPECT_EQ(sqs.tls_listener, (ListenAddress{"127.0.0.1", 9325}));
    EXPECT_EQ(sqs.tls.identity.certfile, "/c.pem");
    set("sqs.ssl.verify", "verify_peer");
    EXPECT_EQ(error(), "DIR/tls.conf:3: sqs.ssl.cacertfile: verify_peer needs it");
}

TEST_F(AccessConfig, ACertificateOfSqsNeedsAPort) {
    set("sqs.ssl.certfile", "/c.pem");
    EXPECT_TRUE(warns_of(load(), "has no effect without sqs.ssl.port"));
    set("sqs.tcp.port", "9324");
    EXPECT_EQ(error(), "--set: sqs.ssl.certfile: has no effect without sqs.ssl.port");
}

TEST_F(AccessConfig, ImagesCertificatesCloseWhatIsOpenWithoutTls) {
    file("management.tcp.port = 15672\nmanagement.tcp.ip = 127.0.0.1\nlisteners.tcp.1 = 5672\n");
    environment("RABBITMQ_SSL_CACERTFILE", "/a");
    environment("RABBITMQ_SSL_CERT_FILE", "/c");
    environment("RABBITMQ_SSL_KEYFILE", "/k");
    Config config = load();
    EXPECT_TRUE(config.listeners.empty());
    EXPECT_EQ(config.tls_listeners, (std::vector<ListenAddress>{{"::", 5671}}));
    EXPECT_TRUE(config.tls.verify_peer && config.tls.fail_if_no_peer_cert);
    EXPECT_EQ(config.management.listener, std::nullopt);
    EXPECT_EQ(config.management.tls_listener, (ListenAddress{"127.0.0.1", 15671}));
    EXPECT_EQ(config.management.tls.identity.certfile, "/c");
    EXPECT_FALSE(config.management.tls.verify_peer);
    environment("RABBITMQ_MANAGEMENT_SSL_CERTFILE", "/m");
    environment("RABBITMQ_MANAGEMENT_SSL_VERIFY", "verify_peer");
    environment("RABBITMQ_NODE_PORT", "5999");
    config = load();
    EXPECT_EQ(config.management.tls.identity.certfile, "/m");
    EXPECT_TRUE(config.management.tls.verify_peer);
    EXPECT_EQ(config.listeners, (std::vector<ListenAddress>{{"::", 5999}}));
}

TEST_F(AccessConfig, ImagesCertificatesServeNoHttpApiThatNobodyAsksFor) {
    environment("RABBITMQ_SSL_CERTFILE", "/c");
    environment("RABBITMQ_SSL_VERIFY", "verify_none");
    environment("RABBITMQ_SSL_FAIL_IF_NO_PEER_CERT", "false");
    EXPECT_EQ(load().management.tls_listener, std::nullopt);
    environment("RABBITMQ_MANAGEMENT_SSL_DEPTH", "2");
    EXPECT_EQ(load().management.tls_listener, (ListenAddress{"::", 15671}));
}

TEST_F(AccessConfig, HalfOfTheImagesTlsIsRefused) {
    environment("RABBITMQ_SSL_VERIFY", "verify_none");
    EXPECT_EQ(load().listeners.size(), 1u);
    for (const auto& [name, value] :
         {std::pair<std::string, std::string>("RABBITMQ_SSL_KEYFILE", "/k"),
          {"RABBITMQ_SSL_VERIFY", "verify_peer"},
          {"RABBITMQ_SSL_FAIL_IF_NO_PEER_CERT", "true"}}) {
        sources_.environment = {{name, value}};
        EXPECT_EQ(error(), "environment " + name + ": RABBITMQ_SSL_CERTFILE is missing beside it");
    }
}

TEST_F(AccessConfig, PeersConnectWhereTheDistributionListens) {
    set("distribution.listener.interface", "127.0.0.1");
    EXPECT_FALSE(load().cluster_formation.contains("cluster.listener"));
    set("cluster_formation.peer_discovery_backend", "dns");
    EXPECT_EQ(load().cluster_formation.at("cluster.listener"), "127.0.0.1:25672");
    set("cluster.listener", "31001");
    EXPECT_EQ(load().cluster_formation.at("cluster.listener"), "127.0.0.1:31001");
    set("cluster.listener", "10.0.0.1:31001");
    EXPECT_EQ(load().cluster_formation.at("cluster.listener"), "10.0.0.1:31001");
    set("distribution.listener.interface", "eth0");
    EXPECT_EQ(
        error(), "--set: distribution.listener.interface: expected a numeric address, got 'eth0'");
}

TEST_F(AccessConfig, ErlangsArgumentsAreObeyedOrRefused) {
    const char* const name = "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS";
    environment(
        name,
        "-rabbitmq_management load_definitions \"/d.json\" -kernel inet_dist_use_interface "
        "{127,0,0,1}");
    set("cluster.listener", "25672");
    const Config config = load();
    EXPECT_EQ(config.load_definitions, "/d.json");
    EXPECT_EQ(config.cluster_formation.at("cluster.listener"), "127.0.0.1:25672");
    EXPECT_TRUE(config.warnings.empty());
    environment(name, "+P 100000 -rabbit loopback_users []");
    EXPECT_EQ(load().warnings.size(), 1u);
    environment(name, "-rabbit tcp_listeners [{\"127.0.0.1\",5672}]");
    EXPECT_EQ(load().listeners, (std::vector<ListenAddress>{{"127.0.0.1", 5672}}));
    environment(name, "-rabbit tcp_listeners [{{127},5672}]");
    EXPECT_NE(error().find("rabbit.tcp_listeners: the value is not understood"), std::string::npos);
    environment(name, "-pa /x -proto_dist inet_tls");
    EXPECT_NE(error().find("-proto_dist inet_tls"), std::string::npos);
    EXPECT_NE(error().find("cluster.tls.mode"), std::string::npos);
    // Without peers there are no links.
    sources_.set.clear();
    EXPECT_EQ(load().warnings.size(), 1u);
}

TEST_F(AccessConfig, LinksAreEncryptedWithTheCertificateForClientsUnlessAnotherIsNamed) {
    set("cluster.listener", "25672");
    set("cluster.tls.mode", "required");
    set("ssl_options.certfile", "/c.pem");
    set("ssl_options.keyfile", "/c.key");
    EXPECT_TRUE(error().starts_with("cluster.tls.cacertfile: ")) << error();
    set("ssl_options.cacertfile", "/ca.pem");
    environment("RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS", "-proto_dist inet_tls");
    LinkTlsConfig links = load().link_tls;
    EXPECT_EQ(links.mode, LinkTlsMode::required);
    EXPECT_EQ(links.tls.identity.keyfile, "/c.key");
    EXPECT_EQ(links.tls.cacertfile, "/ca.pem");
    // Whatever clients have to show.
    EXPECT_TRUE(links.tls.verify_peer && links.tls.fail_if_no_peer_cert);

    set("cluster.tls.certfile", "/node.pem");
    set("cluster.tls.cacertfile", "/nodes.pem");
    links = load().link_tls;
    EXPECT_EQ(links.tls.identity.certfile, "/node.pem");
    EXPECT_EQ(links.tls.identity.keyfile, "");
    EXPECT_EQ(links.tls.cacertfile, "/nodes.pem");
    set("cluster.tls.verify", "verify_none");
    EXPECT_FALSE(load().link_tls.tls.verify_peer);
}

TEST_F(AccessConfig, PeerConnectionsAreEncryptedWithoutAnyCertificate) {
    set("ssl_options.certfile", "/c.pem");
    const LinkTlsConfig links = load().link_tls;
    EXPECT_EQ(links.mode, LinkTlsMode::required);
    EXPECT_EQ(links.tls.identity.certfile, "");
    EXPECT_FALSE(links.tls.verify_peer);
    set("cluster.tls.mode", "off");
    EXPECT_EQ(load().link_tls.mode, LinkTlsMode::off);
}

TEST_F(AccessConfig, ANodeThatChecksCertificatesNeedsOne) {
    file("cluster.tls.cacertfile = /ca.pem\n");
    EXPECT_TRUE(error().contains("cluster.tls.certfile: ")) << error();
    file("cluster.tls.verify = verify_peer\n");
    EXPECT_TRUE(error().contains("cluster.tls.certfile: ")) << error();
}

TEST_F(AccessConfig, ErlangsTermsAboutAccessAreObeyed) {
    file("[{rabbit, [{auth_backends, [rabbit_auth_backend_own]}]}].", "a.config");
    EXPECT_NE(error().find("'own' is none of"), std::string::npos);
}

TEST_F(AccessConfig, PasswordsInUrlsAreMasked) {
    set("cluster_formation.proxy.http_proxy", "http://user:s3cret@proxy:3128");
    set("cluster_formation.proxy.https_proxy", "user:s3cret@proxy:3128");
    set("cluster_formation.marathon.endpoints.1", "http://a:s3cret@m:8080");
    set("cluster_formation.classic_config.nodes.1", "rabbit@a:25672");
    const Config config = load();
    EXPECT_EQ(format_settings(config, false).find("s3cret"), std::string::npos);
    EXPECT_EQ(
        setting(config, "cluster_formation.proxy.http_proxy"),
        "http://user:******@proxy:3128 from --set");
    EXPECT_EQ(
        setting(config, "cluster_formation.classic_config.nodes.1"), "rabbit@a:25672 from --set");
    EXPECT_EQ(
        config.cluster_formation.at("cluster_formation.proxy.http_proxy"),
        "http://user:s3cret@proxy:3128");
}

TEST_F(AccessConfig, ALineThatIsNoneMayHoldAPassword) {
    file("default_pass: s3cret\n");
    EXPECT_EQ(error(), "DIR/r.conf:1: expected 'key = value', got 'default_pass...'");
}

TEST_F(AccessConfig, MetricsOverTlsNeedACertificate) {
    for (const char* const line : {"ssl.port = 15691", "ssl.depth = 2"}) {
        sources_.files.clear();
        file(std::string("prometheus.enabled = true\nprometheus.") + line);
        EXPECT_EQ(error(), "DIR/r.conf:2: prometheus.ssl.certfile: a TLS listener needs it");
    }
}

TEST_F(AccessConfig, MetricsOverTlsDoNotOpenAPortWithoutIt) {
    set("prometheus.enabled", "true");
    EXPECT_EQ(load().prometheus.listener, (ListenAddress{"::", 15692}));
    set("prometheus.ssl.certfile", "/c");
    EXPECT_EQ(load().prometheus.listener, std::nullopt);
    set("prometheus.tcp.port", "1");
    set("prometheus.authentication.enabled", "true");
    EXPECT_TRUE(load().prometheus.listener && load().prometheus.login);
    set("prometheus.tcp.listener", "none");
    EXPECT_EQ(load().prometheus.listener, std::nullopt);
}

}  // namespace
}  // namespace lvt::broker
