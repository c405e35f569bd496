// `leveret kit` runs test brokers for tests on other machines, each in a process of its own.
#pragma once

#include "broker/app/test_broker/test_settings.h"

namespace lvt::broker {

/// `service` has the address, the token and the ports. It returns an exit code in the service's
/// process and in each of its children. Requires that the process has no other thread.
[[nodiscard]] int run_kit_service(TestSettings service);

}  // namespace lvt::broker
