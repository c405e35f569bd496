// Compresses responses with gzip for clients that accept it.
#pragma once

#include "protocol/http/message.h"

namespace lvt::broker {

bool accepts_gzip(const http::Request& request);

/// Compresses the body, unless it is short, already compressed, or sent in parts.
void pack(http::Response& response);

}  // namespace lvt::broker
