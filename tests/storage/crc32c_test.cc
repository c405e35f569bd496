#include "storage/crc32c.h"

#include "protocol/base/random.h"

#include <gtest/gtest.h>

namespace lvt::storage {

// RFC 3720, appendix B.4.
TEST(Crc32c, KnowsTheStandardsExamplesByEachMethod) {
    Bytes ascending;
    for (char octet = 0; octet < 32; ++octet) ascending.push_back(octet);
    const Bytes descending(ascending.rbegin(), ascending.rend());
    for (const auto& [name, crc32c] : crc32c_methods()) {
        SCOPED_TRACE(name);
        EXPECT_EQ(crc32c(0, Bytes(32, '\0')), 0x8a9136aau);
        EXPECT_EQ(crc32c(0, Bytes(32, '\xff')), 0x62a8ab43u);
        EXPECT_EQ(crc32c(0, ascending), 0x46dd794eu);
        EXPECT_EQ(crc32c(0, descending), 0x113fdb5cu);
        EXPECT_EQ(crc32c(0, "123456789"), 0xe3069283u);
        EXPECT_EQ(crc32c(7, ""), 7u);
    }
}

// The definition, bit by bit: nothing in common with any method but the polynomial.
std::uint32_t crc32c_by_division(std::uint32_t crc, ByteView bytes) {
    crc = ~crc;
    for (const char octet : bytes) {
        crc ^= static_cast<unsigned char>(octet);
        for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) != 0 ? 0x82f63b78u : 0);
    }
    return ~crc;
}

TEST(Crc32c, EachMethodIsRightAtEveryLengthAndAlignment) {
    SeededRandom random(1);
    const Bytes bytes = random.bytes(5000);
    for (std::size_t start = 0; start < 16; ++start) {
        for (std::size_t size = 0; start + size <= bytes.size(); size += size < 80 ? 1 : 97) {
            const ByteView view = ByteView(bytes).substr(start, size);
            const std::uint32_t right = crc32c_by_division(7, view);
            EXPECT_EQ(crc32c(7, view), right) << start << ' ' << size;
            for (const Crc32cMethod& method : crc32c_methods()) {
                EXPECT_EQ(method.crc32c(7, view), right)
                    << method.name << ' ' << start << ' ' << size;
            }
        }
    }
}

TEST(Crc32c, TakesTheProcessorsInstructions) {
#if defined(__x86_64__)
    const bool has_instructions = __builtin_cpu_supports("sse4.2") != 0;
    const char* const best = __builtin_cpu_supports("pclmul") != 0 ? "pclmul" : "sse4.2";
    EXPECT_STREQ(crc32c_methods().front().name, has_instructions ? best : "tables");
#elif defined(__aarch64__)
    // Each processor since ARMv8.1 has them, and qemu's.
    EXPECT_STREQ(crc32c_methods().front().name, "armv8-crc");
#endif
    EXPECT_STREQ(crc32c_methods().back().name, "tables");
}

TEST(Crc32c, ContinuesAcrossEverySplit) {
    SeededRandom random(2);
    const Bytes bytes = random.bytes(4000);
    const std::uint32_t whole = crc32c(0, bytes);
    for (std::size_t split = 0; split <= bytes.size(); split += 61) {
        const std::uint32_t first = crc32c(0, ByteView(bytes).substr(0, split));
        EXPECT_EQ(crc32c(first, ByteView(bytes).substr(split)), whole);
    }
}

}  // namespace lvt::storage
