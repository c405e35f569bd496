#include "protocol/base/log_text.h"

#include <gtest/gtest.h>

namespace lvt {
namespace {

TEST(LogText, LeavesTextAsItIs) {
    for (const char* text : {"", "a 'queue' {}", "Grüße \xe2\x82\xac \xf0\x9f\x90\x87"}) {
        EXPECT_TRUE(is_log_text(text)) << text;
        EXPECT_EQ(log_text(text), text);
    }
}

TEST(LogText, EscapesWhatBeginsALineOrSteersATerminal) {
    const std::pair<std::string_view, const char*> cases[] = {
        {"a\nb\r\t", "a\\nb\\r\\t"},
        {"\x1b[2J\x7f", "\\x1b[2J\\x7f"},
        {{"\0", 1}, "\\x00"},
        {"\xff\xc3", "\\xff\\xc3"},
        {"\xc2\x9b", "\\xc2\\x9b"},
        {"\xe2\x80\xae\xe2\x80\xa8", "\\u202e\\u2028"},
    };
    for (const auto& [text, shown] : cases) {
        EXPECT_FALSE(is_log_text(text)) << shown;
        EXPECT_EQ(log_text(text), shown);
    }
}

TEST(LogText, CutsWhatIsLong) {
    EXPECT_FALSE(is_log_text(std::string(256, 'x')));
    EXPECT_EQ(log_text(std::string(256, 'x')), std::string(255, 'x') + "...");
    EXPECT_EQ(log_text("abc", 3), "abc");
    EXPECT_EQ(log_text("a\xe2\x82\xac", 2), "a\xe2\x82\xac");
}

}  // namespace
}  // namespace lvt
