// The keys of STOMP, except those of its listeners.
#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/optional_parts.h"
#include "broker/config/keys/takers.h"

namespace lvt::broker {
namespace {

constexpr std::uint64_t kStompFrameBytesMax = std::uint64_t{1} << 40;

Expected take_frame_type(const std::string& value, bool& is_binary) {
    std::size_t choice = 0;
    Expected expected = parse_choice(value, {"text", "binary"}, choice);
    if (expected.empty()) is_binary = choice == 1;
    return expected;
}

#define TAKE(expression) \
    [](Draft& d, const std::string&, const std::string& value) -> Expected { return expression; }

const KeyRule kStompKeyRules[] = {
    {"stomp.default_user", nullptr, TAKE(take_text(value, kNameMax, d.stomp.default_user))},
    {"stomp.default_pass",
     nullptr,
     TAKE(take_text(value, kNameMax, d.stomp.default_password)),
     Group::none,
     true},
    {"stomp.default_vhost", nullptr, TAKE(take_text(value, kNameMax, d.stomp.default_vhost))},
    {"stomp.default_topic_exchange",
     nullptr,
     TAKE(take_text(value, kNameMax, d.stomp.topic_exchange))},
    {"stomp.default_nack_requeue", nullptr, TAKE(parse_boolean(value, d.stomp.nack_requeues))},
    {"stomp.max_frame_size",
     nullptr,
     TAKE(take_bytes(value, 1, kStompFrameBytesMax, d.stomp.frame_bytes_max))},
    {"stomp.login_timeout", nullptr, TAKE(parse_timeout(value, d.stomp.login_timeout.emplace()))},
    {"stomp.implicit_connect", nullptr, TAKE(parse_boolean(value, d.stomp.connects_implicitly))},
    {"stomp.ssl_cert_login", nullptr, TAKE(parse_boolean(value, d.stomp.certificate_login))},
    {"stomp.hide_server_info", nullptr, TAKE(parse_boolean(value, d.stomp.hides_server))},
    {"web_stomp.ws_frame", nullptr, TAKE(take_frame_type(value, d.stomp.web_is_binary))},
    {"web_stomp.use_http_auth", nullptr, TAKE(parse_boolean(value, d.stomp.web_uses_http_auth))},
};

#undef TAKE

}  // namespace

std::span<const KeyRule> stomp_key_rules() { return kStompKeyRules; }

}  // namespace lvt::broker
