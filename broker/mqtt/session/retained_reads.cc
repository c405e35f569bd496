#include "broker/mqtt/session/retained_reads.h"

#include "broker/core/api/tables.h"
#include "broker/mqtt/codec.h"
#include "broker/mqtt/mapping/names.h"

namespace lvt::broker::mqtt {
namespace {

constexpr ByteView kTableConsumerTag = "mqtt-table";
/// A client may wait for this many more reads than it has subscriptions.
constexpr std::size_t kRepeatedReadsMax = 1024;
constexpr std::size_t kUpdateBytesMax = std::size_t{256} * 1024;

}  // namespace

void begin_table_read(Context& context, ByteView table, ByteView pattern, ByteView owner) {
    auto method = read_table(table, kTableConsumerTag, pattern, owner);
    context.link.submit(
        kConsumeChannel,
        Consume{context.core.id(), kConsumeChannel, kTableSlot, std::move(method)});
}

void end_table_read(Context& context, std::function<void()> done) {
    context.link.request(
        kConsumeChannel,
        Cancel{context.core.id(), kConsumeChannel, kTableSlot, 0, Bytes(kTableConsumerTag)},
        [&context, done = std::move(done)](const amqp::AmqpError* error) {
            error ? context.fail(*error) : done();
        });
}

void RetainedReads::add(StoredRead read) {
    if (!reads_) reads_ = std::make_unique<Reads>();
    if (reads_->filters.size() > subscriptions_.all().size() + kRepeatedReadsMax)
        return context_.fail(
            Reason::quota_exceeded, "too many subscriptions wait for retained messages");
    reads_->filters.push_back(std::move(read));
    if (reads_->filters.size() == 1) begin();
}

void RetainedReads::begin() {
    const auto key = ShortText::key_of(reads_->filters.front().filter, context_.config);
    begin_table_read(context_, kRetainedTable, key->view());
}

const MessagePtr& RetainedReads::value_of(const MessagePtr& entry) {
    // A failover can repeat a read that has ended.
    if (!reads_ || reads_->is_ending) return nothing_;
    if (!entry->body().empty()) {
        // A read starts with the first key also when a session resumes, and after a failover.
        if (ByteView(entry->routing_key()) < reads_->filters.front().from_key) return nothing_;
        const auto update = reads_->updates.find(ByteView(entry->routing_key()));
        return update == reads_->updates.end() ? entry : update->second;
    }
    reads_->is_ending = true;
    end_table_read(context_, [this] {
        Reads next{std::move(reads_->filters), {}};
        next.filters.pop_front();
        *reads_ = std::move(next);
        reads_->filters.empty() ? reads_.reset() : begin();
    });
    return nothing_;
}

void RetainedReads::on_sent(const Message& message, PacketId id) {
    StoredRead& read = reads_->filters.front();
    read.from_key = ByteView(message.routing_key());
    if (id != 0 && context_.is_stored) unacknowledged_.emplace_back(id, read);
    // No key lies between this one and the same with a null byte.
    read.from_key += '\0';
}

void RetainedReads::on_acknowledged(PacketId id) {
    const auto found =
        std::ranges::find(unacknowledged_, id, &std::pair<PacketId, StoredRead>::first);
    if (found != unacknowledged_.end()) unacknowledged_.erase(found);
}

std::vector<StoredRead> RetainedReads::incomplete() const {
    std::map<Bytes, Bytes> from_keys;
    const auto include = [&from_keys](const StoredRead& read) {
        Bytes& from_key = from_keys.emplace(read.filter, read.from_key).first->second;
        from_key = std::min(from_key, read.from_key);
    };
    for (const auto& [id, read] : unacknowledged_) include(read);
    if (reads_) {
        for (std::size_t at = reads_->is_ending ? 1 : 0; at < reads_->filters.size(); ++at)
            include(reads_->filters[at]);
    }
    std::vector<StoredRead> out;
    out.reserve(from_keys.size());
    for (const auto& [filter, from_key] : from_keys) out.push_back({filter, from_key});
    return out;
}

Grant RetainedReads::match(ByteView topic, ByteView dotted_topic) const {
    Grant grant;
    const Bytes& filter = reads_->filters.front().filter;
    const Subscription* const subscription = subscriptions_.find(filter);
    if (subscription && matches(filter, topic)) grant.add(subscription->options);
    grant.keeps_dots = subscriptions_.matches_as_written(filter, dotted_topic);
    return grant;
}

void RetainedReads::note_update(const MessagePtr& message) {
    if (!reads_) return;
    const Bytes key(message->routing_key());
    reads_->update_bytes += message->charge();
    if (reads_->update_bytes > kUpdateBytesMax)
        reads_->updates.erase(key);
    else
        reads_->updates[key] = message->body().empty() ? nothing_ : message;
}

}  // namespace lvt::broker::mqtt
