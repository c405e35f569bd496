// StreamFilter applies a consumer's x-stream-filter in the shovel instead of at the source.
//
// A shovel that ends at a stream's last message needs that, because the source would not deliver
// the message if it does not match.
#pragma once

#include "broker/amqp_client/endpoint.h"

#include <optional>
#include <set>

namespace lvt::broker {

class StreamFilter {
public:
    /// Removes the filter from a consumer's arguments. Returns nothing if they have no valid one.
    static std::optional<StreamFilter> take_from(amqp::Table& arguments);

    bool matches(const CarriedMessage& message) const;

private:
    std::set<Bytes, std::less<>> values_;
    bool matches_unfiltered_ = false;
};

}  // namespace lvt::broker
