#include "protocol/http/message.h"

#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

namespace lvt::http {

std::string_view Request::header(std::string_view name) const {
    for (const auto& [key, value] : headers)
        if (key.size() == name.size() && equal_ignoring_case(key, name)) return value;
    return {};
}

Response json_refusal(unsigned status, std::string_view error, std::string_view reason) {
    return {
        status,
        {},
        "application/json",
        fmt::format(R"({{"error":"{}","reason":"{}"}})", error, reason)};
}

void Handler::admit(Request /*head*/, std::function<void()> /*proceed*/, Respond refuse) {
    refuse([] { return Response{413, {}, {}, {}}; });
}

}  // namespace lvt::http
