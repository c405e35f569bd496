// Message: one published message, immutable, shared by every queue and delivery that holds it.
//
// One block of memory each: the header below, then exchange, routing key, properties (wire form, from the property flags on) and
// body. Blocks of up to kInlineMax octets are cut from chunks (MessagePool); larger ones are allocated alone.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/short_view.h"

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>

namespace lvt::broker {

class MessageChunk;

/// Counts the bytes of all messages in a broker's memory. A message counts from its completion, and
/// small ones count by their chunks.
using MessageGauge = std::shared_ptr<std::atomic<std::uint64_t>>;

/// Says how a message comes to a queue, which decides whether the queue may drop it as a duplicate
/// (see delivery/deduplication.h). Consumers never see it. The values are frozen.
enum class Provenance : std::uint8_t {
    published,  // A publisher has sent it, and gets the outcome.
    moved,      // Its original is deleted once it has arrived, so it may be the only copy.
    delayed,    // A publisher has sent it through a delay queue, and has its confirm already.
    successor,  // Its publisher has settled a message that may have the same ID.
};

class Message {
public:
    ShortView exchange() const { return ShortView::sized(data(), exchange_size_); }
    ShortView routing_key() const {
        return ShortView::sized(data() + exchange_size_, routing_key_size_);
    }
    /// Exchange and routing key in one piece: the key of a route cache.
    ByteView route() const { return {data(), std::size_t{exchange_size_} + routing_key_size_}; }
    /// Property flags and values, as in a content header frame after the body size.
    ByteView properties() const {
        const std::size_t before = route().size();
        return {data() + before, head_size_ - before};
    }
    ByteView body() const { return {data() + head_size_, body_size_}; }
    /// All of its octets in one piece.
    ByteView head_and_body() const { return {data(), head_size_ + body_size_}; }
    /// Exchange, routing key and properties in one piece.
    ByteView head() const { return {data(), head_size_}; }

    /// Octets of memory that it pins, its own header included.
    std::size_t charge() const { return sizeof(Message) + head_size_ + body_size_; }

    /// Returns true if it keeps a chunk of its pool alive that seems to be mostly unused.
    bool pins_sparse_chunk() const;

    /// Durable queues write it.
    bool persistent() const { return persistent_; }
    /// Makes it persistent, whatever its properties say. Before it is shared.
    void keep() { persistent_ = true; }
    /// Its headers name blind copies (BCC), or queues (kDiedIn): dead-lettering needs them again, clients never see them.
    bool hides_bcc() const { return hides_bcc_; }
    /// Before it is shared.
    void hide_bcc() { hides_bcc_ = true; }
    Provenance provenance() const { return provenance_; }
    /// Requires that the message is not shared yet.
    void set_provenance(Provenance provenance) { provenance_ = provenance; }
    std::uint8_t priority() const { return priority_; }
    /// The expiration property: so many milliseconds after it was published it may be dropped.
    std::optional<std::uint64_t> expiration_ms() const {
        if (expiration_ == 0) return std::nullopt;
        if (expiration_ & kInSeconds) return std::uint64_t{expiration_ ^ kInSeconds} * 1000;
        return expiration_ - 1;
    }
    bool expires() const { return expiration_ != 0; }
    /// Wall clock, milliseconds; set by the core when it takes the message in.
    std::uint64_t published_at_ms() const { return published_at_ms_; }
    void set_published_at_ms(std::uint64_t value) { published_at_ms_ = value & kTimeMask; }

    // Core's thread: a queue has it in memory, or not any more.

    /// True for the first one.
    bool enter_queue() const { return in_queues_++ == 0; }
    bool is_in_queue() const { return in_queues_ > 0; }
    /// True for the last one.
    bool leave_queue() const { return --in_queues_ == 0; }

private:
    friend class MessageBuilder;
    friend class MessagePtr;
    static constexpr std::uint32_t kInSeconds = 1u << 31;
    /// Milliseconds until the year 2109.
    static constexpr int kTimeBits = 42;
    static constexpr std::uint64_t kTimeMask = (std::uint64_t{1} << kTimeBits) - 1;

    Message() = default;
    void set_expiration(std::uint64_t ms) {
        expiration_ = ms < kInSeconds - 1
                          ? static_cast<std::uint32_t>(ms) + 1
                          : kInSeconds | static_cast<std::uint32_t>((ms + 999) / 1000);
    }
    const char* data() const { return reinterpret_cast<const char*>(this + 1); }
    char* data() { return reinterpret_cast<char*>(this + 1); }
    static void destroy(Message* message) noexcept;

    std::atomic<std::uint32_t> references_{1};
    std::uint32_t head_size_ = 0;
    std::uint64_t body_size_ = 0;
    std::uint64_t published_at_ms_ : kTimeBits = 0;
    mutable std::uint64_t in_queues_ : 64 - kTimeBits = 0;
    MessageChunk* chunk_ = nullptr;  // null: allocated alone
    std::uint32_t expiration_ = 0;   // 0: none; milliseconds + 1; kInSeconds | seconds
    std::uint8_t exchange_size_ = 0;
    std::uint8_t routing_key_size_ = 0;
    std::uint8_t priority_ = 0;
    bool persistent_ : 1 = false;
    bool hides_bcc_ : 1 = false;
    Provenance provenance_ : 2 = Provenance::published;
};

/// A counted reference. Any thread may hold, copy and drop one.
class MessagePtr {
public:
    MessagePtr() = default;
    MessagePtr(const MessagePtr& other) noexcept : message_(other.message_) {
        if (message_) message_->references_.fetch_add(1, std::memory_order_relaxed);
    }
    MessagePtr(MessagePtr&& other) noexcept : message_(std::exchange(other.message_, nullptr)) {}
    MessagePtr& operator=(MessagePtr other) noexcept {
        std::swap(message_, other.message_);
        return *this;
    }
    ~MessagePtr() { reset(); }

    void reset() noexcept {
        Message* const message = std::exchange(message_, nullptr);
        if (!message) return;
        // A sole owner needs no atomic subtraction.
        if (message->references_.load(std::memory_order_acquire) == 1 ||
            message->references_.fetch_sub(1, std::memory_order_acq_rel) == 1)
            Message::destroy(message);
    }

    explicit operator bool() const { return message_ != nullptr; }
    /// Nobody else holds it.
    bool is_sole() const { return message_->references_.load(std::memory_order_acquire) == 1; }
    const Message& operator*() const { return *message_; }
    const Message* operator->() const { return message_; }
    const Message* get() const { return message_; }
    /// The core stamps a message before it shares it.
    Message* mutable_get() { return message_; }

private:
    friend class MessageBuilder;
    explicit MessagePtr(Message* adopted) : message_(adopted) {}

    Message* message_ = nullptr;
};

/// Where one thread cuts its messages from: chunks of 64 KB, freed when their last message goes. One thread allocates,
/// any thread may free. Messages may outlive their pool.
class MessagePool {
public:
    static constexpr std::size_t kChunkBytes = 64 * 1024;
    static constexpr std::size_t kInlineMax = 4 * 1024;

    MessagePool() = default;
    explicit MessagePool(MessageGauge gauge) : gauge_(std::move(gauge)) {}
    MessagePool(const MessagePool&) = delete;
    MessagePool& operator=(const MessagePool&) = delete;
    ~MessagePool();

    /// Returns the memory of the chunks that all pools of the process have in use.
    static std::uint64_t chunk_bytes();

private:
    friend class MessageBuilder;
    /// Memory for one message of `bytes` octets in the current chunk (a new one if it is full).
    void* allocate(std::size_t bytes, MessageChunk*& chunk);

    MessageChunk* current_ = nullptr;
    MessageGauge gauge_;
};

struct MessageParts {
    ShortView exchange;
    ShortView routing_key;
    ByteView properties;  // from the property flags on
    std::uint64_t body_size = 0;
    std::uint8_t priority = 0;
    bool persistent = false;
    /// At most ten years (parse_expiration).
    std::optional<std::uint64_t> expiration_ms = {};
    Provenance provenance = Provenance::published;
};

/// Builds one message whose body arrives in pieces. Memory for a large body grows as it arrives, so that a lying
/// content header costs nothing.
class MessageBuilder {
public:
    MessageBuilder() = default;
    static constexpr std::uint64_t kFirstBodyBytes = std::uint64_t{1} << 20;

    /// Copies everything but the body, for which it allocates at most `first_body_bytes` now.
    MessageBuilder(
        MessagePool& pool, const MessageParts& parts,
        std::uint64_t first_body_bytes = kFirstBodyBytes);
    MessageBuilder(MessageBuilder&&) noexcept = default;
    MessageBuilder& operator=(MessageBuilder&&) noexcept = default;

    /// At most missing() octets. They are not copied where they lie in space() already.
    void append(ByteView body_part);
    /// Memory for the next octets of the body, as far as there is some.
    std::span<char> space();
    std::uint64_t missing() const { return body_size_ - received_; }
    bool active() const { return static_cast<bool>(message_); }
    /// Requires missing() == 0. The builder is empty afterwards.
    MessagePtr finish();

    /// The whole message in one step.
    static MessagePtr build(MessagePool& pool, const MessageParts& parts, ByteView body);

private:
    void grow(std::uint64_t body_capacity);

    MessagePtr message_;
    std::uint64_t body_size_ = 0;
    std::uint64_t received_ = 0;
    std::uint64_t capacity_ = 0;
};

}  // namespace lvt::broker
