// Shows shovels and federation links with RabbitMQ's fields, for the HTTP API and for ctl.
#pragma once

#include "broker/links/runtime/link_status.h"

#include <boost/json/object.hpp>

#include <string_view>

namespace lvt::broker {

[[nodiscard]] bool is_shovel(const LinkStatus& link);
/// Returns RabbitMQ's word for the state, which differs between the two kinds.
[[nodiscard]] std::string_view link_state_name(const LinkStatus& link);
[[nodiscard]] boost::json::object link_row(const LinkStatus& link);
/// Returns the federation link with that `id` in its row, or null.
[[nodiscard]] const LinkStatus* find_federation_link(
    const std::vector<LinkStatus>& links, std::string_view id);

}  // namespace lvt::broker
