#include "broker/auth/permissions.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

bool covers_prefix(ByteView pattern, ByteView prefix) {
    return PermissionPattern::parse(pattern).value().matches_all_from(prefix);
}

TEST(PermissionPattern, ProvesThatItMatchesAllNamesWithAPrefix) {
    for (const ByteView pattern : {".*", "^.*$", ".+", "^", "."})
        EXPECT_TRUE(covers_prefix(pattern, "")) << pattern;
    for (const ByteView pattern :
         {R"(^shop\.)", R"(^shop\..*$)", R"(^(?:amq\.gen.*|shop.*)$)", R"(^\w+\.)", "hop"})
        EXPECT_TRUE(covers_prefix(pattern, "shop.")) << pattern;
}

TEST(PermissionPattern, ProvesNothingIfOneSuchNameIsExcluded) {
    for (const ByteView pattern :
         {"",
          R"(^shop\.$)",
          R"(^shop\.a)",
          R"(^shop\.[a-z]*$)",
          R"(^shop\.(?!secret))",
          R"(^shop\.[^s]*$)",
          R"(^shop\.\W*$)",
          R"(^shop\.[[:cntrl:]]*$)",
          R"(^shop\.(..)*$)",
          R"(^shop\..{0,99}$)",
          R"(^shop\.($|\w*+.))"})
        EXPECT_FALSE(covers_prefix(pattern, "shop.")) << pattern;
}

}  // namespace
}  // namespace lvt::broker
