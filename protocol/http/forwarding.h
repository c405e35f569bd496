// Recognises the requests that a proxy has forwarded. Their client may be anywhere, even if the
// connection comes from loopback. A client can only lose rights by claiming to be a proxy, so the
// values of the headers do not matter.
#pragma once

#include "protocol/base/text.h"
#include "protocol/http/message.h"

#include <algorithm>
#include <string_view>

namespace lvt::http {

inline bool is_header_of_proxy(std::string_view name) {
    constexpr std::string_view kPrefix = "x-forwarded-";
    return equal_ignoring_case(name.substr(0, kPrefix.size()), kPrefix) ||
           equal_ignoring_case(name, "forwarded") || equal_ignoring_case(name, "via") ||
           equal_ignoring_case(name, "x-real-ip");
}

/// By default nginx adds none of those headers. But it forwards with HTTP/1.0 and with
/// "Connection: close", which a client of that version has no reason to send.
inline bool is_forwarded(const Headers& headers, bool is_http_1_1) {
    return std::ranges::any_of(headers, [is_http_1_1](const auto& header) {
        return is_header_of_proxy(header.first) ||
               (!is_http_1_1 && equal_ignoring_case(header.first, "connection") &&
                equal_ignoring_case(header.second, "close"));
    });
}

}  // namespace lvt::http
