#include "tests/simulation/stomp_client.h"

#include "cluster/outbound/address.h"
#include "protocol/base/owned_fd.h"
#include "protocol/stomp/frame_decoder.h"

#include <sys/socket.h>

#include <array>
#include <cerrno>

namespace lvt::broker::sim {
namespace {

/// A client leaves a node that owes it a frame for this long.
constexpr Milliseconds kSilenceMax{4000};
constexpr Milliseconds kRedialPause{200};

class StompClient : public Client {
public:
    explicit StompClient(const std::deque<Node>& nodes) : nodes_(nodes) {}

    void step() final {
        if (socket_.get() < 0 && platform_.now >= heard_at_ + kRedialPause) dial();
        if (socket_.get() < 0) return;
        if (is_connected_ && !awaits_frame()) heard_at_ = platform_.now;
        if (!read() || platform_.now > heard_at_ + kSilenceMax) return disconnect();
        if (is_connected_) act();
        if (output_.empty()) return;
        const ssize_t sent = ::send(socket_.get(), output_.data(), output_.size(), MSG_NOSIGNAL);
        if (sent > 0) output_.erase(0, static_cast<std::size_t>(sent));
    }

protected:
    virtual void on_frame(const ::lvt::stomp::Frame& frame) = 0;
    virtual void on_disconnected() = 0;
    virtual void act() = 0;
    virtual bool awaits_frame() const = 0;

    /// `head` has the command and the headers, each with its line end.
    void send(ByteView head, ByteView body = {}) {
        output_.append(head).append("\n").append(body).push_back('\0');
    }

    Platform& platform_ = *Platform::active();

private:
    void dial() {
        heard_at_ = platform_.now;
        const Node& node = nodes_[platform_.below(nodes_.size())];
        socket_ = start_connect("127.0.0.1", node.host.port(kStompService));
        if (socket_.get() >= 0) send("CONNECT\naccept-version:1.2\nlogin:guest\npasscode:guest\n");
    }

    void disconnect() {
        socket_ = OwnedFd();
        output_.clear();
        decoder_ = {};
        is_connected_ = false;
        heard_at_ = platform_.now;
        on_disconnected();
    }

    /// Returns false if the connection has ended.
    bool read() {
        using ::lvt::stomp::FrameDecoder;
        std::array<char, 3 * kBodyBytes> buffer;
        const ssize_t got = ::recv(socket_.get(), buffer.data(), buffer.size(), 0);
        if (got <= 0) return got < 0 && errno == EAGAIN;
        heard_at_ = platform_.now;
        for (ByteView input(buffer.data(), static_cast<std::size_t>(got)); !input.empty();) {
            const auto step = decoder_.next(input, {4096, kBodyBytes});
            require(step.has_value(), "the broker sends valid STOMP frames");
            if (*step != FrameDecoder::Step::frame) continue;
            if (decoder_.frame().command == "ERROR") return false;
            is_connected_ = true;
            on_frame(decoder_.frame());
            decoder_.release();
        }
        return true;
    }

    const std::deque<Node>& nodes_;
    OwnedFd socket_;
    Bytes output_;
    ::lvt::stomp::FrameDecoder decoder_;
    bool is_connected_ = false;
    Milliseconds heard_at_{0};
};

class StompPublisher final : public StompClient {
public:
    StompPublisher(const std::deque<Node>& nodes, Flow& flow, bool uses_transactions)
        : StompClient(nodes), flow_(flow), uses_transactions_(uses_transactions) {}

private:
    void act() override {
        const std::optional<std::uint64_t> number = flow_.outbox.take();
        if (!number) return;
        const char* const last_header = uses_transactions_ ? "transaction" : "receipt";
        if (uses_transactions_) send(fmt::format("BEGIN\ntransaction:{}\n", *number));
        send(
            fmt::format(
                "SEND\ndestination:/amq/queue/{}\npersistent:true\n{}:{}\n",
                flow_.queue,
                last_header,
                *number),
            Ledger::body_of(*number));
        if (uses_transactions_)
            send(fmt::format("COMMIT\ntransaction:{0}\nreceipt:{0}\n", *number));
    }
    void on_frame(const ::lvt::stomp::Frame& frame) override {
        if (const auto id = frame.find("receipt-id"))
            flow_.outbox.on_confirmed(std::stoull(Bytes(*id)));
    }
    void on_disconnected() override { flow_.outbox.on_connection_lost(); }
    bool awaits_frame() const override { return flow_.outbox.awaits_confirms(); }

    Flow& flow_;
    const bool uses_transactions_;
};

class StompConsumer final : public StompClient {
public:
    StompConsumer(const std::deque<Node>& nodes, Bytes queue, Ledger& ledger)
        : StompClient(nodes), queue_(std::move(queue)), ledger_(ledger) {}

private:
    void act() override {
        // It is slower than a publisher, so that a backlog builds up.
        if (unacknowledged_.empty() || platform_.below(2) == 0) return;
        send(fmt::format("ACK\nid:{}\n", unacknowledged_.front()));
        unacknowledged_.pop_front();
    }
    void on_frame(const ::lvt::stomp::Frame& frame) override {
        if (frame.command == "CONNECTED") {
            return send(
                fmt::format(
                    "SUBSCRIBE\nid:1\ndestination:/amq/queue/{}\nack:client-individual\n"
                    "prefetch-count:4\n",
                    queue_));
        }
        ledger_.delivered(frame.body, frame.flag("redelivered").value_or(false), last_in_order_);
        unacknowledged_.emplace_back(frame.find("ack").value_or(""));
    }
    void on_disconnected() override {
        unacknowledged_.clear();
        last_in_order_ = 0;
    }
    /// A consumer that the broker has forgotten must not be hidden by a new connection.
    bool awaits_frame() const override { return false; }

    const Bytes queue_;
    Ledger& ledger_;
    std::deque<Bytes> unacknowledged_;
    std::uint64_t last_in_order_ = 0;
};

}  // namespace

std::unique_ptr<Client> make_stomp_publisher(
    const std::deque<Node>& nodes, Flow& flow, bool uses_transactions) {
    return std::make_unique<StompPublisher>(nodes, flow, uses_transactions);
}

std::unique_ptr<Client> make_stomp_consumer(
    const std::deque<Node>& nodes, Bytes queue, Ledger& ledger) {
    return std::make_unique<StompConsumer>(nodes, std::move(queue), ledger);
}

}  // namespace lvt::broker::sim
