// The keys of TLS, the same for every kind of listener: `ssl_options.*` for AMQP, `management.ssl.*` for HTTP; some of them are `cluster.tls.*` too.
#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/takers.h"

#include <fmt/format.h>

#include <utility>

namespace lvt::broker {
namespace {

constexpr int kDepthMax = 255;

Expected take_verify(const std::string& value, bool& verify_peer) {
    std::size_t choice = 0;
    Expected expected = parse_choice(value, {"verify_none", "verify_peer"}, choice);
    if (expected.empty()) verify_peer = choice == 1;
    return expected;
}

/// The list says what is allowed, so it may name versions that the broker lacks.
Expected take_version(
    const std::string& name, const std::string& value, TlsDraft& tls,
    std::vector<std::string>& warnings) {
    tls.versions.insert(value);
    if (value != "tlsv1.3" && value != "tlsv1.2") {
        warnings.push_back(fmt::format(
            "{}.versions.{}: {} is never offered, TLS 1.2 and 1.3 are",
            tls.config.key,
            name,
            value));
    }
    return {};
}

Expected take_crl_check(const std::string& value, CrlCheck& check) {
    static constexpr CrlCheck kChecks[] = {
        CrlCheck::off, CrlCheck::chain, CrlCheck::peer, CrlCheck::best_effort};
    std::size_t choice = 0;
    Expected expected = parse_choice(value, {"false", "true", "peer", "best_effort"}, choice);
    if (expected.empty()) check = kChecks[choice];
    return expected;
}

#define TAKE(expression)                                                                           \
    [](Draft& d, [[maybe_unused]] const std::string& name, const std::string& value) -> Expected { \
        [[maybe_unused]] TlsDraft& t = d.tls_of(d.section);                                        \
        return expression;                                                                         \
    }

/// The first kLinkKeyCount are those of links between nodes, too.
constexpr KeyRule kTlsKeys[] = {
    {"{}.cacertfile", nullptr, TAKE(take_path(value, t.config.cacertfile))},
    {"{}.certfile", nullptr, TAKE(take_path(value, t.config.identity.certfile))},
    {"{}.keyfile", nullptr, TAKE(take_path(value, t.config.identity.keyfile))},
    {"{}.password",
     nullptr,
     TAKE(take_text(value, kPathMax, t.config.identity.password)),
     Group::none,
     true},
    {"{}.verify", "verify_none", TAKE(take_verify(value, t.config.verify_peer))},
    {"{}.crl_check", "false", TAKE(take_crl_check(value, t.config.crl_check))},
    {"{}.fail_if_no_peer_cert", "false", TAKE(parse_boolean(value, t.config.fail_if_no_peer_cert))},
    {"{}.depth", "10", TAKE(take_integer(value, 0, kDepthMax, t.config.depth))},
    {"{}.versions.$", nullptr, TAKE(take_version(name, value, t, d.config.warnings))},
    {"{}.ciphers.$", nullptr, TAKE(take_text(value, kNameMax, t.ciphers[name]))},
    {"{}.honor_cipher_order", "true", TAKE(parse_boolean(value, t.config.honor_cipher_order))},
    {"{}.sni_hosts.$.host", nullptr, TAKE(take_text(value, kNameMax, t.sni_hosts[name].host))},
    {"{}.sni_hosts.$.certfile", nullptr, TAKE(take_path(value, t.sni_hosts[name].certfile))},
    {"{}.sni_hosts.$.keyfile", nullptr, TAKE(take_path(value, t.sni_hosts[name].keyfile))},
    {"{}.sni_hosts.$.password",
     nullptr,
     TAKE(take_text(value, kPathMax, t.sni_hosts[name].password)),
     Group::none,
     true},
};

constexpr KeyRule kDefaultTlsKeys[] = {
    {"{}.versions.$", nullptr, TAKE(take_version(name, value, t, d.config.warnings))}};

#undef TAKE

constexpr std::size_t kLinkKeyCount = 6;

}  // namespace

void add_tls_key_rules(std::vector<KeyRule>& out) {
    add_section_rules(out, kTlsKeys, "ssl_options");
    const std::size_t with_defaults = out.size();
    add_section_rules(out, kDefaultTlsKeys, "ssl");
    add_section_rules(out, kTlsKeys, "management.ssl");
    add_section_rules(out, kTlsKeys, "prometheus.ssl");
    for (const Feature* const one : features()) {
        if (one->has_http_ports) add_section_rules(out, kTlsKeys, fmt::format("{}.ssl", one->name));
        if (one->protocol) add_section_rules(out, kTlsKeys, fmt::format("web_{}.ssl", one->name));
    }
    add_section_rules(out, std::span(kTlsKeys).first(kLinkKeyCount), "cluster.tls");
    for (KeyRule& rule : std::span(out).subspan(with_defaults)) rule.fallback = nullptr;
}

TlsDraft& Draft::tls_of(std::string_view prefix) {
    for (TlsDraft* const one : {&tls, &management_tls, &prometheus_tls, &link_tls})
        if (one->config.key == prefix) return *one;
    TlsDraft& one = feature_tls[std::string(prefix)];
    one.config.key = prefix;
    return one;
}

void inherit_tls_versions(Draft& draft) {
    const std::set<std::string> versions = draft.tls_of("ssl").versions;
    std::vector<TlsDraft*> listeners{&draft.tls, &draft.management_tls, &draft.prometheus_tls};
    for (auto& [prefix, one] : draft.feature_tls) listeners.push_back(&one);
    for (TlsDraft* const one : listeners)
        if (one->versions.empty()) one->versions = versions;
}

TlsConfig finished(TlsDraft& draft) {
    TlsConfig tls = std::move(draft.config);
    for (auto& [number, host] : draft.sni_hosts) {
        host.prefix = fmt::format("sni_hosts.{}.", number);
        tls.sni_hosts.push_back(std::move(host));
    }
    for (auto& [number, cipher] : draft.ciphers) tls.ciphers.push_back(std::move(cipher));
    if (!draft.versions.empty()) {
        tls.tls_1_2 = draft.versions.contains("tlsv1.2");
        tls.tls_1_3 = draft.versions.contains("tlsv1.3");
    }
    return tls;
}

std::string fault_of(const TlsConfig& config) {
    std::string lines;
    const auto add = [&](std::string_view key, std::string_view why) {
        lines += fmt::format("{}{}.{}: {}", lines.empty() ? "" : "\n", config.key, key, why);
    };
    if (config.identity.certfile.empty() && !config.between_nodes)
        add("certfile", "a TLS listener needs it");
    if (config.verify_peer && config.cacertfile.empty()) add("cacertfile", "verify_peer needs it");
    if (config.fail_if_no_peer_cert && !config.verify_peer)
        add("fail_if_no_peer_cert", "needs verify = verify_peer");
    if (config.crl_check != CrlCheck::off && !config.verify_peer)
        add("crl_check", "needs verify = verify_peer");
    if (!config.tls_1_2 && !config.tls_1_3)
        add("versions", "neither tlsv1.2 nor tlsv1.3 is among them");
    for (const TlsIdentity& one : config.sni_hosts) {
        if (one.host.empty() || one.certfile.empty())
            add(one.prefix + (one.host.empty() ? "host" : "certfile"),
                "a certificate for a host needs it");
    }
    return lines;
}

}  // namespace lvt::broker
