// Why a mechanism of peer discovery could not do what it was asked, and what its caller should do about it.
#pragma once

#include <boost/assert/source_location.hpp>
#include <boost/system/result.hpp>

#include <string>

namespace lvt::discovery {

enum class Failure {
    /// The cause lies outside this node, whatever the service has answered. The caller retries.
    transient,
    /// The node's own configuration is wrong, such as a file that it names. After three attempts, a
    /// blank node ends with exit code 78.
    permanent,
    /// cancel() was called.
    cancelled,
};

/// `message` is one line without secrets, for an operator: what was asked of whom, and what came back.
struct DiscoveryError {
    Failure failure = Failure::transient;
    std::string message;
    /// This is the status of the HTTP response that has caused the error, or else 0.
    int status = 0;

    /// Returns true if the service denies this node the right to the request.
    bool is_denied() const { return status == 403; }

    bool operator==(const DiscoveryError&) const = default;
};

template <class T>
using DiscoveryResult = boost::system::result<T, DiscoveryError>;

/// Called by DiscoveryResult::value() when there is none: reading it unchecked is our own mistake.
[[noreturn]] void throw_exception_from_error(
    const DiscoveryError& error, const boost::source_location& location);

[[nodiscard]] inline DiscoveryError transient(std::string message) {
    return {Failure::transient, std::move(message)};
}
[[nodiscard]] inline DiscoveryError permanent(std::string message) {
    return {Failure::permanent, std::move(message)};
}

}  // namespace lvt::discovery
