// gzip as the coding of an answer, where the client accepts it.
#pragma once

#include "broker/http/message.h"

namespace lvt::broker {

bool accepts_gzip(const http::Request& request);

/// Packs the body. Left as they are: short ones, those that are packed already, and answers in parts.
void pack(http::Response& response);

}  // namespace lvt::broker
