#include "broker/auth/password_rule.h"

#include <fmt/format.h>

namespace lvt::broker {

Result<PasswordRule> PasswordRule::make(const PasswordDemand& demand, PasswordHashing hashing) {
    PasswordRule rule;
    rule.hashing_ = hashing;
    rule.bytes_min_ = demand.bytes_min;
    if (demand.pattern.empty()) return rule;
    Result<Regex> pattern = Regex::parse(demand.pattern);
    if (pattern.has_error())
        return Error{
            ErrorKind::invalid,
            fmt::format("credential_validator.regexp: {}", pattern.error().message)};
    rule.pattern_ = std::move(*pattern);
    return rule;
}

std::string PasswordRule::fault_of(ByteView password) const {
    if (password.size() < bytes_min_)
        return fmt::format("minimum required password length is {}", bytes_min_);
    if (pattern_ && pattern_->find_in(password) != true)
        return "provided password does not match the validator regular expression";
    return {};
}

}  // namespace lvt::broker
