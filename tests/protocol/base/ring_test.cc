#include "protocol/base/ring.h"

#include <gtest/gtest.h>

#include <deque>
#include <random>

namespace lvt {
namespace {

TEST(Ring, BehavesAsADequeThroughGrowthMovesAndClearing) {
    std::mt19937 random(1);
    Ring<std::unique_ptr<int>> ring;
    std::deque<int> model;
    for (int step = 0; step < 20'000; ++step) {
        const auto choice = random() % 1000;
        if (choice == 0) {
            ring.clear();
            model.clear();
        } else if (choice < 10) {
            Ring<std::unique_ptr<int>> other = std::move(ring);
            ring = std::move(other);
            ring.fit();
        } else if (choice < 400) {
            ring.push_back(std::make_unique<int>(step));
            model.push_back(step);
        } else if (choice < 600 || model.empty()) {
            ring.push_front(std::make_unique<int>(step));
            model.push_front(step);
        } else {
            const std::size_t place = random() % model.size();
            ASSERT_EQ(*ring.take(place), model[place]);
            model.erase(model.begin() + static_cast<std::ptrdiff_t>(place));
        }
        ASSERT_EQ(ring.size(), model.size());
    }
    for (const int value : model) EXPECT_EQ(*ring.pop_front(), value);
}

}  // namespace
}  // namespace lvt
