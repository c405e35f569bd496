#include "protocol/base/short_view.h"

#include "protocol/amqp/method.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/result.h"

#include <gtest/gtest.h>

#include <stdexcept>
#include <type_traits>

namespace lvt {
namespace {

static_assert(!std::is_convertible_v<Bytes, ShortView>);
static_assert(!std::is_convertible_v<const char*, ShortView>);

TEST(ShortView, HoldsAtMost255Bytes) {
    const Bytes longest(255, 'k');
    const Bytes too_long = longest + 'k';
    EXPECT_EQ(ShortView::of(longest).value().size_byte(), 255);
    EXPECT_FALSE(ShortView::of(too_long));
    EXPECT_EQ(Bytes(ShortView::cut(too_long)), longest);
    EXPECT_EQ(Bytes(ShortView::cut("key")), "key");
    EXPECT_THROW(ShortView::asserted(too_long), AssertionFailure);
}

TEST(ShortView, AMethodNamesItsLongField) {
    amqp::QueueBind bind;
    bind.queue = bind.routing_key = Bytes(255, 'k');
    EXPECT_EQ(amqp::long_field(bind), nullptr);
    bind.routing_key += 'k';
    EXPECT_STREQ(amqp::long_field(bind), "routing_key");
}

amqp::Table nested_table(int levels) {
    amqp::Table table;
    table.add_int("level", levels);
    while (--levels > 0) table = amqp::Table().add_table("next", table).add_int("level", levels);
    return table;
}

TEST(WrappedHeaders, LoseOnlyWhatNestsTooDeeply) {
    const auto headers_after_building = [](int levels) {
        const Bytes built = amqp::PropertiesBuilder().set_headers(nested_table(levels)).build();
        return Bytes(amqp::scan_properties(built).value().headers);
    };
    const Bytes deepest(nested_table(amqp::kNestingMax).bytes());
    EXPECT_EQ(headers_after_building(amqp::kNestingMax), deepest);
    EXPECT_EQ(headers_after_building(amqp::kNestingMax + 3), deepest);
}

TEST(ErrorOfAnException, IsInternalOnlyForAnAssertion) {
    EXPECT_EQ(error_of(AssertionFailure("bug"), "stop"), (Error{ErrorKind::internal, "stop: bug"}));
    EXPECT_EQ(error_of(std::runtime_error("no thread"), "stop").kind, ErrorKind::io);
}

}  // namespace
}  // namespace lvt
