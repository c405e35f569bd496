// Connection serves one client of a Server. It reads one request at a time, and writes the
// response.
#pragma once

#include "broker/http/client_socket.h"
#include "broker/http/connections.h"
#include "broker/net/io/event_loop.h"
#include "broker/net/tls/tls_stream.h"
#include "protocol/base/owned_fd.h"
#include "protocol/http/request_reader.h"
#include "protocol/http/response_writer.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace lvt::http {

/// Only the loop's thread may use it. From start() to close() it is in a list of Connections.
class Connection final : public broker::SocketEvents,
                         public ListedConnection,
                         public std::enable_shared_from_this<Connection> {
public:
    /// `tls` is null for a plain connection.
    Connection(
        std::shared_ptr<Connections> server, OwnedFd socket, Peer peer,
        std::unique_ptr<broker::TlsStream> tls);
    ~Connection() override { client_->detach(); }

    void start();
    void close() override;
    std::optional<Milliseconds> deadline() const override { return deadline_; }
    bool check_stall(bool memory_is_wanted) override;

    void on_readable() override;
    void on_writable() override;

private:
    bool is_closed() const { return socket_.fd() < 0; }
    void expect_within(Milliseconds time) { deadline_ = server_->call_after(time); }
    template <class Step>
    void later(Step step);
    void wait_readable();
    void wait_for_client();

    // These functions read the request.
    void read_head();
    void parse_head();
    void become_busy();
    void become_known();
    void ask_for_admission();
    void begin_body();
    void read_body();
    bool reserve_for_chunks();
    /// Adds what is known about the client to the request.
    Request introduced(Request request) const;
    void perform();

    // These functions write the response.
    Respond respond_with(void (Connection::*write)(Response));
    void write(Response response);
    void refuse(Response response);
    /// Refuses a request for the size of its body, in the handler's words.
    void refuse_body(Response response);
    void refuse_fault();
    void send_part();
    void send();
    void all_is_sent();
    void ask_for_more();

    // These functions end the connection.
    void leave();
    void shut_down();

    const std::shared_ptr<Connections> server_;
    broker::WatchedSocket socket_;
    const std::shared_ptr<ClientSocket> client_ = std::make_shared<ClientSocket>(socket_.fd());
    const std::unique_ptr<broker::TlsStream> tls_;
    Peer peer_;
    /// This is the connection's position in its list. It is empty after close().
    std::optional<Connections::List::iterator> place_;
    Connections::List* among_ = nullptr;
    /// It is always set while the connection waits for its client.
    std::optional<Milliseconds> deadline_;

    /// Holds the bytes that were read and that no request has consumed yet.
    std::string input_;
    /// It is set while a request is being read.
    std::unique_ptr<RequestReader> reader_;
    /// Counts the memory of the request that is being read, and passes to the handler with it.
    std::shared_ptr<MemoryShare> memory_;

    AnswerForm form_;
    ResponseWriter writer_;
    std::function<void(SendPart)> more_;
    MemoryShare answer_memory_;
    /// The connection sends nothing more, and discards its input.
    bool is_leaving_ = false;

    // check_stall() uses these members.
    bool waits_for_client_ = false;
    std::uint64_t moved_bytes_ = 0;
    int idle_checks_ = 0;
};

}  // namespace lvt::http
