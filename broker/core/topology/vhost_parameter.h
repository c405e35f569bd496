// VhostParameter: a parameter of a virtual host, such as a shovel. Those of components that
// Leveret does not know are only stored and exported.
//
// Each is stored and replicated as a global parameter, under a name that no user can choose:
//   0 "parameter" 0 VIRTUAL HOST 0 COMPONENT 0 NAME
#pragma once

#include "protocol/base/bytes.h"

#include <optional>

namespace lvt::broker {

struct VhostParameter {
    Bytes vhost;
    Bytes component;  // Examples are "shovel" and "federation-upstream".
    Bytes name;

    bool operator==(const VhostParameter&) const = default;
};

/// These two are not stored as parameters, but RabbitMQ presents them as such.
inline constexpr ByteView kOperatorPolicyComponent = "operator_policy";
inline constexpr ByteView kVhostLimitsComponent = "vhost-limits";

inline constexpr ByteView kShovelComponent = "shovel";
inline constexpr ByteView kUpstreamComponent = "federation-upstream";
/// This component holds SQS access keys. A value is `{"user":"NAME","secret":"SECRET"}`.
inline constexpr ByteView kAccessKeyComponent = "sqs-key";
/// This component holds the SQS attributes and tags of a queue.
inline constexpr ByteView kSqsQueueComponent = "sqs-queue";

/// Returns the user of an access key. The value is JSON without white space, as it is stored.
[[nodiscard]] std::optional<Bytes> user_of_access_key(ByteView value);

/// Returns the global parameter's name, or nothing if `vhost` or `component` has a zero byte.
[[nodiscard]] std::optional<Bytes> global_name(const VhostParameter& parameter);
/// Reverses global_name(). Returns nothing for any other global parameter.
[[nodiscard]] std::optional<VhostParameter> vhost_parameter(ByteView global_name);

}  // namespace lvt::broker
