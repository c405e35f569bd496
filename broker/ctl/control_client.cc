#include "broker/ctl/control_client.h"

#include "broker/core/api/nested_json.h"
#include "broker/ctl/exit_codes.h"
#include "protocol/base/assert.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/retry_later.h"
#include "protocol/http/response_reader.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>
#include <cstring>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr int kGoneCheckMs = 20;
constexpr std::size_t kAnswerBytesMax = std::size_t{256} << 20;

/// Counts down over several waits.
class Deadline {
public:
    explicit Deadline(std::optional<Milliseconds> timeout) {
        if (timeout) end_ = SystemClock{}.now().monotonic + *timeout;
    }
    /// For poll(): -1 = no end.
    int left_ms() const {
        if (!end_) return -1;
        const Milliseconds left = *end_ - SystemClock{}.now().monotonic;
        return static_cast<int>(std::clamp<std::int64_t>(left.count(), 0, INT_MAX));
    }

private:
    std::optional<Milliseconds> end_;
};

/// False when the deadline has passed.
bool is_ready(int fd, short event, const Deadline& deadline) {
    for (;;) {
        pollfd wait{fd, event, 0};
        const int ready = ::poll(&wait, 1, deadline.left_ms());
        if (ready > 0) return true;
        if (ready == 0) return false;
        if (errno != EINTR) return true;
    }
}

/// A server that rejects a request may not read all of it, so a failure shows in the response.
void send_all(int fd, std::string_view bytes, const Deadline& deadline) {
    while (!bytes.empty() && is_ready(fd, POLLOUT, deadline)) {
        const ssize_t sent = ::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
        if (sent < 0 && !can_retry_later(errno)) return;
        if (sent > 0) bytes.remove_prefix(static_cast<std::size_t>(sent));
    }
}

/// Returns the exit code that rabbitmqctl has for this kind of failure.
int exit_code_of(unsigned status) {
    if (status == 400 || status == 401 || status == 412) return kExitData;
    if (status == 409) return kExitUsage;
    return status == 500 ? kExitSoftware : kExitUnavailable;
}

}  // namespace

boost::system::result<http::Response, ControlFailure> exchange_http(
    int socket, std::string_view method, const http::Request& request,
    std::optional<Milliseconds> timeout) {
    const Deadline deadline{timeout};
    const ControlFailure timed_out{"the broker has not replied in time", kExitTimeout};
    if (deadline.left_ms() == 0) return timed_out;
    std::string text = fmt::format(
        "{} {} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {}\r\n",
        method,
        request.target,
        request.body.size());
    for (const auto& [name, value] : request.headers)
        text += fmt::format("{}: {}\r\n", name, value);
    send_all(socket, text.append("\r\n").append(request.body), deadline);
    text.clear();
    std::array<char, 65536> buffer{};
    while (text.size() <= kAnswerBytesMax) {
        if (!is_ready(socket, POLLIN, deadline)) return timed_out;
        const ssize_t size = ::recv(socket, buffer.data(), buffer.size(), 0);
        if (size == 0 || (size < 0 && errno != EINTR)) break;
        if (size > 0) text.append(buffer.data(), static_cast<std::size_t>(size));
    }
    if (auto response = http::read_response(text, request.verb)) return std::move(*response);
    return ControlFailure{"the broker has closed the connection", kExitUnavailable};
}

Result<ControlClient> ControlClient::connect(
    const std::filesystem::path& data_dir, std::string path_prefix) {
    LVT_TRY_ASSIGN(OwnedFd socket, connect_control_socket(data_dir));
    ControlClient client;
    client.data_dir_ = data_dir;
    client.path_prefix_ = std::move(path_prefix);
    const Result<PeerProcess> peer = peer_process(socket.get());
    if (peer.has_value() && peer->pid > 0)
        client.process_ = OwnedFd{static_cast<int>(::syscall(SYS_pidfd_open, peer->pid, 0))};
    return client;
}

ControlReply ControlClient::ask(
    std::string_view route, const json::object& body, std::optional<Milliseconds> timeout) const {
    return send(route, body.empty() ? "" : json::serialize(body), timeout);
}

ControlReply ControlClient::send(
    std::string_view route, std::string body, std::optional<Milliseconds> timeout) const {
    const Result<OwnedFd> socket = connect_control_socket(data_dir_);
    if (socket.has_error()) return ControlFailure{socket.error().message, kExitUnavailable};
    const std::string_view method = route.substr(0, route.find(' '));
    http::Request request;
    request.target = fmt::format("{}/api{}", path_prefix_, route.substr(method.size() + 1));
    // The router ignores one final slash. Without this one, an empty last name would select all.
    request.target.insert(std::min(request.target.find('?'), request.target.size()), "/");
    request.headers.emplace_back("Prefer", "return=representation");
    request.body = std::move(body);
    LVT_TRY_ASSIGN(const auto response, exchange_http(socket->get(), method, request, timeout));
    json::value value = parse_nested_json(response.body);
    if (response.status < 300) return value;
    ControlFailure failure{string_field(value, "reason"), exit_code_of(response.status)};
    failure.status = response.status;
    failure.body = std::move(value);
    return failure;
}

bool ControlClient::wait_until_gone(std::optional<Milliseconds> timeout) const {
    const Deadline deadline{timeout};
    // A pidfd becomes readable when its process has ended.
    if (process_.get() >= 0) return is_ready(process_.get(), POLLIN, deadline);
    while (connect_control_socket(data_dir_).has_value()) {
        if (deadline.left_ms() == 0) return false;
        ::poll(nullptr, 0, kGoneCheckMs);
    }
    return true;
}

void throw_exception_from_error(
    const ControlFailure& failure, const boost::source_location& location) {
    fail_assertion(
        failure.message.c_str(), location.file_name(), static_cast<int>(location.line()));
}

}  // namespace lvt::broker
