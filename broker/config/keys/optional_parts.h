// Forwards to the descriptors.
#pragma once

#include "broker/config/feature.h"
