#include "broker/management/api/row_order.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <random>

namespace lvt::broker {
namespace {

using Rows = std::vector<std::size_t>;

Rows rest(RowOrder& order) {
    Rows out;
    while (const auto row = order.next()) out.push_back(*row);
    return out;
}

TEST(RowOrder, MergesRuns) {
    RowOrder order(false);
    for (const int key : {5, 1, 3}) order.add(key);
    order.end_run();
    for (const int key : {4, 0}) order.add(key);
    order.end_run();
    order.end_run();
    EXPECT_EQ(rest(order), (Rows{4, 1, 2, 3, 0}));
}

TEST(RowOrder, LeavesEqualOnesAsTheyCome) {
    RowOrder order(false);
    for (int i = 0; i < 4; ++i) {
        order.add(nullptr);
        if (i % 2 == 1) order.end_run();
    }
    EXPECT_EQ(rest(order), (Rows{0, 1, 2, 3}));
}

TEST(RowOrder, TurnsAllOfItRound) {
    RowOrder order(true);
    for (const int key : {1, 2, 1}) order.add(key);
    order.end_run();
    order.add(1);
    order.end_run();
    EXPECT_EQ(rest(order), (Rows{1, 3, 2, 0}));
}

TEST(RowOrder, IsThatOfOneSort) {
    std::mt19937 random(17);
    for (int round = 0; round < 100; ++round) {
        const bool reverses = round % 2 == 1;
        RowOrder order(reverses);
        std::vector<unsigned> keys(random() % 200);
        for (unsigned& key : keys) {
            key = random() % 20;
            order.add(key);
            if (random() % 10 == 0) order.end_run();
        }
        order.end_run();
        Rows expected(keys.size());
        std::iota(expected.begin(), expected.end(), std::size_t{0});
        std::ranges::stable_sort(expected, {}, [&](std::size_t row) { return keys[row]; });
        if (reverses) std::ranges::reverse(expected);
        EXPECT_EQ(rest(order), expected);
    }
}

}  // namespace
}  // namespace lvt::broker
