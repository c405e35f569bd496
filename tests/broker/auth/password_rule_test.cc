#include "broker/auth/password_rule.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

TEST(PasswordRule, TakesEveryPasswordByItself) {
    EXPECT_EQ(PasswordRule().fault_of(""), "");
    EXPECT_EQ(PasswordRule().fault_of("x"), "");
}

TEST(PasswordRule, WantsALength) {
    const PasswordRule rule = PasswordRule::make({.bytes_min = 8}).value();
    EXPECT_EQ(rule.fault_of("1234567"), "minimum required password length is 8");
    EXPECT_EQ(rule.fault_of("12345678"), "");
}

TEST(PasswordRule, WantsToBeFoundByAPattern) {
    const PasswordRule rule = PasswordRule::make({.pattern = "[0-9]"}).value();
    EXPECT_NE(rule.fault_of("letters"), "");
    EXPECT_EQ(rule.fault_of("letters1"), "");
    EXPECT_TRUE(
        PasswordRule::make({.pattern = "("})
            .error()
            .message.starts_with("credential_validator.regexp: "));
}

}  // namespace
}  // namespace lvt::broker
