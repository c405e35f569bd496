#include "broker/sqs/wire/hexadecimal.h"

#include <gtest/gtest.h>

#include <cctype>

namespace lvt::sqs {
namespace {

TEST(Hexadecimal, WordsAreBigEndianAndPadded) {
    EXPECT_EQ(
        ByteView(hexadecimal_words({0x0123'4567'89ab'cdef, 0xf0})),
        "0123456789abcdef00000000000000f0");
}

TEST(Hexadecimal, UuidsHaveTheirVersionAndVariant) {
    EXPECT_EQ(
        ByteView(uuid_of({0x0123'4567'89ab'cdef, 0x7edc'ba98'7654'3210})),
        "01234567-89ab-4def-bedc-ba9876543210");
}

TEST(Hexadecimal, UuidsHaveOnlyDigitsAndFourHyphens) {
    const Bytes valid(uuid_of({1, 2}));
    EXPECT_FALSE(is_uuid(valid + "0"));
    EXPECT_FALSE(is_uuid(""));
    for (int byte = 0; byte < 256; ++byte) {
        for (std::size_t at = 0; at < valid.size(); ++at) {
            Bytes text = valid;
            text[at] = static_cast<char>(byte);
            ASSERT_EQ(is_uuid(text), valid[at] == '-' ? byte == '-' : std::isxdigit(byte) != 0);
        }
    }
}

}  // namespace
}  // namespace lvt::sqs
