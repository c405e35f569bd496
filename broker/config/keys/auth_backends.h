// AuthChain holds the auth_backends.* keys of rabbitmq.conf. Only the `internal` backend exists. If
// the configuration names only other backends, the broker does not start, because it would admit
// users in a way that was not asked for.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

/// One entry of the chain.
struct AuthBackend {
    /// These backends check the password and the permissions. If one is empty, the other does both.
    std::string authn;
    std::string authz;
};

/// Orders the last words of a list's keys numerically: "2" comes before "10".
struct ByNumber {
    bool operator()(const std::string& left, const std::string& right) const {
        return left.size() != right.size() ? left.size() < right.size() : left < right;
    }
};

class AuthChain {
public:
    /// `key` is the common prefix of the chain's keys.
    explicit AuthChain(std::string key) : key_(std::move(key)) {}

    /// Returns the entry with this number. A key without a number has "".
    AuthBackend& at(const std::string& number) { return places_[number]; }

    /// A backend that is configured but not implemented.
    struct Missing {
        std::string key;
        std::string backend;
    };
    /// `cached` is the chain behind the backend `cache`.
    [[nodiscard]] std::vector<Missing> missing(const AuthChain& cached) const;
    /// Returns whether the chain is empty, or has an entry that needs only the internal backend.
    [[nodiscard]] bool lets_own_users_in(const AuthChain& cached) const;

private:
    /// Returns nothing if all backends of the entry are implemented.
    [[nodiscard]] std::optional<Missing> missing_at(
        const std::string& number, const AuthBackend& place, const AuthChain* cached) const;

    std::string key_;
    std::map<std::string, AuthBackend, ByNumber> places_;
};

}  // namespace lvt::broker
