// ControlClient sends requests to the HTTP API of a running broker, through its control socket.
#pragma once

#include "broker/ctl/control_socket.h"
#include "protocol/base/clock.h"
#include "protocol/http/message.h"

#include <boost/json/object.hpp>
#include <boost/json/value.hpp>

#include <filesystem>
#include <optional>
#include <string>
#include <utility>

namespace lvt::broker {

/// What went wrong, with the exit code that rabbitmqctl has for it.
struct ControlFailure {
    /// With a constructor, a result can tell a failure from a value that is a string.
    ControlFailure(std::string message, int exit_code)
        : message(std::move(message)), exit_code(exit_code) {}
    ControlFailure() = default;

    std::string message;
    int exit_code = 70;
    /// These are the status and the body of the response. The status is 0 if none has come.
    unsigned status = 0;
    boost::json::value body;
};

using ControlReply = boost::system::result<boost::json::value, ControlFailure>;

/// Sends one request, and reads the response until the server closes the socket. Without a timeout,
/// it waits as long as that takes.
[[nodiscard]] boost::system::result<http::Response, ControlFailure> exchange_http(
    int socket, std::string_view method, const http::Request& request,
    std::optional<Milliseconds> timeout);

class ControlClient {
public:
    /// Fails unless a broker listens. `path_prefix` precedes /api in every request.
    [[nodiscard]] static Result<ControlClient> connect(
        const std::filesystem::path& data_dir, std::string path_prefix = {});

    /// `route` is a method and a path below /api, such as "GET /users". Every request has its own
    /// connection, so the client outlasts a restart of the broker.
    [[nodiscard]] ControlReply ask(
        std::string_view route, const boost::json::object& body,
        std::optional<Milliseconds> timeout) const;
    /// Works like ask(), for a body that is JSON text already.
    [[nodiscard]] ControlReply send(
        std::string_view route, std::string body, std::optional<Milliseconds> timeout) const;

    /// Waits until the broker's process has exited, or, if that is not visible from here, until its
    /// socket is closed. Returns false after the timeout.
    [[nodiscard]] bool wait_until_gone(std::optional<Milliseconds> timeout) const;

private:
    ControlClient() = default;

    std::filesystem::path data_dir_;
    std::string path_prefix_;
    /// This is a pidfd, or -1 if the system offers none.
    OwnedFd process_;
};

/// boost::system::result needs it; reading a value that is not there is our own mistake.
[[noreturn]] void throw_exception_from_error(
    const ControlFailure& failure, const boost::source_location& location);

}  // namespace lvt::broker
