#include "cluster/discovery/aws_fault.h"

#include <pugixml.hpp>

#include <algorithm>

namespace lvt::discovery {
namespace {

constexpr std::string_view kPassing[] = {
    "BandwidthLimitExceeded",
    "ExpiredToken",
    "ExpiredTokenException",
    "IDPCommunicationError",
    "InternalError",
    "InternalFailure",
    "InvalidInstanceID.NotFound",
    "PriorRequestNotComplete",
    "RequestExpired",
    "RequestLimitExceeded",
    "RequestTimeTooSkewed",
    "RequestTimeout",
    "RequestTimeoutException",
    "ServiceUnavailable",
    "SlowDown",
    "TooManyRequestsException",
    "Unavailable",
};
/// This matches "Throttling", "ThrottlingException", "RequestThrottled" and similar codes.
constexpr std::string_view kThrottled = "Throttl";
/// Signature errors contain these words if the clock of one side is wrong.
constexpr std::string_view kClockWords[] = {"Signature expired", "Signature not yet current"};

}  // namespace

std::string aws_error_code(const std::string& body) {
    pugi::xml_document document;
    document.load_buffer(body.data(), body.size());
    // EC2 sends <Response><Errors><Error>, and the other services send <ErrorResponse><Error>.
    const pugi::xml_node root = document.document_element();
    const pugi::xml_node errors = root.child("Errors");
    return (errors ? errors : root).child("Error").child_value("Code");
}

DiscoveryError aws_fault(std::string_view what, const HttpResponse& response) {
    DiscoveryError out = fault_of(what, response);
    const std::string code = aws_error_code(response.body);
    const bool passes = code.find(kThrottled) != std::string::npos ||
                        std::ranges::find(kPassing, code) != std::end(kPassing) ||
                        std::ranges::any_of(kClockWords, [&](std::string_view words) {
                            return response.body.find(words) != std::string::npos;
                        });
    if (passes) out.failure = Failure::transient;
    return out;
}

}  // namespace lvt::discovery
