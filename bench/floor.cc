// floor does only the work that no broker can avoid. bench/compare uses it as a lower bound.
//
//   floor PORT FILE
//
// One thread moves the messages of one producer to one consumer. It sends the same bytes as a
// broker, in as few system calls as possible. Before a confirm, persistent messages are written to
// the preallocated FILE and synced. There are no queues, permissions, limits or errors. A client
// that sends invalid AMQP can crash it, so it listens only on 127.0.0.1.
#include "broker/session/session_options.h"
#include "protocol/amqp/frame_decoder.h"
#include "protocol/amqp/method_frame.h"
#include "protocol/base/assert.h"
#include "protocol/base/owned_fd.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

namespace {

using namespace lvt;

constexpr std::size_t kKiB = 1024;
constexpr std::size_t kReadBytes = 128 * kKiB;
constexpr std::size_t kFirstBufferBytes = 16 * kKiB;
/// The buffer fits the largest message, together with those that wait for the consumer.
constexpr std::size_t kBufferBytes = 8 * kKiB * kKiB;
/// The producer is not read while more bytes than this wait for the consumer.
constexpr std::size_t kWaitingMax = 256 * kKiB;
/// Contents of this size or more are sent from the receive buffer, without a copy.
constexpr std::size_t kSharedFrom = 16 * kKiB;
constexpr std::size_t kSendBytes = 256 * kKiB;
constexpr std::size_t kSendPieces = 64;
constexpr ByteView kConsumerTag = "floor";
constexpr std::size_t kFileBytes = 64 * kKiB * kKiB;

constexpr std::uint32_t key_of(std::uint16_t class_id, std::uint16_t method_id) {
    return std::uint32_t{class_id} << 16 | method_id;
}
constexpr std::uint32_t kPublish =
    key_of(amqp::BasicPublish::kClassId, amqp::BasicPublish::kMethodId);
constexpr std::uint32_t kAck = key_of(amqp::BasicAck::kClassId, amqp::BasicAck::kMethodId);

/// A file to which confirmed messages are written. It wraps around at its end.
class SyncedFile {
public:
    explicit SyncedFile(const char* path)
        : file_(::open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600)) {
        const Bytes zeros(kReadBytes, '\0');
        for (std::size_t at = 0; at < kFileBytes; at += zeros.size()) put(zeros, at);
        ASSERT(::fsync(file_.get()) == 0);
    }
    void append(ByteView bytes) {
        if (end_ + bytes.size() > kFileBytes) end_ = 0;
        put(bytes, end_);
        end_ += bytes.size();
        ASSERT(::fdatasync(file_.get()) == 0);
    }

private:
    void put(ByteView bytes, std::size_t at) const {
        const ssize_t written =
            ::pwrite(file_.get(), bytes.data(), bytes.size(), static_cast<off_t>(at));
        ASSERT(written == static_cast<ssize_t>(bytes.size()));
    }

    OwnedFd file_;
    std::size_t end_ = 0;
};

/// Collects the output of one system call: copied bytes, and references to other buffers.
class Output {
public:
    char* reserve() { return own_.get() + own_bytes_; }
    void commit(std::size_t size) {
        add({own_.get() + own_bytes_, size});
        own_bytes_ += size;
    }
    void append(ByteView bytes) {
        std::memcpy(reserve(), bytes.data(), bytes.size());
        commit(bytes.size());
    }
    void add(ByteView bytes) {
        bytes_ += bytes.size();
        char* const begin = const_cast<char*>(bytes.data());
        if (!pieces_.empty()) {
            iovec& last = pieces_.back();
            if (static_cast<char*>(last.iov_base) + last.iov_len == begin) {
                last.iov_len += bytes.size();
                return;
            }
        }
        pieces_.push_back({begin, bytes.size()});
    }
    bool full() const { return bytes_ >= kSendBytes || pieces_.size() + 2 > kSendPieces; }
    /// Blocks until the socket has accepted all output.
    void send(int socket) {
        if (bytes_ == 0) return;
        msghdr message{};
        message.msg_iov = pieces_.data();
        message.msg_iovlen = pieces_.size();
        // A blocking socket accepts everything, unless the client has disconnected.
        (void)::sendmsg(socket, &message, MSG_NOSIGNAL);
        pieces_.clear();
        own_bytes_ = bytes_ = 0;
    }

private:
    /// The buffer has space for one more message when it is just below kSendBytes.
    std::unique_ptr<char[]> own_{new char[kSendBytes + 2 * kSharedFrom]};
    std::size_t own_bytes_ = 0;
    std::size_t bytes_ = 0;
    std::vector<iovec> pieces_;
};

/// A publish whose frames have all arrived. The fields are offsets into its connection's input.
struct Message {
    std::size_t begin = 0;
    std::size_t content = 0;
    std::size_t end = 0;
    /// These locate the exchange and routing key as short strings, which basic.publish and
    /// basic.deliver have in the same order.
    std::size_t route = 0;
    std::size_t route_bytes = 0;
    bool persistent = false;

    void move_by(std::size_t bytes) {
        begin -= bytes;
        content -= bytes;
        end -= bytes;
        route -= bytes;
    }
};

/// Returns the reply to a client's method, if it has one.
struct Answer {
    using Method = std::optional<amqp::Method>;
    Method operator()(const amqp::ConnectionStartOk&) const {
        // Runs end before a heartbeat is due.
        static const broker::SessionOptions usual;
        return amqp::ConnectionTune{usual.channel_max, usual.frame_max, usual.heartbeat_s};
    }
    Method operator()(const amqp::ConnectionOpen&) const { return amqp::ConnectionOpenOk{}; }
    Method operator()(const amqp::ConnectionClose&) const { return amqp::ConnectionCloseOk{}; }
    Method operator()(const amqp::ChannelOpen&) const { return amqp::ChannelOpenOk{}; }
    Method operator()(const amqp::ChannelClose&) const { return amqp::ChannelCloseOk{}; }
    Method operator()(const amqp::ConfirmSelect&) const { return amqp::ConfirmSelectOk{}; }
    Method operator()(const amqp::QueueDeclare& asked) const {
        return amqp::QueueDeclareOk{asked.queue, 0, 0};
    }
    Method operator()(const amqp::QueueDelete&) const { return amqp::QueueDeleteOk{}; }
    Method operator()(const amqp::BasicQos&) const { return amqp::BasicQosOk{}; }
    Method operator()(const amqp::BasicConsume&) const {
        return amqp::BasicConsumeOk{Bytes(kConsumerTag)};
    }
    template <class M>
    Method operator()(const M&) const {
        return std::nullopt;
    }
};

struct Connection {
    OwnedFd socket;
    std::unique_ptr<char[]> bytes{new char[kFirstBufferBytes]};
    std::size_t capacity = kFirstBufferBytes;
    /// The frames before this offset have been handled.
    std::size_t taken = 0;
    std::size_t end = 0;
    bool greeted = false;

    bool confirms = false;
    std::uint64_t published = 0;
    /// These messages wait for the consumer.
    std::deque<Message> waiting;

    std::uint32_t prefetch = 0;
    bool no_ack = false;
    std::uint64_t sent = 0;
    std::uint64_t acked = 0;

    bool has_credit() const { return no_ack || prefetch == 0 || sent - acked < prefetch; }
    /// Returns the offset before which the input is not needed any more.
    std::size_t begin() const { return waiting.empty() ? taken : waiting.front().begin; }
};

std::uint32_t number_at(const char* at) { return load_big_endian<std::uint32_t>(at); }

/// Returns the size of the frame at `at`, or 0 if it is incomplete.
std::size_t frame_at(const Connection& from, std::size_t at) {
    if (from.end - at < amqp::kFrameOverheadBytes) return 0;
    const std::size_t size = number_at(from.bytes.get() + at + 3) + amqp::kFrameOverheadBytes;
    return from.end - at < size ? 0 : size;
}

/// Returns the publish whose method frame is at `at`, or nothing if it is incomplete.
std::optional<Message> publish_at(const Connection& from, std::size_t at) {
    const char* const bytes = from.bytes.get();
    const std::size_t method = frame_at(from, at);
    const std::size_t header = method ? frame_at(from, at + method) : 0;
    if (!header) return std::nullopt;
    Message message;
    message.begin = at;
    // A reserved number follows the method's IDs, and a byte of flags follows the names.
    message.route = at + amqp::kFrameHeaderBytes + 6;
    message.route_bytes = method - amqp::kFrameOverheadBytes - 7;
    message.content = at + method;
    message.end = message.content + header;
    const char* const payload = bytes + message.content + amqp::kFrameHeaderBytes;
    message.persistent = static_cast<std::uint8_t>(payload[amqp::kContentHeaderBytes]) == 0x10;
    for (std::size_t left = load_big_endian<std::uint64_t>(payload + 4); left > 0;) {
        const std::size_t body = frame_at(from, message.end);
        if (!body) return std::nullopt;
        left -= body - amqp::kFrameOverheadBytes;
        message.end += body;
    }
    return message;
}

class Floor {
public:
    Floor(std::uint16_t port, const char* file) : file_(file) {
        listener_ = OwnedFd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
        const int on = 1;
        ::setsockopt(listener_.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
        // Accepted sockets inherit this option.
        ::setsockopt(listener_.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        sockaddr_in address{};
        address.sin_family = AF_INET;
        address.sin_port = htons(port);
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        ASSERT(
            ::bind(listener_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0 &&
            ::listen(listener_.get(), 1024) == 0);
    }

    [[noreturn]] void run() {
        std::vector<pollfd> ready;
        for (;;) {
            ready.assign(1, {listener_.get(), POLLIN, 0});
            for (const auto& one : connections_) {
                const bool read = one->taken - one->begin() < kWaitingMax;
                ready.push_back({one->socket.get(), static_cast<short>(read ? POLLIN : 0), 0});
            }
            (void)::poll(ready.data(), ready.size(), -1);
            for (std::size_t i = 1; i < ready.size(); ++i)
                if (ready[i].revents) receive(*connections_[i - 1]);
            std::erase_if(connections_, [](const auto& one) { return one->socket.get() < 0; });
            if (ready[0].revents) accept();
        }
    }

private:
    void accept() {
        auto fresh = std::make_shared<Connection>();
        fresh->socket = OwnedFd(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC));
        connections_.push_back(std::move(fresh));
    }

    void receive(Connection& from) {
        compact_input(from);
        char* const to = from.bytes.get() + from.end;
        const ssize_t got =
            ::recv(from.socket.get(), to, std::min(kReadBytes, from.capacity - from.end), 0);
        if (got <= 0) {
            // The connection's messages may still wait for the consumer.
            if (consumer_ == &from) consumer_ = nullptr;
            from.socket = OwnedFd();
            return;
        }
        from.end += static_cast<std::size_t>(got);
        handle_frames(from);
        if (producer_) deliver(*producer_);
    }

    static void compact_input(Connection& of) {
        const std::size_t begin = of.begin();
        const std::size_t used = of.end - begin;
        // Reusing the start of the buffer keeps it in the processor's cache.
        const bool far = begin > 4 * kReadBytes && used < kReadBytes;
        if (used > 0 && of.end < of.capacity && !far) return;
        std::unique_ptr<char[]> larger;
        if (of.end == of.capacity && of.capacity < kBufferBytes) {
            larger.reset(new char[kBufferBytes]);
            of.capacity = kBufferBytes;
        }
        std::memmove(larger ? larger.get() : of.bytes.get(), of.bytes.get() + begin, used);
        if (larger) of.bytes = std::move(larger);
        for (Message& one : of.waiting) one.move_by(begin);
        of.taken -= begin;
        of.end = used;
    }

    void handle_frames(Connection& from) {
        if (!from.greeted) {
            if (from.end < amqp::kProtocolHeader.size()) return;
            from.greeted = true;
            from.taken = amqp::kProtocolHeader.size();
            output_.append(start_);
        }
        const std::size_t first = from.taken;
        const std::uint64_t published = from.published;
        bool to_sync = false;
        while (const std::size_t size = frame_at(from, from.taken)) {
            const char* const frame = from.bytes.get() + from.taken;
            const ByteView payload(
                frame + amqp::kFrameHeaderBytes, size - amqp::kFrameOverheadBytes);
            const std::uint32_t key = number_at(payload.data());
            if (key == kPublish) {
                const std::optional<Message> message = publish_at(from, from.taken);
                if (!message) break;
                from.taken = message->end;
                to_sync |= message->persistent;
                from.waiting.push_back(*message);
                ++from.published;
                continue;
            }
            from.taken += size;
            if (key == kAck)
                from.acked = load_big_endian<std::uint64_t>(payload.data() + 4);
            else
                answer(from, load_big_endian<std::uint16_t>(frame + 1), payload);
        }
        if (from.published != published) {
            keep_producer(from);
            if (from.confirms) confirm(from, first, to_sync);
        }
        output_.send(from.socket.get());
    }

    void confirm(Connection& from, std::size_t first, bool to_sync) {
        if (to_sync) file_.append({from.bytes.get() + first, from.taken - first});
        amqp::put_ack_frame(output_.reserve(), 1, from.published, true);
        output_.commit(amqp::kAckFrameBytes);
    }

    void keep_producer(Connection& from) {
        if (producer_.get() == &from) return;
        producer_ = *std::ranges::find(connections_, &from, &std::shared_ptr<Connection>::get);
    }

    void deliver(Connection& from) {
        if (!consumer_) return;
        while (!from.waiting.empty() && consumer_->has_credit()) {
            const Message& message = from.waiting.front();
            const char* const bytes = from.bytes.get();
            const auto exchange = static_cast<std::uint8_t>(bytes[message.route]);
            const char* const key = bytes + message.route + 1 + exchange;
            prefix_.put(
                output_.reserve(),
                ++consumer_->sent,
                false,
                ShortView::sized(bytes + message.route + 1, exchange),
                ShortView::sized(key + 1, static_cast<std::uint8_t>(*key)));
            output_.commit(prefix_.frame_bytes(exchange, message.route_bytes - exchange - 2));
            const ByteView content(bytes + message.content, message.end - message.content);
            if (content.size() < kSharedFrom)
                output_.append(content);
            else
                output_.add(content);
            from.waiting.pop_front();
            if (output_.full()) output_.send(consumer_->socket.get());
        }
        output_.send(consumer_->socket.get());
    }

    void send_method(std::uint16_t channel, const amqp::Method& method) {
        Bytes frame;
        amqp::encode_method_frame(frame, channel, method);
        output_.append(frame);
    }

    void answer(Connection& to, std::uint16_t channel, ByteView payload) {
        const auto method = amqp::decode_method(payload);
        ASSERT(method.has_value());
        if (const auto answer = std::visit(Answer{}, *method)) send_method(channel, *answer);
        if (std::holds_alternative<amqp::ConfirmSelect>(*method)) to.confirms = true;
        if (const auto* const qos = std::get_if<amqp::BasicQos>(&*method))
            to.prefetch = qos->prefetch_count;
        if (const auto* const consume = std::get_if<amqp::BasicConsume>(&*method)) {
            to.no_ack = consume->no_ack;
            consumer_ = &to;
        }
    }

    SyncedFile file_;
    OwnedFd listener_;
    Output output_;
    const Bytes start_ = broker::connection_start({}, false, false);
    const amqp::DeliverPrefix prefix_{1, kConsumerTag};
    std::vector<std::shared_ptr<Connection>> connections_;
    /// This connection published last. It may have been closed since.
    std::shared_ptr<Connection> producer_;
    Connection* consumer_ = nullptr;
};

}  // namespace

int main(int argc, char** argv) {
    if (argc != 3) {
        fmt::print(stderr, "floor PORT FILE\n");
        return 2;
    }
    Floor(static_cast<std::uint16_t>(std::strtoul(argv[1], nullptr, 10)), argv[2]).run();
}
