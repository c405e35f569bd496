// An action out of its name and fields, however they came in.
#pragma once

#include "broker/sqs/wire/action.h"

#include <boost/json/object.hpp>

namespace lvt::sqs {

/// `name`: "SendMessage". invalid_action where there is none of that name.
[[nodiscard]] ApiResult<Action> read_action(ByteView name, const boost::json::object& fields);

}  // namespace lvt::sqs
