// Handles one connection to `leveret kit` (docs/testing-protocol.md). The client sends one line:
//
//     {"token": TOKEN, "host": HOST, "arguments": ["test" or "ctl", ...], "files": {PATH: ...}}
//
// The reply is lines of text. The first that is a JSON object is the result, and there is none if
// the request has failed.
#pragma once

#include "broker/app/test_broker/test_settings.h"

namespace lvt::broker {

/// Makes the socket this process's standard streams, runs the request, and returns an exit code.
[[nodiscard]] int serve_kit_request(int socket, const TestSettings& service);

}  // namespace lvt::broker
