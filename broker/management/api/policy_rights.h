// Decides whether a user may set a policy that moves messages.
//
// The user must be allowed to read everything that the policy's pattern can ever match. So the
// result does not depend on which queues exist, and a later declaration needs no check.
#pragma once

#include "broker/auth/access.h"
#include "broker/core/api/metadata_command.h"
#include "broker/core/definitions/link_records.h"
#include "broker/management/api/call.h"

#include <vector>

namespace lvt::broker {

/// Returns the permissions for single names that the policy needs. A login backend must be asked
/// for them before missing_right_for() is called.
std::vector<AccessQuestion> questions_for(const PutPolicy& policy);

/// Returns which permission the visitor lacks, or an empty string. The policy must be valid.
Bytes missing_right_for(const Call& call, const PutPolicy& policy);

/// Returns the visitor as the author of a shovel or an upstream.
LinkAuthor as_author(const Visitor& visitor);

}  // namespace lvt::broker
