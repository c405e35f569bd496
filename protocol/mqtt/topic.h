// Topic names and topic filters, as section 4.7 of the specification defines them.
#pragma once

#include "protocol/base/bytes.h"

#include <optional>

namespace lvt::mqtt {

[[nodiscard]] bool has_wildcard(ByteView text);
/// Returns true if the text is not empty and has no wildcard.
[[nodiscard]] bool is_topic_name(ByteView text);

struct TopicFilter {
    /// It is empty unless the subscription is shared.
    ByteView group;
    ByteView filter;
};

/// Splits "$share/GROUP/FILTER", and checks the wildcards. Returns nothing for an invalid filter.
[[nodiscard]] std::optional<TopicFilter> parse_filter(ByteView text);

/// Requires a valid filter without "$share/GROUP/".
[[nodiscard]] bool matches(ByteView filter, ByteView topic);

}  // namespace lvt::mqtt
