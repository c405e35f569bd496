#include "broker/testkit/feature.h"

#include "broker/node/application_options.h"

namespace lvt::broker {

constinit const Feature kKitFeature{
    .name = "kit",
    .title = "test kit",
    .option = "LEVERET_KIT",
    .is_wanted = [](const ApplicationOptions& options) { return options.kit != nullptr; },
#ifndef LEVERET_WITHOUT_KIT
    .make_service = make_kit_service,
#endif
};

}  // namespace lvt::broker
