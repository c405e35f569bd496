// AccessPolicy: a queue's Policy, in which AWS writes who may do what with it. The broker's own permissions decide over AMQP and here, so a policy is
// taken where they say the same, and refused where they do not.
#pragma once

#include "broker/core/context/permission_check.h"
#include "broker/sqs/wire/action.h"

namespace lvt::sqs {

/// What a policy says that a user may do.
struct Grant {
    Bytes user;
    /// "ReceiveMessage".
    Bytes action;
    broker::Right right = broker::Right::read;
};

/// Of all statements that let somebody in. Accounts have none: they stand for the broker's users, each with its permissions. Nor have services, like
/// sns.amazonaws.com, and conditions on where such a service had its message from: none comes here. invalid_attribute_value where `policy` is none, and
/// unsupported_operation where it says what permissions have no word for.
[[nodiscard]] ApiResult<std::vector<Grant>> read_policy(ByteView policy, ByteView queue);

/// The policy with one statement more, as AddPermission makes it; `arn`: the queue's.
[[nodiscard]] ApiResult<Bytes> with_statement(
    ByteView policy, const AddPermission& statement, ByteView arn);
/// ... and without the one of that label; empty where none is left.
[[nodiscard]] ApiResult<Bytes> without_statement(ByteView policy, ByteView label);

}  // namespace lvt::sqs
