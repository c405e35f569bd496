// PasswordRule checks new plaintext passwords, as RabbitMQ's credential validators do, and says how
// they are stored. Password hashes are not checked.
#pragma once

#include "broker/auth/regex.h"
#include "broker/config/config.h"
#include "protocol/base/result.h"

#include <optional>
#include <string>

namespace lvt::broker {

class PasswordRule {
public:
    /// Accepts every password.
    PasswordRule() = default;
    /// Fails with `invalid` if the pattern is not a regular expression. The text names the key.
    [[nodiscard]] static Result<PasswordRule> make(
        const PasswordDemand& demand, PasswordHashing hashing = PasswordHashing::sha256);

    /// Returns why the password is rejected, in RabbitMQ's words, or an empty string if it is
    /// valid.
    [[nodiscard]] std::string fault_of(ByteView password) const;
    PasswordHashing hashing() const { return hashing_; }

private:
    PasswordHashing hashing_ = PasswordHashing::sha256;
    std::size_t bytes_min_ = 0;
    std::optional<Regex> pattern_;
};

}  // namespace lvt::broker
