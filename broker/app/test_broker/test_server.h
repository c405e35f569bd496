// TestServer is a complete test broker: its kit, its nodes, and the HTTP server of its protocol.
// Only `leveret test`, leveret::TestBroker and leveret_test_start() create one.
#pragma once

#include "broker/app/test_broker/test_dispatcher.h"
#include "broker/app/test_broker/test_nodes.h"
#include "broker/app/test_broker/test_settings.h"
#include "protocol/base/log_sink.h"
#include "protocol/http/message.h"

#include <memory>

namespace lvt::broker {

class TestServer {
public:
    /// Returns when clients can connect. `log` must outlive the server. An `invalid` error is the
    /// fault of the settings.
    [[nodiscard]] static Result<std::unique_ptr<TestServer>> start(
        const TestSettings& settings, LogSink& log);
    /// Ends the HTTP calls in progress, and crashes the nodes.
    ~TestServer();
    TestServer(const TestServer&) = delete;
    TestServer& operator=(const TestServer&) = delete;

    TestDispatcher& dispatcher();
    TestNodes& nodes();

private:
    class Parts;
    explicit TestServer(std::unique_ptr<Parts> parts);

    std::unique_ptr<Parts> parts_;
};

}  // namespace lvt::broker
