// floor does only the work that no broker can avoid. bench/compare uses it as a lower bound.
//
//   floor PORT FILE
//
// One thread moves the messages of all producers to one consumer, and direct replies to one caller.
// It sends the same bytes as a broker, in as few system calls as possible: it reads all sockets that
// are ready, and then sends once to each client. Before their confirms, the persistent messages of
// such a round are written to the preallocated FILE and synced together. Without a consumer, it
// keeps messages in memory for basic.get. There are no permissions, limits or errors. A client that
// sends invalid AMQP can crash it, so it listens only on 127.0.0.1.
#include "broker/session/session_options.h"
#include "protocol/amqp/frame_decoder.h"
#include "protocol/amqp/method_frame.h"
#include "protocol/base/assert.h"
#include "protocol/base/owned_fd.h"
#include "protocol/base/parse_number.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <deque>
#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>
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
constexpr ByteView kReplyTo = "amq.rabbitmq.reply-to";
constexpr std::size_t kReadyMax = 256;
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
        const Bytes zeros(kFileBytes, '\0');
        add(zeros);
        sync();
    }
    /// The bytes must stay valid until the next sync().
    void add(ByteView bytes) {
        pieces_.push_back({const_cast<char*>(bytes.data()), bytes.size()});
        bytes_ += bytes.size();
    }
    void sync() {
        if (pieces_.empty()) return;
        if (end_ + bytes_ > kFileBytes) end_ = 0;
        const auto count = static_cast<int>(pieces_.size());
        const ssize_t size =
            ::pwritev(file_.get(), pieces_.data(), count, static_cast<off_t>(end_));
        ASSERT(size == static_cast<ssize_t>(bytes_) && ::fdatasync(file_.get()) == 0);
        end_ += std::exchange(bytes_, 0);
        pieces_.clear();
    }

private:
    OwnedFd file_;
    std::vector<iovec> pieces_;
    std::size_t bytes_ = 0;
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
    bool is_reply = false;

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
    bool is_read = true;

    bool confirms = false;
    std::uint64_t published = 0;
    std::uint64_t confirmed = 0;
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
    message.is_reply = ByteView(bytes + message.route, message.route_bytes).ends_with(kReplyTo);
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
        watch(EPOLL_CTL_ADD, listener_.get(), EPOLLIN);
    }

    [[noreturn]] void run() {
        std::array<epoll_event, kReadyMax> events{};
        for (;;) {
            const int count = ::epoll_wait(epoll_.get(), events.data(), kReadyMax, -1);
            for (int i = 0; i < count; ++i) {
                const int socket = events[static_cast<std::size_t>(i)].data.fd;
                socket == listener_.get() ? accept() : receive(connections_.at(socket));
            }
            end_round();
        }
    }

private:
    void watch(int operation, int socket, std::uint32_t events) const {
        epoll_event event{events, {.fd = socket}};
        ASSERT(::epoll_ctl(epoll_.get(), operation, socket, &event) == 0);
    }

    void accept() {
        const int socket = ::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC);
        connections_[socket] = std::make_shared<Connection>();
        connections_[socket]->socket = OwnedFd(socket);
        watch(EPOLL_CTL_ADD, socket, EPOLLIN);
    }

    void receive(const std::shared_ptr<Connection>& from) {
        compact_input(*from);
        const std::size_t room = std::min(kReadBytes, from->capacity - from->end);
        const ssize_t got = ::recv(from->socket.get(), from->bytes.get() + from->end, room, 0);
        if (got <= 0) {
            if (consumer_ == from.get()) consumer_ = nullptr;
            if (caller_ == from.get()) caller_ = nullptr;
            // The connection's messages may still wait for the consumer.
            const OwnedFd socket = std::move(from->socket);
            connections_.erase(socket.get());
            return;
        }
        from->end += static_cast<std::size_t>(got);
        const bool was_listed = !from->waiting.empty();
        handle_frames(*from);
        if (!was_listed && !from->waiting.empty()) producers_.push_back(from);
    }

    void end_round() {
        for (const auto& producer : producers_) deliver(*producer);
        flush_deliveries();
        file_.sync();
        for (const auto& producer : producers_) {
            const int socket = producer->socket.get();
            if (socket < 0) continue;
            if (producer->confirms && producer->confirmed != producer->published)
                confirm(*producer);
            const bool is_read = producer->taken - producer->begin() < kWaitingMax;
            if (std::exchange(producer->is_read, is_read) != is_read)
                watch(EPOLL_CTL_MOD, socket, is_read ? EPOLLIN : 0U);
        }
        std::erase_if(producers_, [](const auto& producer) { return producer->waiting.empty(); });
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
        if (from.confirms && to_sync) file_.add({from.bytes.get() + first, from.taken - first});
        output_.send(from.socket.get());
    }

    void confirm(Connection& to) {
        to.confirmed = to.published;
        amqp::put_ack_frame(output_.reserve(), 1, to.confirmed, true);
        output_.commit(amqp::kAckFrameBytes);
        output_.send(to.socket.get());
    }

    void deliver(Connection& from) {
        for (; !from.waiting.empty(); from.waiting.pop_front()) {
            const Message& message = from.waiting.front();
            const char* const bytes = from.bytes.get();
            const ByteView content(bytes + message.content, message.end - message.content);
            Connection* const to = message.is_reply ? caller_ : consumer_;
            if (to == nullptr) {
                backlog_.emplace_back(content);
                continue;
            }
            if (!to->has_credit()) return;
            if (to != receiver_ || output_.full()) flush_deliveries();
            receiver_ = to;
            const auto exchange = static_cast<std::uint8_t>(bytes[message.route]);
            const char* const key = bytes + message.route + 1 + exchange;
            prefix_.put(
                output_.reserve(),
                ++to->sent,
                false,
                ShortView::sized(bytes + message.route + 1, exchange),
                ShortView::sized(key + 1, static_cast<std::uint8_t>(*key)));
            output_.commit(prefix_.frame_bytes(exchange, message.route_bytes - exchange - 2));
            content.size() < kSharedFrom ? output_.append(content) : output_.add(content);
        }
    }

    void flush_deliveries() {
        if (const Connection* const to = std::exchange(receiver_, nullptr))
            output_.send(to->socket.get());
    }

    /// Requires a message below kSharedFrom.
    void get(Connection& to, std::uint16_t channel, const amqp::BasicGet& asked) {
        if (backlog_.empty()) return send_method(channel, amqp::BasicGetEmpty{});
        amqp::BasicGetOk got;
        got.delivery_tag = ++to.sent;
        got.routing_key = asked.queue;
        send_method(channel, got);
        output_.append(backlog_.front());
        backlog_.pop_front();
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
            (consume->queue == kReplyTo ? caller_ : consumer_) = &to;
        }
        if (const auto* const asked = std::get_if<amqp::BasicGet>(&*method))
            get(to, channel, *asked);
        if (std::holds_alternative<amqp::QueueDelete>(*method)) backlog_.clear();
    }

    SyncedFile file_;
    OwnedFd epoll_{::epoll_create1(EPOLL_CLOEXEC)};
    OwnedFd listener_;
    Output output_;
    const Bytes start_ = broker::connection_start({}, false, false);
    const amqp::DeliverPrefix prefix_{1, kConsumerTag};
    std::unordered_map<int, std::shared_ptr<Connection>> connections_;
    /// These connections have waiting messages. They may have been closed.
    std::vector<std::shared_ptr<Connection>> producers_;
    Connection* consumer_ = nullptr;
    Connection* caller_ = nullptr;
    /// The deliveries in output_ are for this connection.
    Connection* receiver_ = nullptr;
    /// These are the header and body frames of the messages that found no consumer.
    std::deque<Bytes> backlog_;
};

}  // namespace

int main(int argc, char** argv) {
    const auto port = lvt::parse_number<std::uint16_t>(argc == 3 ? argv[1] : "");
    if (!port) {
        fmt::print(stderr, "floor PORT FILE\n");
        return 2;
    }
    Floor(*port, argv[2]).run();
}
