#include "broker/core/commit/waiter.h"

namespace lvt::broker {

Waiter::Action::Action(Action&& other) noexcept = default;
Waiter::Action& Waiter::Action::operator=(Action&& other) noexcept = default;
Waiter::Action::~Action() = default;

}  // namespace lvt::broker
