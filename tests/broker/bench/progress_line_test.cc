#include "broker/bench/progress_line.h"

#include <gtest/gtest.h>

namespace lvt::broker::load {
namespace {

TEST(ProgressLine, RatesAreThoseSinceTheLineBefore) {
    EXPECT_EQ(
        progress_text({12, 480'000, 470'000}, {10, 400'000, 400'000}),
        " 12 s  published 480000 (40000/s)  consumed 470000 (35000/s)");
}

TEST(ProgressLine, NoTimeIsNoRate) {
    EXPECT_EQ(progress_text({}, {}), "  0 s  published 0 (0/s)  consumed 0 (0/s)");
}

}  // namespace
}  // namespace lvt::broker::load
