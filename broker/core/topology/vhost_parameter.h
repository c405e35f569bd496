// Parameters of a virtual host that are for parts of RabbitMQ which are not here: shovels, links of a federation. They are kept and exported.
//
// Each is a global parameter of a name that no user can choose, so that they are stored and shared as those are:
//   0 "parameter" 0 VIRTUAL HOST 0 COMPONENT 0 NAME
#pragma once

#include "protocol/base/bytes.h"

#include <optional>

namespace lvt::broker {

struct VhostParameter {
    Bytes vhost;
    Bytes component;  // "shovel", "federation-upstream", ...
    Bytes name;

    bool operator==(const VhostParameter&) const = default;
};

/// The component of SQS access keys. A value is `{"user":"NAME","secret":"SECRET"}`.
inline constexpr ByteView kAccessKeyComponent = "sqs-key";
/// The component of the SQS attributes and tags of a queue.
inline constexpr ByteView kSqsQueueComponent = "sqs-queue";

/// Returns the user of an access key. The value is JSON without white space, as it is stored.
[[nodiscard]] std::optional<Bytes> user_of_access_key(ByteView value);

/// The global parameter's name. Nothing: a part of it has a zero, which only `name` may.
[[nodiscard]] std::optional<Bytes> global_name(const VhostParameter& parameter);
/// The way back; nothing: it is a global parameter and nothing else.
[[nodiscard]] std::optional<VhostParameter> vhost_parameter(ByteView global_name);

}  // namespace lvt::broker
