#include "broker/core/api/command.h"

namespace lvt::broker {

LaneCommand::LaneCommand(LaneCommand&& other) noexcept = default;
LaneCommand& LaneCommand::operator=(LaneCommand&& other) noexcept = default;
[[gnu::flatten]] LaneCommand::~LaneCommand() = default;

}  // namespace lvt::broker
