// Reads and edits a queue's Policy attribute, AWS's form of access control. The broker's own
// permissions decide for both AMQP and SQS. So a policy is accepted if they grant the same, and
// rejected otherwise.
#pragma once

#include "broker/core/context/permission_check.h"
#include "broker/sqs/wire/action.h"

namespace lvt::sqs {

/// An action that a policy allows a user.
struct Grant {
    Bytes user;
    /// An example is "ReceiveMessage".
    Bytes action;
    broker::Right right = broker::Right::read;
};

/// Returns the grants of all Allow statements. An account gets none, because it stands for the
/// broker's users with their own permissions. Services such as sns.amazonaws.com, and conditions on
/// a service's source, get none because no service calls the broker. Fails with
/// invalid_attribute_value for a malformed policy, and with unsupported_operation for one that
/// permissions cannot express.
[[nodiscard]] ApiResult<std::vector<Grant>> read_policy(ByteView policy, ByteView queue);

/// Returns the policy with the statement that AddPermission adds. `arn` is the queue's.
[[nodiscard]] ApiResult<Bytes> with_statement(
    ByteView policy, const AddPermission& statement, ByteView arn);
/// Returns the policy without the statement of that label, or an empty string if none is left.
[[nodiscard]] ApiResult<Bytes> without_statement(ByteView policy, ByteView label);

}  // namespace lvt::sqs
