// Defines the messages between the SQS endpoints of two nodes. docs/internals/node-protocol.md has
// the bytes. The order of the alternatives, fields and enumerators here is frozen.
#pragma once

#include "broker/sqs/wire/action.h"

#include <cstdint>
#include <optional>
#include <variant>

namespace lvt::sqs {

/// This first byte also tells SQS's messages from those that other services relay.
inline constexpr std::uint8_t kPeerMessageVersion = 1;

/// These actions are carried out by the leader of their queue.
using LeaderAction = std::variant<
    SendMessages, ReceiveMessage, DeleteMessages, ChangeVisibility, PurgeQueue, GetQueueAttributes,
    StartMessageMoveTask, ListMessageMoveTasks, CancelMessageMoveTask>;

/// Returns the name of the queue whose leader carries the action out. It may be empty.
[[nodiscard]] Bytes queue_of(const LeaderAction& action);

struct ForwardedRequest {
    Bytes vhost;
    /// The sending node has authenticated the user.
    Bytes user;
    Bytes base_url;
    Bytes region;
    LeaderAction action;
};

enum class ForwardedStatus : std::uint8_t {
    done,        // The text is the answer's JSON.
    failed,      // The text is the error's message.
    not_leader,  // The request may have had an effect. It is to be sent to the next leader.
    unserved,    // The node serves SQS for another virtual host.
};
struct ForwardedAnswer {
    ForwardedStatus status = ForwardedStatus::done;
    ErrorCode code = ErrorCode::internal_failure;
    Bytes text;
};

/// The client of a request has hung up.
struct ForwardedHangUp {};

struct PeerMessage {
    /// The node that forwards a request chooses its number.
    std::uint64_t number = 0;
    std::variant<ForwardedRequest, ForwardedAnswer, ForwardedHangUp> body;
};

[[nodiscard]] Bytes encode_peer_message(std::uint64_t number, const ForwardedRequest& request);
[[nodiscard]] Bytes encode_peer_message(std::uint64_t number, const ForwardedAnswer& answer);
[[nodiscard]] Bytes encode_peer_message(std::uint64_t number, const ForwardedHangUp& hang_up);
/// Returns nothing if the bytes are malformed or the action exceeds the limits of SQS.
[[nodiscard]] std::optional<PeerMessage> decode_peer_message(ByteView bytes);

}  // namespace lvt::sqs
