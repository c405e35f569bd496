// TestDispatcher answers the calls of the test kit's protocol (docs/testing-protocol.md). Its HTTP
// server and the C++ and C interfaces all call it.
#pragma once

#include "broker/app/test_broker/test_nodes.h"
#include "broker/testkit/kit.h"
#include "protocol/http/message.h"

#include <boost/json/object.hpp>

#include <atomic>
#include <string>
#include <string_view>
#include <utility>

namespace lvt::broker {

/// Returns the protocol's reply for an error.
[[nodiscard]] http::Response test_error(
    unsigned status, std::string_view error, std::string_view reason);

class TestDispatcher {
public:
    /// `kit` and `nodes` must outlive it. `facts` are the constant fields of describe().
    TestDispatcher(testkit::Kit& kit, TestNodes& nodes, boost::json::object facts)
        : kit_(kit), nodes_(nodes), facts_(std::move(facts)) {}

    /// Blocks until the reply is complete. Several threads may call it at once. It checks no token,
    /// and a request for the HTTP API without an Authorization header may do everything.
    http::Response call(const http::Request& request);
    /// Returns the object of the start-up line.
    boost::json::object describe() const;

private:
    http::Response dispatch(const http::Request& request);
    testkit::Answer change_node(const std::string& index, const boost::json::object& body);
    testkit::Answer find_leader(const boost::json::object& body);
    /// Fails if a rule whose ID is above `after` has not fired as often as it asks for.
    testkit::Answer verify(std::uint64_t after);
    testkit::Answer reset(const boost::json::object& body);
    testkit::Answer report(const boost::json::object& body);

    testkit::Kit& kit_;
    TestNodes& nodes_;
    const boost::json::object facts_;
    /// A verdict or a report has covered the rules up to this ID.
    std::atomic<std::uint64_t> last_judged_rule_ = 0;
};

}  // namespace lvt::broker
