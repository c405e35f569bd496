// Answer: the result of a call of the kit.
#pragma once

#include <boost/json/object.hpp>

#include <string_view>

namespace lvt::testkit {

/// The status is that of HTTP. Unless it is 200, the body has `error`, which is one of `invalid`
/// (400), `not_found` (404), `timeout` (408), `dropped`, `auto_ack` (409) and `closed` (503), and a
/// `reason` for people.
struct Answer {
    int status = 200;
    boost::json::object body;

    static Answer failure(int status, std::string_view error, std::string_view reason) {
        return {status, {{"error", error}, {"reason", reason}}};
    }
    static Answer timeout(std::string_view reason) { return failure(408, "timeout", reason); }
    static Answer closed() { return failure(503, "closed", "the test broker has stopped"); }
    bool is_ok() const { return status == 200; }
};

}  // namespace lvt::testkit
