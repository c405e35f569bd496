#include "broker/core/peer/peer_item.h"

#include "broker/core/message/message_codec.h"
#include "protocol/base/byte_reader.h"
#include "protocol/base/byte_writer.h"
#include "protocol/base/field_codec.h"
#include "protocol/base/prefetch.h"

#include <fmt/format.h>

#include <array>
#include <concepts>
#include <type_traits>
#include <utility>

namespace lvt::broker {

namespace {

constexpr std::uint8_t kVersion = 1;
constexpr std::size_t kHeaderBytes = 9;

class ItemWriter : public FieldWriter<ItemWriter> {
public:
    using FieldWriter::FieldWriter;
    using FieldWriter::operator();

    void operator()(const SessionId& value) { (*this)(value.slot), (*this)(value.epoch); }
    void operator()(const SlotProgress& value) {
        (*this)(value.channel), (*this)(value.slot), (*this)(value.encoded);
    }
    void operator()(const PeerShardState::End& value) { (*this)(value.queue), (*this)(value.next); }
    void operator()(const ClaimedMessage& value) {
        (*this)(value.index), (*this)(value.seq), (*this)(value.state);
    }
    void operator()(const storage::TargetRun& value) {
        (*this)(value.queue), (*this)(value.run.first), (*this)(value.run.count);
    }
    void operator()(const StreamPlace& value) {
        (*this)(value.next), (*this)(value.from_ms), (*this)(value.held);
    }
    void operator()(const ClaimList& value) { (*this)(value.next), (*this)(value.messages); }
    void operator()(const amqp::AmqpError& value) {
        (*this)(value.code), (*this)(value.text), (*this)(value.class_id), (*this)(value.method_id);
        (*this)(value.hard);
    }
    void operator()(const LimitCounts::OfUser& value) {
        (*this)(value.connections), (*this)(value.channels);
    }
    template <class Value>
    void operator()(const std::map<Bytes, Value, std::less<>>& values) {
        (*this)(static_cast<std::uint32_t>(values.size()));
        for (const auto& [name, value] : values) (*this)(name), (*this)(value);
    }
    template <class M>
    void operator()(const std::unique_ptr<M>& method) {
        ByteWriter out(flush());
        const std::size_t at = out.size();
        out.u32(0);
        amqp::encode_method(*method, out);
        out.patch_u32(at, static_cast<std::uint32_t>(out.size() - at - sizeof(std::uint32_t)));
    }
    void operator()(const MessagePtr& message) {
        const ByteView bytes = message->head_and_body();
        (*this)(static_cast<std::uint32_t>(kMessagePrefixBytes + bytes.size()));
        encode_message_prefix(*message, reserve(kMessagePrefixBytes));
        flush().append(bytes);
    }
};

class ItemReader : public FieldReader<ItemReader> {
public:
    ItemReader(ByteView bytes, MessagePool& pool) : FieldReader(bytes), pool_(pool) {}
    using FieldReader::operator();

    void operator()(Outcome& value) { enumeration(value, Outcome::discard); }
    void operator()(ReturnedBy& value) { enumeration(value, ReturnedBy::unused); }
    void operator()(KnownDelays& value) { enumeration(value, KnownDelays::some); }
    void operator()(DetachedAction& value) { enumeration(value, DetachedAction::reject); }
    void operator()(amqp::ReplyCode& value) { enumeration(value, amqp::ReplyCode{UINT16_MAX}); }
    void operator()(SessionId& value) { (*this)(value.slot), (*this)(value.epoch); }
    void operator()(SlotProgress& value) {
        (*this)(value.channel), (*this)(value.slot), (*this)(value.encoded);
    }
    void operator()(PeerShardState::End& value) { (*this)(value.queue), (*this)(value.next); }
    void operator()(ClaimedMessage& value) {
        (*this)(value.index), (*this)(value.seq), enumeration(value.state, ClaimState::discarded);
    }
    void operator()(storage::TargetRun& value) {
        (*this)(value.queue), (*this)(value.run.first), (*this)(value.run.count);
        require(value.run.end() > value.run.first);
    }
    void operator()(StreamPlace& value) {
        (*this)(value.next), (*this)(value.from_ms), (*this)(value.held);
    }
    void operator()(ClaimList& value) { (*this)(value.next), (*this)(value.messages); }
    void operator()(amqp::AmqpError& value) {
        (*this)(value.code), (*this)(value.text), (*this)(value.class_id), (*this)(value.method_id);
        (*this)(value.hard);
    }
    void operator()(LimitCounts::OfUser& value) {
        (*this)(value.connections), (*this)(value.channels);
    }
    template <class Value>
    void operator()(std::map<Bytes, Value, std::less<>>& values) {
        std::uint32_t left = 0;
        for ((*this)(left); left > 0 && ok(); --left) (*this)(values[Bytes(string())]);
    }
    void operator()(std::unique_ptr<amqp::Method>& method) {
        auto decoded = amqp::decode_method(string());
        require(decoded.has_value());
        method = std::make_unique<amqp::Method>(
            decoded.has_value() ? std::move(*decoded) : amqp::Method());
    }
    void operator()(std::unique_ptr<amqp::BasicConsume>& method) {
        std::unique_ptr<amqp::Method> any;
        (*this)(any);
        auto* const consume = std::get_if<amqp::BasicConsume>(any.get());
        require(consume != nullptr);
        method = std::make_unique<amqp::BasicConsume>(
            consume ? std::move(*consume) : amqp::BasicConsume());
    }
    void operator()(MessagePtr& message) {
        const ByteView stored = string();
        if (!ok()) return;
        Result<MessagePtr> decoded = decode_message(pool_, stored);
        require(decoded.has_value());
        if (ok()) message = std::move(*decoded);
    }

private:
    MessagePool& pool_;
};

template <class Item, class Archive>
void item_fields(Item& item, Archive& archive);

/// Continues item_fields().
template <class Item, class Archive>
void further_item_fields(Item& item, Archive& archive) {
    using T = std::remove_const_t<Item>;
    const auto all = [&](auto&... field) { (archive(field), ...); };
    if constexpr (std::is_same_v<T, PeerLeads>)
        all(item.shard, item.term, item.serves);
    else if constexpr (std::is_same_v<T, PeerAsksShard>)
        all(item.shard, item.index);
    else if constexpr (std::is_same_v<T, PeerShardState>)
        all(item.shard, item.index, item.ends, item.said);
    else if constexpr (std::is_same_v<T, PeerAsksMessages>)
        all(item.queue, item.from, item.to);
    else if constexpr (std::is_same_v<T, ShardPublish>)
        all(item.shard, item.mark, item.queues, item.awaited, item.message);
    else if constexpr (std::is_same_v<T, PeerNeeds>)
        all(item.index);
    else if constexpr (std::is_same_v<T, PeerMessages>)
        all(item.queue, item.covered, item.messages);
    else if constexpr (std::is_same_v<T, PeerAsksMarker>)
        all(item.queue, item.token);
    else if constexpr (std::is_same_v<T, PeerMarker>)
        all(item.queue, item.token, item.delayed);
    else if constexpr (std::is_same_v<T, PeerAttached>)
        all(item.shard, item.term);
    else if constexpr (std::is_same_v<T, PeerFollows>)
        all(item.shard);
    else if constexpr (std::is_same_v<T, NotLeader> || std::is_same_v<T, StopDeliveries>)
        all(item.session, item.channel);
    else if constexpr (std::is_same_v<T, PeerAckBarrier>)
        all(item.shard, item.number, item.acked);
    else if constexpr (std::is_same_v<T, PeerAckBarrierDone>)
        all(item.number, item.refused);
    else if constexpr (std::is_same_v<T, PeerDetached>)
        all(item.shard, item.action, item.messages);
    else if constexpr (std::is_same_v<T, PeerRelay>)
        all(item.bytes);
    else if constexpr (std::is_same_v<T, LimitCounts>)
        all(item.vhosts, item.users);
    else if constexpr (std::is_same_v<T, JoinGroup> || std::is_same_v<T, LeaveGroup>)
        all(item.session, item.channel, item.queue);
    else if constexpr (std::is_same_v<T, StreamStart>)
        all(item.session, item.channel, item.slot, item.place);
    else if constexpr (std::is_same_v<T, StreamAttach>) {
        item_fields(item.attach, archive);
        all(item.attach.claims->stream);
    } else if constexpr (std::is_same_v<T, ShardGot>) {
        all(item.seq);
        item_fields(item.got, archive);
    } else {
        static_assert(std::is_same_v<T, ShardDeliver>);
        all(item.seq);
        item_fields(item.deliver, archive);
    }
}

template <class Item, class Archive>
void item_fields(Item& item, Archive& archive) {
    using T = std::remove_const_t<Item>;
    const auto all = [&](auto&... field) { (archive(field), ...); };
    const auto head_of = [&](auto& to) {
        all(to.session, to.channel, to.redelivered, to.no_ack, to.slot, to.index);
    };
    if constexpr (std::is_same_v<T, PeerHello>)
        all(item.node, item.starts);
    else if constexpr (std::is_same_v<T, OpenShadow>)
        all(item.session, item.user, item.peer, item.local, item.vhost, item.connection_name,
            item.has_no_consumer_timeout);
    else if constexpr (std::is_same_v<T, OpenChannel> || std::is_same_v<T, ChannelClosed>)
        all(item.session, item.channel);
    else if constexpr (std::is_same_v<T, CloseChannel>)
        all(item.session, item.channel, item.progress, item.is_forced);
    else if constexpr (std::is_same_v<T, CloseSession>)
        all(item.session, item.progress);
    else if constexpr (std::is_same_v<T, Perform> || std::is_same_v<T, Reply>)
        all(item.session, item.channel, item.method);
    else if constexpr (std::is_same_v<T, Attach>)
        all(item.session, item.channel, item.slot, item.method, item.claims);
    else if constexpr (std::is_same_v<T, Consume>)
        all(item.session, item.channel, item.slot, item.method);
    else if constexpr (std::is_same_v<T, Cancel>) {
        all(item.session, item.channel, item.slot, item.encoded, item.consumer_tag);
        all(item.no_wait, item.keep);
    } else if constexpr (std::is_same_v<T, Recover>)
        all(item.session, item.channel, item.no_wait, item.progress);
    else if constexpr (std::is_same_v<T, Settle>) {
        all(item.session, item.channel, item.slot, item.outcome, item.by, item.first, item.count);
        if (item.outcome == Outcome::requeue) all(item.delay_ms);
    } else if constexpr (std::is_same_v<T, DeliveriesTaken>)
        all(item.session, item.bytes);
    else if constexpr (std::is_same_v<T, PeerPublish>)
        all(item.queues, item.awaited, item.message);
    else if constexpr (std::is_same_v<T, PeerImport>)
        all(item.channel);
    else if constexpr (std::is_same_v<T, PeerPublished>)
        all(item.up_to);
    else if constexpr (std::is_same_v<T, PeerRefused> || std::is_same_v<T, PeerPassedOver>)
        all(item.number);
    else if constexpr (std::is_same_v<T, Deliver>) {
        head_of(item);
        all(item.message);
    } else if constexpr (std::is_same_v<T, GotMessage>) {
        all(item.session, item.channel, item.redelivered, item.no_ack, item.message_count);
        all(item.index, item.message);
    } else if constexpr (std::is_same_v<T, ChannelFailed>)
        all(item.session, item.channel, item.error);
    else if constexpr (std::is_same_v<T, SessionFailed>)
        all(item.session, item.error);
    else if constexpr (std::is_same_v<T, SessionClosed>)
        all(item.session);
    else if constexpr (std::is_same_v<T, ConsumerCancelled>)
        all(item.session, item.channel, item.slot);
    else if constexpr (std::is_same_v<T, PeerAlarm>)
        all(item.memory, item.disk, item.space.unreserved_bytes, item.space.delivered_bytes,
            item.space.covered_bytes, item.spares_workers);
    else if constexpr (std::is_same_v<T, PeerDirectReply>)
        all(item.vhost, item.name, item.message);
    else
        further_item_fields(item, archive);
}

template <class Item>
void read_as(ItemReader& archive, PeerItem& into) {
    // Their lists of queues keep their memory.
    constexpr bool kIsPublish =
        std::is_same_v<Item, PeerPublish> || std::is_same_v<Item, ShardPublish>;
    Item* const last = kIsPublish ? std::get_if<Item>(&into) : nullptr;
    item_fields(last ? *last : into.emplace<Item>(), archive);
}

/// By their place in the variant.
template <class... Items>
constexpr auto readers_of(const std::variant<Items...>*) {
    return std::array{&read_as<Items>...};
}
constexpr auto kItemReaders = readers_of(static_cast<const PeerItem*>(nullptr));

}  // namespace

void begin_peer_batch(Bytes& out, std::uint64_t number) {
    ByteWriter writer(out);
    writer.u8(kVersion);
    writer.u64(number);
}

template <class Item>
void append_peer_item(Bytes& out, const Item& item) {
    ItemWriter archive(out);
    archive(static_cast<std::uint8_t>(index_of_item<Item>() + 1));
    item_fields(item, archive);
    archive.flush();
}

Result<std::uint64_t> PeerBatchReader::number() {
    if (rest_.size() < kHeaderBytes) return Error{ErrorKind::corrupt, "a batch was cut off"};
    ByteReader in(rest_);
    const std::uint8_t version = in.u8();
    const std::uint64_t number = in.u64();
    rest_ = in.rest();
    if (version != kVersion)
        return Error{ErrorKind::unsupported, fmt::format("a batch is of version {}", version)};
    return number;
}

Result<bool> PeerBatchReader::next(PeerItem& item) {
    if (rest_.empty()) return false;
    const auto type = static_cast<std::uint8_t>(rest_.front());
    const bool is_known = type >= 1 && type <= kItemReaders.size();
    ItemReader archive(rest_.substr(1), pool_);
    if (is_known) kItemReaders[type - 1](archive, item);
    prefetch_ahead(archive.rest(), rest_.size() - archive.rest().size());
    rest_ = archive.rest();
    if (!is_known || !archive.ok())
        return Error{ErrorKind::corrupt, fmt::format("an item of type {} is malformed", type)};
    return true;
}

template void append_peer_item(Bytes&, const PeerHello&);
template void append_peer_item(Bytes&, const OpenShadow&);
template void append_peer_item(Bytes&, const OpenChannel&);
template void append_peer_item(Bytes&, const CloseChannel&);
template void append_peer_item(Bytes&, const CloseSession&);
template void append_peer_item(Bytes&, const Perform&);
template void append_peer_item(Bytes&, const Consume&);
template void append_peer_item(Bytes&, const Cancel&);
template void append_peer_item(Bytes&, const Recover&);
template void append_peer_item(Bytes&, const Settle&);
template void append_peer_item(Bytes&, const DeliveriesTaken&);
template void append_peer_item(Bytes&, const PeerPublish&);
template void append_peer_item(Bytes&, const PeerPublished&);
template void append_peer_item(Bytes&, const PeerRefused&);
template void append_peer_item(Bytes&, const Deliver&);
template void append_peer_item(Bytes&, const GotMessage&);
template void append_peer_item(Bytes&, const Reply&);
template void append_peer_item(Bytes&, const ChannelFailed&);
template void append_peer_item(Bytes&, const SessionFailed&);
template void append_peer_item(Bytes&, const ChannelClosed&);
template void append_peer_item(Bytes&, const SessionClosed&);
template void append_peer_item(Bytes&, const ConsumerCancelled&);
template void append_peer_item(Bytes&, const PeerAlarm&);
template void append_peer_item(Bytes&, const PeerDirectReply&);
template void append_peer_item(Bytes&, const PeerLeads&);
template void append_peer_item(Bytes&, const PeerAsksShard&);
template void append_peer_item(Bytes&, const PeerShardState&);
template void append_peer_item(Bytes&, const PeerAsksMessages&);
template void append_peer_item(Bytes&, const PeerMessages&);
template void append_peer_item(Bytes&, const ShardPublish&);
template void append_peer_item(Bytes&, const PeerNeeds&);
template void append_peer_item(Bytes&, const ShardDeliver&);
template void append_peer_item(Bytes&, const Attach&);
template void append_peer_item(Bytes&, const PeerAttached&);
template void append_peer_item(Bytes&, const ShardGot&);
template void append_peer_item(Bytes&, const PeerFollows&);
template void append_peer_item(Bytes&, const NotLeader&);
template void append_peer_item(Bytes&, const PeerAckBarrier&);
template void append_peer_item(Bytes&, const PeerAckBarrierDone&);
template void append_peer_item(Bytes&, const PeerDetached&);
template void append_peer_item(Bytes&, const PeerRelay&);
template void append_peer_item(Bytes&, const StreamStart&);
template void append_peer_item(Bytes&, const StreamAttach&);
template void append_peer_item(Bytes&, const PeerImport&);
template void append_peer_item(Bytes&, const LimitCounts&);
template void append_peer_item(Bytes&, const PeerPassedOver&);
template void append_peer_item(Bytes&, const PeerAsksMarker&);
template void append_peer_item(Bytes&, const PeerMarker&);
template void append_peer_item(Bytes&, const JoinGroup&);
template void append_peer_item(Bytes&, const LeaveGroup&);
template void append_peer_item(Bytes&, const StopDeliveries&);

}  // namespace lvt::broker
