#include "protocol/base/text_encoding.h"

#include <gtest/gtest.h>

#include <string_view>

namespace lvt {
namespace {

using namespace std::string_view_literals;

TEST(TextEncoding, WideCharactersAreSeenWithAndWithoutAMark) {
    for (const auto text : {"\xff\xfe{\0"sv, "\xfe\xff\0{"sv, "{\0}\0"sv, "\0\0\0{"sv})
        EXPECT_TRUE(has_wide_characters(text));
    for (const char* text : {"", "a", "\xef\xbb\xbf{}", "\xc3\xbc = 1"})
        EXPECT_FALSE(has_wide_characters(text)) << text;
}

TEST(TextEncoding, TheMarkIsTakenOffOnce) {
    EXPECT_EQ(without_byte_order_mark("\xef\xbb\xbf{}"), "{}");
    EXPECT_EQ(without_byte_order_mark("{}"), "{}");
    EXPECT_EQ(without_byte_order_mark(""), "");
}

}  // namespace
}  // namespace lvt
