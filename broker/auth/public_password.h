// The password that a broker has until its operator chooses one. Everyone knows it.
#pragma once

#include "broker/auth/password_hash.h"
#include "broker/config/config.h"
#include "protocol/base/bytes.h"

#include <algorithm>

namespace lvt::broker {

inline constexpr ByteView kPublicUser = "guest";
inline constexpr ByteView kPublicPassword = "guest";

/// Tells whether a hash is one of that password. It remembers the last result, because a hash may
/// be slow to verify.
class PublicPasswordCheck {
public:
    bool matches(const Bytes& hash) {
        if (hash != hash_) {
            hash_ = hash;
            matches_ = verify_password(kPublicPassword, hash);
        }
        return matches_;
    }

private:
    Bytes hash_;
    bool matches_ = false;
};

/// Returns true if an AMQP client can log in with the password of an internal user.
inline bool takes_internal_passwords(const Config& config) {
    const auto has_password = [](ByteView mechanism) { return mechanism != "EXTERNAL"; };
    const std::vector<ChainEntry>& chain = config.logins.chain;
    return std::ranges::any_of(config.auth_mechanisms, has_password) &&
           (chain.empty() || std::ranges::any_of(chain, &ChainEntry::is_internal));
}

}  // namespace lvt::broker
