// Connection: one client of a Server: its requests come in, one at a time, and their answers go out.
#pragma once

#include "broker/http/connections.h"
#include "broker/http/request_reader.h"
#include "broker/http/response_writer.h"
#include "broker/net/io/event_loop.h"
#include "broker/net/tls/tls_stream.h"
#include "protocol/base/owned_fd.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace lvt::http {

/// The loop's thread only. It stands in one of the lists of Connections from start() to close().
class Connection final : public broker::SocketEvents,
                         public ListedConnection,
                         public std::enable_shared_from_this<Connection> {
public:
    /// `tls`: null where the client speaks plainly.
    Connection(
        std::shared_ptr<Connections> server, OwnedFd socket, Peer peer,
        std::unique_ptr<broker::TlsStream> tls);

    void start();
    void close() override;
    std::optional<Milliseconds> deadline() const override { return deadline_; }
    bool look(bool memory_is_wanted) override;

    void on_readable() override;
    void on_writable() override;

private:
    bool is_closed() const { return socket_.fd() < 0; }
    void expect_within(Milliseconds time) { deadline_ = server_->call_after(time); }
    void later(std::function<void()> step);
    void wait_readable();
    void wait_for_client();

    // The request.
    void read_head();
    void go_on_with_head();
    void become_busy();
    void become_known();
    void ask_for_admission();
    void begin_body();
    void read_body();
    bool has_room_for_chunks();
    /// With what is known of the client.
    Request introduced(Request request) const;
    void perform();

    // The answer.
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

    // The end.
    void leave();
    void say_goodbye();

    const std::shared_ptr<Connections> server_;
    broker::WatchedSocket socket_;
    const std::unique_ptr<broker::TlsStream> tls_;
    const Peer peer_;
    /// In the list that it stands in; nothing once it is not there any more.
    std::optional<Connections::List::iterator> place_;
    Connections::List* among_ = nullptr;
    /// Nobody waits for the client without one.
    std::optional<Milliseconds> deadline_;

    /// What was read and belongs to no request yet.
    std::string input_;
    /// While a request comes.
    std::unique_ptr<RequestReader> reader_;
    /// Of the request that comes; its handler has it then.
    std::shared_ptr<MemoryShare> memory_;

    AnswerForm form_;
    ResponseWriter writer_;
    std::function<void(GivePart)> more_;
    MemoryShare answer_memory_;
    /// Nothing is said any more, and what comes is forgotten.
    bool is_leaving_ = false;

    // See look().
    bool waits_for_client_ = false;
    std::uint64_t moved_bytes_ = 0;
    int idle_looks_ = 0;
};

}  // namespace lvt::http
