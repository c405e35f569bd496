// LinkStatus: what operators see of a shovel or a federation link.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

struct LinkId {
    /// This is "shovel" or "federation".
    Bytes kind;
    Bytes vhost;
    /// It is unique within the kind and the virtual host, and may contain any bytes.
    Bytes name;

    // NOLINTNEXTLINE(modernize-use-nullptr): clang-tidy takes the generated "< 0" for a pointer.
    auto operator<=>(const LinkId&) const = default;
};

/// The values are frozen in the node protocol.
enum class LinkState : std::uint8_t {
    starting,  // It has no owner yet, or makes its first connections.
    running,
    blocked,  // It is connected, but the destination takes no messages.
    failed,   // It is not connected. It retries unless its definition is wrong.
    stopped,  // An earlier version stored its parameter, and no operator has started it.
};

/// These are fields of the kind's own, under their names in the HTTP API, such as `src_queue`.
using LinkDetails = std::map<std::string, std::string>;

struct LinkStatus {
    LinkId id;
    /// This is the owner's name, or that of the asked node if there is no owner.
    std::string node;
    LinkState state = LinkState::starting;
    /// Says why the link is not running. It is empty while it runs.
    std::string error;
    /// This stays after the link has recovered.
    std::string last_error;
    // These three are wall-clock times, or 0 for never.
    Milliseconds changed_at{0};
    Milliseconds last_error_at{0};
    Milliseconds last_message_at{0};
    /// Counts the messages since the link started on its owner.
    std::uint64_t forwarded = 0;
    /// Counts the received messages that the destination has not confirmed.
    std::uint64_t pending = 0;
    /// This is in messages per second.
    std::uint64_t rate = 0;
    std::optional<std::uint64_t> remaining;
    LinkDetails details;
};

/// Encodes statuses for another node.
[[nodiscard]] std::string encode_link_statuses(const std::vector<LinkStatus>& statuses);
/// Returns no status if the bytes are malformed.
[[nodiscard]] std::vector<LinkStatus> decode_link_statuses(ByteView bytes);

}  // namespace lvt::broker
