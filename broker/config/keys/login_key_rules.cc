// The keys for authentication backends and password rules.
#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/takers.h"

namespace lvt::broker {
namespace {

/// This minimum applies if the length validator is configured without a length.
constexpr std::uint32_t kPasswordBytesMin = 5;

constexpr std::int64_t kPasswordBytesMax = 1024;

/// Parses RabbitMQ's names of the credential validators.
Expected take_validator(const std::string& value, Draft& draft) {
    std::size_t choice = 0;
    Expected expected = parse_choice(
        value,
        {"rabbit_credential_validator_accept_everything",
         "rabbit_credential_validator_min_password_length",
         "rabbit_credential_validator_password_regexp"},
        choice);
    if (expected.empty()) draft.password_check = static_cast<PasswordCheck>(choice);
    return expected;
}

/// Sets one backend for both authentication and authorization.
Expected take_backend(const std::string& value, AuthBackend& place) {
    Expected expected = take_text(value, kNameMax, place.authn);
    place.authz = place.authn;
    return expected;
}

#define TAKE(expression)                                                          \
    [](Draft& d, const std::string& name, const std::string& value) -> Expected { \
        static_cast<void>(name);                                                  \
        return expression;                                                        \
    }

const KeyRule kLoginKeyRules[] = {
    {"auth_backends.$", nullptr, TAKE(take_backend(value, d.auth_backends.at(name)))},
    {"auth_backends.$.authn",
     nullptr,
     TAKE(take_text(value, kNameMax, d.auth_backends.at(name).authn))},
    {"auth_backends.$.authz",
     nullptr,
     TAKE(take_text(value, kNameMax, d.auth_backends.at(name).authz))},
    {"http_dispatch.auth_backends.$",
     nullptr,
     TAKE(take_backend(value, d.http_auth_backends.at(name)))},
    {"http_dispatch.auth_backends.$.authn",
     nullptr,
     TAKE(take_text(value, kNameMax, d.http_auth_backends.at(name).authn))},
    {"http_dispatch.auth_backends.$.authz",
     nullptr,
     TAKE(take_text(value, kNameMax, d.http_auth_backends.at(name).authz))},
    {"auth_cache.cached_backend", nullptr, TAKE(take_backend(value, d.cached_backend.at("")))},
    {"auth_cache.cached_backend.authn",
     nullptr,
     TAKE(take_text(value, kNameMax, d.cached_backend.at("").authn))},
    {"auth_cache.cached_backend.authz",
     nullptr,
     TAKE(take_text(value, kNameMax, d.cached_backend.at("").authz))},
    {"credential_validator.validation_backend", nullptr, TAKE(take_validator(value, d))},
    {"credential_validator.min_length",
     nullptr,
     TAKE(take_integer(value, 0, kPasswordBytesMax, d.password_bytes_min))},
    {"credential_validator.regexp", nullptr, TAKE(take_text(value, kPathMax, d.password_pattern))},
};

#undef TAKE

}  // namespace

std::span<const KeyRule> login_key_rules() { return kLoginKeyRules; }

PasswordDemand password_demand(const Draft& draft) {
    const PasswordCheck check = draft.password_check.value_or(PasswordCheck::as_configured);
    PasswordDemand out;
    if (check == PasswordCheck::length || check == PasswordCheck::as_configured)
        out.bytes_min = draft.password_bytes_min.value_or(
            check == PasswordCheck::length ? kPasswordBytesMin : 0);
    if (check == PasswordCheck::pattern || check == PasswordCheck::as_configured)
        out.pattern = draft.password_pattern;
    return out;
}

}  // namespace lvt::broker
