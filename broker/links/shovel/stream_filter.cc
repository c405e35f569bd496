#include "broker/links/shovel/stream_filter.h"

#include "broker/links/transfer/carried_message.h"
#include "protocol/amqp/properties.h"

namespace lvt::broker {

std::optional<StreamFilter> StreamFilter::take_from(amqp::Table& arguments) {
    constexpr ByteView kFilter = "x-stream-filter";
    constexpr ByteView kUnfiltered = "x-stream-match-unfiltered";
    const auto given = arguments.find(kFilter);
    if (!given || (!given->string() && !given->array())) return std::nullopt;
    StreamFilter filter;
    const auto add = [&](const amqp::FieldValue& value) {
        if (const auto text = value.string()) filter.values_.emplace(*text);
    };
    add(*given);
    amqp::ArrayView(given->array().value_or("")).for_each(add);
    const auto unfiltered = arguments.find(kUnfiltered);
    filter.matches_unfiltered_ = unfiltered && unfiltered->boolean().value_or(false);
    arguments = without_field(without_field(arguments.view(), kFilter).view(), kUnfiltered);
    return filter;
}

bool StreamFilter::matches(const CarriedMessage& message) const {
    const amqp::TableView headers(amqp::Properties(message.properties).headers().value_or(""));
    const auto value = headers.find("x-stream-filter-value").value_or(amqp::FieldValue{}).string();
    return value ? values_.contains(*value) : matches_unfiltered_;
}

}  // namespace lvt::broker
