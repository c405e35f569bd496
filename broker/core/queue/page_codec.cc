#include "broker/core/queue/page_codec.h"

#include "broker/core/message/message_codec.h"
#include "protocol/base/assert.h"
#include "protocol/base/byte_reader.h"

#include <cstring>
#include <memory>
#include <type_traits>

namespace lvt::broker {

namespace {

/// What a page has of an entry in front of its message's octets.
struct PagedHead {
    std::uint64_t published_at_ms = 0;
    /// And one; 0 = none.
    std::uint64_t expiration_ms = 0;
    std::uint64_t body_bytes = 0;
    std::uint32_t properties_bytes = 0;
    std::uint8_t exchange_bytes = 0;
    std::uint8_t routing_key_bytes = 0;
    std::uint8_t priority = 0;
    bool persistent : 1 = false;
    bool hides_bcc : 1 = false;
    Provenance provenance : 2 = Provenance::published;
};
static_assert(std::is_trivially_copyable_v<PagedHead>);

/// Up to this size a page is made at once. Another thread would have to fetch all of its messages from this one's caches.
constexpr std::size_t kMadeAtOnceMax = 1024 * 1024;

/// The core alone may read the time from the message.
void append_entry(Bytes& page, const Message& message, std::uint64_t published_at_ms) {
    const std::optional<std::uint64_t> expiration_ms = message.expiration_ms();
    const PagedHead head{
        .published_at_ms = published_at_ms,
        .expiration_ms = expiration_ms ? *expiration_ms + 1 : 0,
        .body_bytes = message.body().size(),
        .properties_bytes = static_cast<std::uint32_t>(message.properties().size()),
        .exchange_bytes = message.exchange().size_byte(),
        .routing_key_bytes = message.routing_key().size_byte(),
        .priority = message.priority(),
        .persistent = message.persistent(),
        .hides_bcc = message.hides_bcc(),
        .provenance = message.provenance()};
    page.append(reinterpret_cast<const char*>(&head), sizeof head);
    page.append(message.head_and_body());
}

MessagePtr read_entry(MessagePool& pool, ByteReader& in) {
    PagedHead head;
    std::memcpy(&head, in.view(sizeof head).data(), sizeof head);
    MessageParts parts;
    parts.exchange = in.short_view(head.exchange_bytes);
    parts.routing_key = in.short_view(head.routing_key_bytes);
    parts.properties = in.view(head.properties_bytes);
    parts.body_size = head.body_bytes;
    parts.priority = head.priority;
    parts.persistent = head.persistent;
    parts.provenance = head.provenance;
    if (head.expiration_ms != 0) parts.expiration_ms = head.expiration_ms - 1;
    const ByteView body = in.view(head.body_bytes);
    ASSERT(in.ok());
    MessagePtr message = MessageBuilder::build(pool, parts, body);
    message.mutable_get()->set_published_at_ms(head.published_at_ms);
    if (head.hides_bcc) message.mutable_get()->hide_bcc();
    return message;
}

}  // namespace

storage::Draft page_of(std::vector<MessagePtr> messages) {
    std::size_t size = 0;
    for (const MessagePtr& message : messages)
        size += sizeof(PagedHead) + message->head_and_body().size();
    if (size <= kMadeAtOnceMax) {
        Bytes page;
        page.reserve(size);
        for (const MessagePtr& message : messages)
            append_entry(page, *message, message->published_at_ms());
        return page;
    }
    std::vector<std::uint64_t> times;
    for (const MessagePtr& message : messages) times.push_back(message->published_at_ms());
    return {size, [messages = std::move(messages), times = std::move(times), size] {
                Bytes page;
                page.reserve(size);
                for (std::size_t i = 0; i < messages.size(); ++i)
                    append_entry(page, *messages[i], times[i]);
                return page;
            }};
}

LoadedPage load(MessagePool& pool, const storage::Page& page) {
    LoadedPage loaded{page.id, {}};
    ByteReader in(page.bytes);
    while (!in.done()) loaded.messages.push_back(read_entry(pool, in));
    return loaded;
}

LoadedBatch load(MessagePool& pool, const storage::ColdBatch& batch) {
    LoadedBatch loaded{
        batch.queue, {}, batch.covered, batch.from, batch.damage, batch.is_replay, batch.purpose};
    loaded.messages.reserve(batch.messages.size());
    for (const storage::StoredMessage& stored : batch.messages) {
        const auto offset = batch.is_replay ? std::optional(stored.seq - 1) : std::nullopt;
        Result<MessagePtr> message = decode_message(pool, stored.content, offset);
        if (message.has_value())
            message->mutable_get()->set_published_at_ms(stored.header.published_at_ms);
        MessagePtr malformed =
            message.has_error() ? decode_malformed_message(pool, stored.content) : MessagePtr();
        loaded.messages.push_back(
            {stored.seq, stored.header, std::move(message), std::move(malformed)});
    }
    return loaded;
}

}  // namespace lvt::broker
