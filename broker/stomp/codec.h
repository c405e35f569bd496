// Makes the names of STOMP's codec visible to its session.
#pragma once

#include "protocol/stomp/frame.h"
#include "protocol/stomp/frame_decoder.h"

namespace lvt::broker::stomp {

using namespace lvt::stomp;

}  // namespace lvt::broker::stomp
