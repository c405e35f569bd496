// AuthChain: auth_backends.* of rabbitmq.conf. Users are those of the broker itself here (`internal`): where the file asks for somebody else
// alone, nobody may get in by another way, and the start is refused.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

/// One place of the chain.
struct AuthBackend {
    /// Who checks the password, and who the rights; empty: not said, the other one does both.
    std::string authn;
    std::string authz;
};

/// Last words of keys of a list: "2" comes before "10".
struct ByNumber {
    bool operator()(const std::string& left, const std::string& right) const {
        return left.size() != right.size() ? left.size() < right.size() : left < right;
    }
};

class AuthChain {
public:
    /// `key`: what its keys begin with.
    explicit AuthChain(std::string key) : key_(std::move(key)) {}

    /// By the number of its place; "" for the only one.
    AuthBackend& at(const std::string& number) { return places_[number]; }

    /// What is asked for and not here.
    struct Missing {
        std::string key;
        std::string backend;
    };
    /// `cached`: who stands behind the backend `cache`.
    [[nodiscard]] std::vector<Missing> missing(const AuthChain& cached) const;
    /// Does some place let the broker's own users in without asking anybody else? Also where nothing is said.
    [[nodiscard]] bool lets_own_users_in(const AuthChain& cached) const;

private:
    /// Nothing: the place asks for nobody who is not here.
    [[nodiscard]] std::optional<Missing> missing_at(
        const std::string& number, const AuthBackend& place, const AuthChain* cached) const;

    std::string key_;
    std::map<std::string, AuthBackend, ByNumber> places_;
};

}  // namespace lvt::broker
