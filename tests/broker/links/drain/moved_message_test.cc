#include "broker/links/drain/moved_message.h"

#include "protocol/amqp/properties.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

Bytes with_headers(const amqp::Table& headers) {
    return amqp::PropertiesBuilder()
        .set_text(amqp::property::kContentType, "text/plain")
        .set_headers(headers)
        .set_delivery_mode(2)
        .build();
}

CarriedMessage incoming(Bytes properties, Bytes body) {
    CarriedMessage message;
    message.exchange = "orders";
    message.routing_key = "new";
    message.properties = std::move(properties);
    message.body = std::move(body);
    return message;
}

TEST(Fingerprint, IsTheSameWhenAQuorumQueueDeliversAgain) {
    amqp::Table first;
    first.add_string("id", "7");
    amqp::Table again = first;
    again.add_long("x-delivery-count", 1);
    EXPECT_EQ(
        fingerprint_of("q", incoming(with_headers(first), "a")),
        fingerprint_of("q", incoming(with_headers(again), "a")));
    const Bytes bare = amqp::PropertiesBuilder().set_delivery_mode(2).build();
    amqp::Table count;
    count.add_long("x-delivery-count", 1);
    const Bytes counted = amqp::PropertiesBuilder().set_headers(count).set_delivery_mode(2).build();
    EXPECT_EQ(
        fingerprint_of("q", incoming(bare, "a")), fingerprint_of("q", incoming(counted, "a")));
}

TEST(Fingerprint, DiffersByWhateverDiffers) {
    amqp::Table seven;
    seven.add_string("id", "7");
    amqp::Table eight;
    eight.add_string("id", "8");
    const CarriedMessage message = incoming(with_headers(seven), "a");
    const std::uint64_t print = fingerprint_of("q", message);
    EXPECT_NE(print, fingerprint_of("p", message));
    EXPECT_NE(print, fingerprint_of("q", incoming(with_headers(eight), "a")));
    EXPECT_NE(print, fingerprint_of("q", incoming(with_headers(seven), "b")));
    CarriedMessage moved = message;
    moved.exchange = "ordersn";
    moved.routing_key = "ew";
    EXPECT_NE(print, fingerprint_of("q", moved));
}

TEST(PropertiesHere, KeepEverythingOfAMessageThatComesOnce) {
    amqp::Table headers;
    headers.add_string("CC", "other").add_long("n", 1);
    EXPECT_EQ(properties_here(with_headers(headers), false), with_headers(headers));
}

TEST(PropertiesHere, LoseTheCountOfDeliveriesAndGainTheMark) {
    amqp::Table headers;
    headers.add_string("id", "7").add_long("x-delivery-count", 3);
    amqp::Table kept;
    kept.add_string("id", "7");
    EXPECT_EQ(properties_here(with_headers(headers), false), with_headers(kept));
    amqp::Table marked = kept;
    marked.add_bool(kMovedAgainHeader, true);
    EXPECT_EQ(properties_here(with_headers(headers), true), with_headers(marked));
    EXPECT_EQ(properties_here(with_headers(marked), true), with_headers(marked));
    const Bytes bare = amqp::PropertiesBuilder().set_delivery_mode(2).build();
    const Bytes found = properties_here(bare, true);
    EXPECT_EQ(
        amqp::TableView(*amqp::Properties(found).headers()).find(kMovedAgainHeader)->boolean(),
        true);
}

}  // namespace
}  // namespace lvt::broker
