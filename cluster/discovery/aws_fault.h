// Classifies the errors of the AWS services EC2, Auto Scaling and STS.
#pragma once

#include "cluster/discovery/http_client.h"

namespace lvt::discovery {

/// Returns the error's name, such as "InvalidInstanceID.NotFound", or "" if the body has none.
[[nodiscard]] std::string aws_error_code(const std::string& body);

/// Works like fault_of(), but treats temporary AWS errors as transient, although most have status
/// 400. These are throttling, an instance that is not known everywhere yet, an unreachable identity
/// provider, an expired token, and a clock that is not set yet.
[[nodiscard]] DiscoveryError aws_fault(std::string_view what, const HttpResponse& response);

}  // namespace lvt::discovery
