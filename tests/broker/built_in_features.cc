// A test program that links this file has the broker's features without starting a broker.
#include "broker/app/feature_list.h"

namespace {

[[maybe_unused]] const bool kAreInstalled = (lvt::broker::install_built_in_features(), true);

}  // namespace
