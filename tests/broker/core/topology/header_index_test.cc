#include "broker/core/matching/header_index.h"

#include "protocol/base/random.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>

namespace lvt::broker {
namespace {

class HeaderIndexTest : public testing::Test {
protected:
    using Numbers = std::vector<std::size_t>;

    /// The binding's number is the place of its destination in `targets_`.
    void bind(std::size_t number, const amqp::Table& arguments) {
        const Destination destination{reinterpret_cast<QueueEntry*>(&targets_.at(number)), nullptr};
        index_.insert(*bindings_.try_emplace(key(number, arguments), destination).first);
    }
    void unbind(std::size_t number, const amqp::Table& arguments) {
        const auto found = bindings_.find(key(number, arguments));
        index_.erase(*found);
        bindings_.erase(found);
    }
    Numbers match(const amqp::Table& headers, bool integers_match_floats = true) {
        std::vector<Destination> found;
        work_ = index_.match(headers.bytes(), integers_match_floats, found);
        Numbers numbers;
        for (const Destination& one : found)
            numbers.push_back(reinterpret_cast<std::max_align_t*>(one.queue) - targets_.data());
        return numbers;
    }
    std::size_t work() const { return work_; }

private:
    static BindingKey key(std::size_t number, const amqp::Table& arguments) {
        return {true, fmt::format("{:05}", number), "", Bytes(arguments.bytes())};
    }

    std::vector<std::max_align_t> targets_ = std::vector<std::max_align_t>(1000);
    std::map<BindingKey, Destination> bindings_;
    HeaderIndex index_;
    std::size_t work_ = 0;
};

TEST_F(HeaderIndexTest, ComparesFewBindingsIfOneHeaderTellsThemApart) {
    for (int i = 0; i < 1000; ++i)
        bind(i, amqp::Table().add_string("kind", "order").add_int("shop", i));
    EXPECT_EQ(match(amqp::Table().add_string("kind", "order").add_long("shop", 7)), Numbers{7});
    EXPECT_LE(work(), 12u);
}

TEST_F(HeaderIndexTest, CountsHeadersAndConditionsAsWork) {
    constexpr std::size_t count = 2000;
    amqp::Table headers;
    for (std::size_t i = 0; i < count; ++i)
        headers.add_int(ShortView::asserted(fmt::format("h{}", i)), 1);
    EXPECT_EQ(match(headers), Numbers{});
    EXPECT_GE(work(), count);
    std::size_t number = 0;
    for (const char* const mode : {"all", "any", "all-with-x", "any-with-x"})
        bind(number++, amqp::Table(headers).add_string("x-match", mode));
    EXPECT_EQ(match(headers), (Numbers{0, 1, 2, 3}));
    EXPECT_GE(work(), 5 * count);
    EXPECT_LE(work(), 10 * count);
    EXPECT_EQ(match(amqp::Table().add_int("h1999", 1)), (Numbers{1, 3}));
}

TEST_F(HeaderIndexTest, TheFirstOfRepeatedHeadersCounts) {
    bind(0, amqp::Table().add_int("n", 0));
    bind(1, amqp::Table().add_int("n", 1));
    amqp::Table headers;
    for (int i = 0; i < 100; ++i) headers.add_int("n", i);
    EXPECT_EQ(match(headers), Numbers{0});
}

TEST_F(HeaderIndexTest, FindsNumbersOfAllKindsByValue) {
    const Bytes two("\x40\0\0\0\0\0\0\0", 8);
    const Bytes minus_zero("\x80\0\0\0\0\0\0\0", 8);
    bind(0, amqp::Table().add_int("n", 2));
    bind(1, amqp::Table().add_int("n", 0));
    bind(2, amqp::Table().add_int("n", 2000));
    EXPECT_EQ(match(amqp::Table().add_value("n", {'d', two})), Numbers{0});
    EXPECT_EQ(match(amqp::Table().add_value("n", {'d', two}), false), Numbers{});
    EXPECT_EQ(match(amqp::Table().add_value("n", {'d', minus_zero})), Numbers{1});
    EXPECT_EQ(match(amqp::Table().add_timestamp("n", 2)), Numbers{0});
    EXPECT_EQ(match(amqp::Table().add_timestamp("n", 2), false), Numbers{2});
}

/// Each of four headers is absent (0), has one of two values, or in a binding is void (3).
struct HeaderChoice {
    HeaderChoice(Random& random, std::uint64_t kinds) : is_any(random.next() % 2 == 0) {
        for (int& value : values) value = static_cast<int>(random.next() % kinds);
    }
    amqp::Table table() const {
        amqp::Table out;
        for (std::size_t i = 0; i < values.size(); ++i) {
            const ShortView name = ShortView::asserted(ByteView("abcd").substr(i, 1));
            if (values[i] == 3) out.add_value(name, {'V', {}});
            if (values[i] == 1 || values[i] == 2) out.add_int(name, values[i]);
        }
        return out.add_string("x-match", is_any ? "any" : "all");
    }
    bool accepts(const HeaderChoice& message) const {
        int asked = 0;
        int met = 0;
        for (std::size_t i = 0; i < values.size(); ++i) {
            if (values[i] == 0) continue;
            ++asked;
            if (values[i] == 3 ? message.values[i] != 0 : message.values[i] == values[i]) ++met;
        }
        return is_any ? met > 0 : met == asked;
    }

    bool is_any;
    std::array<int, 4> values{};
};

TEST_F(HeaderIndexTest, AgreesWithAComparisonOfAllBindingsWhileTheyChange) {
    SeededRandom random(1);
    std::map<std::size_t, HeaderChoice> bound;
    for (int step = 0; step < 500; ++step) {
        const std::size_t number = random.next() % 60;
        if (const auto old = bound.extract(number))
            unbind(number, old.mapped().table());
        else
            bind(number, bound.try_emplace(number, random, 4).first->second.table());
        const HeaderChoice message(random, 3);
        Numbers expected;
        for (const auto& [one, binding] : bound)
            if (binding.accepts(message)) expected.push_back(one);
        ASSERT_EQ(match(message.table()), expected) << "step " << step;
    }
}

}  // namespace
}  // namespace lvt::broker
