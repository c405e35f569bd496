#include "protocol/base/text_encoding.h"

#include <gtest/gtest.h>

#include <string>

namespace lvt {
namespace {

/// `text`, which is ASCII, in units of so many octets.
std::string wide(std::string_view text, std::size_t unit, bool big_endian) {
    std::string out;
    for (const char c : text) {
        const std::string zeros(unit - 1, '\0');
        out += big_endian ? zeros + c : c + zeros;
    }
    return out;
}

TEST(TextEncoding, WideCharactersAreSeenWithAndWithoutAMark) {
    for (const bool big_endian : {false, true}) {
        const std::string mark = big_endian ? "\xfe\xff" : "\xff\xfe";
        const std::string zeros(2, '\0');
        const std::string long_mark = big_endian ? zeros + mark : mark + zeros;
        for (const char* text : {"a", "# x", "{}"}) {
            EXPECT_EQ(foreign_encoding(mark + wide(text, 2, big_endian)), "UTF-16") << text;
            EXPECT_EQ(foreign_encoding(long_mark + wide(text, 4, big_endian)), "UTF-32") << text;
        }
        EXPECT_EQ(foreign_encoding(wide("ab", 2, big_endian)), "UTF-16");
        EXPECT_EQ(foreign_encoding(wide("ab", 4, big_endian)), "UTF-32");
    }
    EXPECT_EQ(foreign_encoding(wide("a", 2, false)), "UTF-16");
}

TEST(TextEncoding, OtherTextIsTakenForUtf8) {
    for (const char* text : {"", "a", "ab", "\xef\xbb\xbf{}", "\xc3\xbc = 1", "\xfc = 1"})
        EXPECT_EQ(foreign_encoding(text), "") << text;
    EXPECT_EQ(foreign_encoding(std::string(4, '\0')), "");
}

TEST(TextEncoding, TheMarkIsTakenOffOnce) {
    EXPECT_EQ(without_byte_order_mark("\xef\xbb\xbf{}"), "{}");
    EXPECT_EQ(without_byte_order_mark("{}"), "{}");
    EXPECT_EQ(without_byte_order_mark(""), "");
}

}  // namespace
}  // namespace lvt
