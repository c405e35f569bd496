#include "protocol/base/text.h"

#include <gtest/gtest.h>

namespace lvt {
namespace {

TEST(Text, CaseConcernsOnlyAscii) {
    EXPECT_EQ(lower_case("AZ az@[\xc4"), "az az@[\xc4");
    EXPECT_EQ(upper_case("AZ az`{\xe4"), "AZ AZ`{\xe4");
    EXPECT_TRUE(equal_ignoring_case("Content-Type", "content-TYPE"));
    EXPECT_FALSE(equal_ignoring_case("host", "hosts"));
    EXPECT_FALSE(equal_ignoring_case("\xc4", "\xe4"));
}

TEST(Text, TrimmingRemovesTheGivenBlanks) {
    EXPECT_EQ(trimmed("\t a b\r\n"), "a b");
    EXPECT_EQ(trimmed("\t a ", " "), "\t a");
    EXPECT_EQ(trimmed("  "), "");
}

TEST(Text, PercentEncodingKeepsTheGivenCharacters) {
    EXPECT_EQ(percent_encoded("a/b~ ", "~/"), "a/b~%20");
}

TEST(Text, AnEscapeNeedsTwoHexadecimalDigits) {
    EXPECT_TRUE(has_valid_percent_escapes("a%2fb%FF"));
    for (const char* text : {"%", "%2", "%2g", "%-1", "%+1", "%%41"})
        EXPECT_FALSE(has_valid_percent_escapes(text)) << text;
}

}  // namespace
}  // namespace lvt
