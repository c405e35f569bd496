// Builds an Action from its name and fields, for both protocols.
#pragma once

#include "broker/sqs/wire/action.h"

#include <boost/json/object.hpp>

namespace lvt::sqs {

/// `name` is for example "SendMessage". Fails with invalid_action if it is unknown.
[[nodiscard]] ApiResult<Action> read_action(ByteView name, const boost::json::object& fields);

}  // namespace lvt::sqs
