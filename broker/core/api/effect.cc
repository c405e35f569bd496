#include "broker/core/api/effect.h"

namespace lvt::broker {

LaneEffect::LaneEffect(LaneEffect&& other) noexcept = default;
LaneEffect& LaneEffect::operator=(LaneEffect&& other) noexcept = default;
[[gnu::flatten]] LaneEffect::~LaneEffect() = default;

}  // namespace lvt::broker
