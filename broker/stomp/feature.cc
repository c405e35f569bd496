#include "broker/stomp/feature.h"

#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/takers.h"
#include "broker/ctl/verb.h"
#include "broker/node/application_options.h"
#include "broker/stomp/stomp_config.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

constexpr std::uint64_t kStompFrameBytesMax = std::uint64_t{1} << 40;

Expected take_frame_type(const std::string& value, bool& is_binary) {
    std::size_t choice = 0;
    Expected expected = parse_choice(value, {"text", "binary"}, choice);
    if (expected.empty()) is_binary = choice == 1;
    return expected;
}

Expected take_prefetch_limit(const std::string& value, std::uint16_t& out) {
    CountLimit limit;
    Expected expected = take_count_limit(value, limit);
    out =
        static_cast<std::uint16_t>(std::min<std::uint64_t>(limit.value_or(UINT16_MAX), UINT16_MAX));
    return expected;
}

#define TAKE(expression)                                                      \
    nullptr, [](Draft& draft, const std::string&, const std::string& value) { \
        StompConfig& s = draft.config.change<StompConfig>();                  \
        return expression;                                                    \
    }

const KeyRule kStompKeyRules[] = {
    {"stomp.default_user", TAKE(take_text(value, kNameMax, s.default_user))},
    {"stomp.default_pass", TAKE(take_text(value, kNameMax, s.default_password)), Group::none, true},
    {"stomp.default_vhost", TAKE(take_text(value, kNameMax, s.default_vhost))},
    {"stomp.default_topic_exchange", TAKE(take_text(value, kNameMax, s.topic_exchange))},
    {"stomp.default_nack_requeue", TAKE(parse_boolean(value, s.nack_requeues))},
    {"stomp.max_frame_size", TAKE(take_bytes(value, 1, kStompFrameBytesMax, s.frame_bytes_max))},
    {"stomp.max_frame_size_unauthenticated", TAKE(take_size_limit(value, s.login_bytes_max))},
    {"stomp.max_prefetch_count", TAKE(take_prefetch_limit(value, s.prefetch_max))},
    {"stomp.login_timeout", TAKE(parse_timeout(value, s.login_timeout.emplace()))},
    {"stomp.implicit_connect", TAKE(parse_boolean(value, s.connects_implicitly))},
    {"stomp.ssl_cert_login", TAKE(parse_boolean(value, s.certificate_login))},
    {"stomp.hide_server_info", TAKE(parse_boolean(value, s.hides_server))},
    {"web_stomp.ws_frame", TAKE(take_frame_type(value, s.web_is_binary))},
    {"web_stomp.use_http_auth", TAKE(parse_boolean(value, s.web_uses_http_auth))},
};

#undef TAKE

Result<std::vector<Setting>> stomp_defaults(const Config& config) {
    if (config.protocol("stomp").listeners.empty()) return std::vector<Setting>{};
    const auto& s = config.of<StompConfig>();
    const auto row = [](std::string_view key, const auto& value) {
        return Setting{fmt::format("stomp.{}", key), fmt::to_string(value), "default"};
    };
    return std::vector{
        row("default_vhost", s.default_vhost),
        row("default_topic_exchange", s.topic_exchange),
        row("default_nack_requeue", s.nack_requeues),
        row("max_frame_size", s.frame_bytes_max),
        row("max_prefetch_count", s.prefetch_max),
        row("implicit_connect", s.connects_implicitly),
        row("ssl_cert_login", s.certificate_login),
        row("hide_server_info", s.hides_server)};
}

constexpr BuiltInPlugin kStompPlugins[] = {
    {"rabbitmq_stomp", {}, true}, {"rabbitmq_web_stomp", "rabbitmq_stomp", true}};

constexpr RenamedTerm kStompTerms[] = {
    {"rabbitmq_stomp.", "stomp."},
    {"rabbitmq_stomp.tcp_listeners", "stomp.listeners.tcp"},
    {"rabbitmq_stomp.ssl_listeners", "stomp.listeners.ssl"},
    {"rabbitmq_stomp.default_user.login", "stomp.default_user"},
    {"rabbitmq_stomp.default_user.passcode", "stomp.default_pass"},
    {"rabbitmq_web_stomp.", "web_stomp."},
    {"rabbitmq_web_stomp.tcp_config", "web_stomp.tcp"},
    {"rabbitmq_web_stomp.ssl_config", "web_stomp.ssl"},
    {"rabbitmq_web_stomp.strict_transport_security", "web_stomp.hsts.policy"},
};

constexpr std::string_view kStompColumns =
    "session_id conn_name connection connection_state user vhost protocol auth_mechanism host port "
    "peer_host peer_port ssl ssl_protocol ssl_cipher timeout recv_oct send_oct connected_at";

constexpr CtlVerb kStompVerbs[] = {
    {{"list_stomp_connections",
      "[--verbose] [--no-table-headers] [<column> ...]",
      0,
      kAnyNumber,
      "verbose"},
     {VerbGroup::clients, "Lists STOMP connections"},
     "Listing STOMP connections ...",
     {.run = [](VerbContext& context) { return list_connections_of(context, "STOMP"); },
      .columns = kStompColumns,
      .columns_shown = 2}},
};

}  // namespace

constinit const Feature kStompFeature{
    .name = "stomp",
    .title = "STOMP",
    .option = "LEVERET_STOMP",
    .plugins = kStompPlugins,
    .protocol = DefaultPorts{61613, 15674},
    .key_rules = [] { return std::span<const KeyRule>(kStompKeyRules); },
    .terms = kStompTerms,
    .finish_config = stomp_defaults,
    .verbs = [] { return std::span<const CtlVerb>(kStompVerbs); },
    .is_wanted =
        [](const ApplicationOptions& options) {
            return !options.config.protocol("stomp").listeners.empty() || options.load_config;
        },
#ifndef LEVERET_WITHOUT_STOMP
    .make_service = make_stomp_service,
#endif
};

}  // namespace lvt::broker
