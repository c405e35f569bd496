#include "broker/sqs/wire/digest.h"

#include "broker/sqs/wire/hexadecimal.h"

#include <gtest/gtest.h>

namespace lvt::sqs {
namespace {

TEST(Digest, BodiesAreHashedAsTheyStand) {
    EXPECT_EQ(md5_of("hello"), "5d41402abc4b2a76b9719d911017c592");
    EXPECT_EQ(md5_of("gr\xC3\xBC\xC3\x9F"), "692bacb128e85178b81336d84567a608");
}

/// What the test suites of Amazon's SDKs expect.
TEST(Digest, AttributesAreHashedWithTheirTypes) {
    EXPECT_EQ(md5_of(std::vector<MessageAttribute>()), "");
    EXPECT_EQ(
        md5_of(std::vector<MessageAttribute>{{"timestamp", "Number", "1493147359900"}}),
        "235c5c510d26fb653d073faed50ae77c");
    EXPECT_EQ(
        md5_of(
            std::vector<MessageAttribute>{{"timestamp", "Number.java.lang.Long", "1493147359900"}}),
        "2e2e4876d8e0bd6b8c2c8f556831c349");
    EXPECT_EQ(
        md5_of(
            std::vector<MessageAttribute>{{"a", "String", "x"}, {"b", "Binary", Bytes("\0\1", 2)}}),
        "fa20e2def088daf7b14bc51e836c5547");
}

TEST(Digest, SignaturesAreMadeOfThese) {
    EXPECT_EQ(sha256_of(""), "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");
    // RFC 4231, test case 2.
    EXPECT_EQ(
        hexadecimal(chained_hmac_sha256("Jefe", {"what do ya want for nothing?"})),
        "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843");
}

TEST(Digest, EachHmacIsTheKeyOfTheNext) {
    EXPECT_EQ(
        chained_hmac_sha256("key", {"a", ""}),
        chained_hmac_sha256(chained_hmac_sha256("key", {"a"}), {""}));
}

}  // namespace
}  // namespace lvt::sqs
