#include "broker/http/connection.h"

#include "protocol/base/retry_later.h"
#include "protocol/http/forwarding.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

namespace lvt::http {

namespace {

/// A rejected client has this long to read the response. Many clients send their whole request
/// first.
constexpr Milliseconds kLeaveTimeout{5'000};
constexpr std::size_t kReadBytes = 64 * 1024;
/// A connection that transfers fewer bytes between two checks counts as stalled.
constexpr std::uint64_t kMovedMin = 16 * 1024;
constexpr unsigned kFirstFailure = 400;

}  // namespace

Connection::Connection(
    std::shared_ptr<Connections> server, OwnedFd socket, Peer peer,
    std::unique_ptr<broker::TlsStream> tls)
    : server_(std::move(server)),
      socket_(server_->loop, socket.release()),
      tls_(std::move(tls)),
      peer_(std::move(peer)),
      answer_memory_(server_->options.memory.get()) {}

void Connection::start() {
    among_ = &server_->unauthenticated;
    place_ = among_->insert(among_->end(), shared_from_this());
    read_head();
}

void Connection::close() {
    if (is_closed()) return;
    ::shutdown(socket_.fd(), SHUT_RDWR);
    client_->detach();
    socket_.close();
    peer_.ticket.reset();
    deadline_.reset();
    if (place_ && server_->handler) among_->erase(*place_);
    place_.reset();
}

bool Connection::check_stall(bool memory_is_wanted) {
    const std::uint64_t held = answer_memory_.bytes() + (memory_ ? memory_->bytes() : 0);
    const bool holds = waits_for_client_ && held > 0;
    const bool moves = std::exchange(moved_bytes_, 0) >= kMovedMin;
    idle_checks_ = holds && !moves ? idle_checks_ + 1 : 0;
    if (memory_is_wanted && idle_checks_ >= kIdleChecksMax) close();
    return holds;
}

/// Runs `step` on the loop's thread, unless the connection is closed by then. Any thread may call
/// it.
template <class Step>
void Connection::later(Step step) {
    server_->loop.post([self = shared_from_this(), step = std::move(step)] {
        if (!self->is_closed()) step();
    });
}

void Connection::wait_readable() {
    if (tls_ && tls_->holds_input() && !is_leaving_) return later([this] { on_readable(); });
    if (tls_ && tls_->wants_write() && !is_leaving_)
        return socket_.wait_writable(shared_from_this());
    socket_.wait_readable(shared_from_this());
}

void Connection::wait_for_client() {
    waits_for_client_ = true;
    server_->watch_memory();
}

void Connection::on_readable() {
    if (is_closed()) return;
    std::array<char, kReadBytes> buffer;
    const ssize_t size = tls_ && !is_leaving_
                             ? tls_->receive(buffer.data(), buffer.size())
                             : ::recv(socket_.fd(), buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (size < 0 && can_retry_later(errno)) return wait_readable();
    if (size <= 0) return close();
    if (is_leaving_) return wait_readable();
    input_.append(buffer.data(), static_cast<std::size_t>(size));
    if (!reader_->has_head()) return parse_head();
    waits_for_client_ = false;
    moved_bytes_ += static_cast<std::size_t>(size);
    read_body();
}

void Connection::on_writable() {
    if (is_closed()) return;
    if (is_leaving_) return shut_down();
    // TLS may have to write before it can read.
    if (writer_.output().empty()) return on_readable();
    send();
}

void Connection::read_head() {
    const ServerOptions& options = server_->options;
    reader_ = std::make_unique<RequestReader>(options.header_bytes_max, options.body_bytes_max);
    memory_ = std::make_shared<MemoryShare>(options.memory.get());
    form_ = {};
    expect_within(options.header_timeout);
    // An idle connection must not keep the buffer of a long body.
    if (input_.empty()) input_.shrink_to_fit();
    parse_head();
}

void Connection::parse_head() {
    input_.erase(0, reader_->take(input_));
    if (reader_->fault() != RequestReader::Fault::none) return refuse_fault();
    if (!reader_->has_head()) return wait_readable();
    form_ = {
        reader_->speaks_http_1_1(), reader_->keeps_alive(), reader_->request().verb == Verb::head};
    become_busy();
    ask_for_admission();
}

/// Moves the connection to the end of its list, so that idle connections are closed before it.
void Connection::become_busy() { among_->splice(among_->end(), *among_, *place_); }

/// Moves the connection to the list that a flood of new connections cannot displace.
void Connection::become_known() {
    server_->known.splice(server_->known.end(), *among_, *place_);
    among_ = &server_->known;
}

void Connection::ask_for_admission() {
    if (!reader_->comes_in_chunks() &&
        reader_->body_bytes() <= server_->options.unasked_body_bytes_max)
        return begin_body();
    deadline_.reset();
    server_->handler->admit(
        introduced(reader_->request()),
        [self = shared_from_this()] {
            self->later([connection = self.get()] { connection->begin_body(); });
        },
        respond_with(&Connection::refuse));
}

void Connection::begin_body() {
    const std::uint64_t length = reader_->body_bytes();
    if (!memory_->add(length)) return refuse_body(memory_->refusal(length));
    expect_within(server_->options.body_timeout);
    if (!reader_->waits_for_continue()) return read_body();
    writer_.begin_continue();
    send();
}

void Connection::read_body() {
    input_.erase(0, reader_->take(input_));
    if (reader_->fault() != RequestReader::Fault::none) return refuse_fault();
    if (reader_->comes_in_chunks() && !reserve_for_chunks()) return;
    if (reader_->is_done()) return perform();
    wait_for_client();
    wait_readable();
}

/// Reserves memory for the chunks read so far. If that fails, it rejects the request.
bool Connection::reserve_for_chunks() {
    // A growing string exists twice for a moment.
    const std::uint64_t needed = 2 * reader_->request().body.capacity();
    const std::uint64_t more = needed - std::min(needed, memory_->bytes());
    if (memory_->add(more)) return true;
    refuse_body(memory_->refusal(more));
    return false;
}

Request Connection::introduced(Request request) const {
    request.peer = peer_.name;
    request.loopback = peer_.loopback && !is_forwarded(request.headers, reader_->speaks_http_1_1());
    request.trusted = peer_.trusted;
    request.tls = tls_ != nullptr;
    request.client = client_;
    return request;
}

void Connection::perform() {
    Request request = introduced(reader_->release());
    request.memory = std::move(memory_);
    reader_.reset();
    deadline_.reset();
    server_->handler->handle(std::move(request), respond_with(&Connection::write));
}

/// Returns a callback that passes the response to `write` on the loop's thread.
Respond Connection::respond_with(void (Connection::*write)(Response)) {
    return [self = shared_from_this(), write](MakeResponse make) {
        self->later([connection = self.get(), write, make = std::move(make)] {
            (connection->*write)(make());
        });
    };
}

void Connection::write(Response response) {
    if (response.status < kFirstFailure) become_known();
    if (response.more && !form_.is_http_1_1) form_.keep_alive = false;
    writer_.begin(response, form_);
    more_ = form_.head_only ? nullptr : std::move(response.more);
    send_part();
}

/// Sends the response, and discards the rest of the request.
void Connection::refuse(Response response) {
    reader_.reset();
    form_.keep_alive = false;
    write(std::move(response));
}

void Connection::refuse_body(Response response) {
    refuse(server_->handler->refuse_body(reader_->request(), std::move(response)));
}

void Connection::refuse_fault() {
    const ServerOptions& options = server_->options;
    switch (reader_->fault()) {
        case RequestReader::Fault::body_too_long:
            return refuse_body(json_refusal(
                413,
                "bad_request",
                fmt::format(
                    "Exceeded HTTP request body size limit: {} bytes{}",
                    options.body_bytes_max,
                    options.body_limit_key.empty()
                        ? ""
                        : fmt::format(", set by {}", options.body_limit_key))));
        case RequestReader::Fault::head_too_long:
            return refuse(json_refusal(
                431,
                "bad_request",
                fmt::format(
                    "The request line and headers are longer than {} bytes, which no setting "
                    "changes",
                    options.header_bytes_max)));
        default:
            return refuse(json_refusal(
                400, "bad_request", "This is not an HTTP request: " + reader_->fault_text()));
    }
}

void Connection::send_part() {
    answer_memory_.add_anyway(writer_.bytes());
    expect_within(server_->options.body_timeout);
    send();
}

void Connection::send() {
    for (ByteView left = writer_.output(); !left.empty(); left = writer_.output()) {
        const ssize_t sent =
            tls_ ? tls_->send(left)
                 : ::send(socket_.fd(), left.data(), left.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
        if (sent < 0 && can_retry_later(errno)) {
            wait_for_client();
            return socket_.wait_writable(shared_from_this());
        }
        if (sent <= 0) return close();
        moved_bytes_ += static_cast<std::size_t>(sent);
        writer_.consume(static_cast<std::size_t>(sent));
    }
    waits_for_client_ = false;
    answer_memory_.remove(answer_memory_.bytes());
    all_is_sent();
}

void Connection::all_is_sent() {
    // If a request is still being read, the output was "100 Continue".
    if (reader_) return read_body();
    if (more_) return ask_for_more();
    if (!form_.keep_alive) return leave();
    read_head();
}

void Connection::ask_for_more() {
    deadline_.reset();
    more_([self = shared_from_this()](std::string part) {
        auto shared = std::make_shared<std::string>(std::move(part));
        self->later([connection = self.get(), shared] {
            if (shared->empty()) connection->more_ = nullptr;
            connection->writer_.add(std::move(*shared));
            connection->send_part();
        });
    });
}

/// Shuts the sending side down, and waits for the client to close. Closing a socket with unread
/// input would reset the connection and discard the response.
void Connection::leave() {
    is_leaving_ = true;
    input_.clear();
    input_.shrink_to_fit();
    expect_within(kLeaveTimeout);
    // A full socket would not accept TLS's close_notify.
    if (tls_) return socket_.wait_writable(shared_from_this());
    shut_down();
}

void Connection::shut_down() {
    if (tls_) tls_->say_goodbye();
    ::shutdown(socket_.fd(), SHUT_WR);
    wait_readable();
}

}  // namespace lvt::http
