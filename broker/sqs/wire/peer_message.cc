#include "broker/sqs/wire/peer_message.h"

#include "protocol/base/field_codec.h"

#include <algorithm>
#include <type_traits>

namespace lvt::sqs {

namespace {

template <class T, class... Of>
constexpr bool kIsAnyOf = (std::is_same_v<std::remove_const_t<T>, Of> || ...);

/// Passes the fields of a struct to the archive, in their order on the wire.
template <class T, class Archive>
void visit_fields(T& one, Archive& archive) {
    [[maybe_unused]] const auto all = [&archive](auto&... fields) { (archive(fields), ...); };
    if constexpr (kIsAnyOf<T, ForwardedRequest>)
        all(one.vhost, one.user, one.base_url, one.region, one.action);
    else if constexpr (kIsAnyOf<T, ForwardedAnswer>)
        all(one.status, one.code, one.text);
    else if constexpr (kIsAnyOf<T, SendMessages, DeleteMessages, ChangeVisibility>)
        all(one.queue, one.entries, one.failed, one.is_batch);
    else if constexpr (kIsAnyOf<T, SendEntry>) {
        all(one.id, one.body, one.attributes, one.delay_s, one.group_id, one.deduplication_id);
        all(one.trace_header, one.body_md5, one.attributes_md5, one.system_attributes_md5);
    } else if constexpr (kIsAnyOf<T, MessageAttribute>)
        all(one.name, one.type, one.value);
    else if constexpr (kIsAnyOf<T, FailedEntry>)
        all(one.id, one.error.code, one.error.message);
    else if constexpr (kIsAnyOf<T, SettleEntry>)
        all(one.id, one.receipt_handle, one.visibility_s);
    else if constexpr (kIsAnyOf<T, ReceiveMessage>) {
        all(one.queue, one.messages_max, one.visibility_s, one.wait_s);
        all(one.system_attribute_names, one.attribute_names, one.attempt_id);
    } else if constexpr (kIsAnyOf<T, PurgeQueue>)
        all(one.queue);
    else if constexpr (kIsAnyOf<T, GetQueueAttributes>)
        all(one.queue, one.names);
    else if constexpr (kIsAnyOf<T, StartMessageMoveTask>)
        all(one.source_arn, one.destination_arn, one.messages_per_second);
    else if constexpr (kIsAnyOf<T, ListMessageMoveTasks>)
        all(one.source_arn, one.results_max);
    else if constexpr (kIsAnyOf<T, CancelMessageMoveTask>)
        all(one.source_arn, one.task_id);
    else
        static_assert(kIsAnyOf<T, ForwardedHangUp>);
}

template <class T>
concept IsPeerStruct = kIsAnyOf<
    T, ForwardedRequest, ForwardedAnswer, ForwardedHangUp, SendEntry, MessageAttribute, FailedEntry,
    SettleEntry, SendMessages, ReceiveMessage, DeleteMessages, ChangeVisibility, PurgeQueue,
    GetQueueAttributes, StartMessageMoveTask, ListMessageMoveTasks, CancelMessageMoveTask>;

class PeerMessageWriter : public FieldWriter<PeerMessageWriter> {
public:
    using FieldWriter::FieldWriter;

    void operator()(const std::optional<std::int64_t>& value) {
        (*this)(value.has_value());
        if (value) (*this)(*value);
    }
    template <class... T>
    void operator()(const std::variant<T...>& value) {
        (*this)(static_cast<std::uint8_t>(value.index()));
        std::visit(*this, value);
    }
    template <class T>
    void operator()(const T& value) {
        if constexpr (IsPeerStruct<T>)
            visit_fields(value, *this);
        else
            FieldWriter::operator()(value);
    }
};

class PeerMessageReader : public FieldReader<PeerMessageReader> {
public:
    using FieldReader::FieldReader;

    void operator()(ErrorCode& code) { enumeration(code, kLastErrorCode); }
    void operator()(ForwardedStatus& status) { enumeration(status, ForwardedStatus::unserved); }
    void operator()(std::optional<std::int64_t>& value) {
        bool is_present = false;
        (*this)(is_present);
        if (is_present) (*this)(value.emplace());
    }
    template <class... T>
    void operator()(std::variant<T...>& value) {
        std::uint8_t wanted = 0;
        (*this)(wanted);
        require(wanted < sizeof...(T));
        std::size_t index = 0;
        ((index++ == wanted ? (*this)(value.template emplace<T>()) : void()), ...);
    }
    template <class T>
    void operator()(T& value) {
        if constexpr (IsPeerStruct<T>)
            visit_fields(value, *this);
        else
            FieldReader::operator()(value);
    }
};

bool is_within(const std::optional<std::int64_t>& value, std::int64_t most) {
    return !value || (*value >= 0 && *value <= most);
}

/// Checks what the endpoint relies on. The forwarding node has checked much more.
template <class One>
bool is_within_limits(const One& action) {
    if constexpr (kIsAnyOf<One, SendMessages, DeleteMessages, ChangeVisibility>) {
        const std::size_t count = action.entries.size();
        if (action.is_batch ? count > kBatchMax : count != 1) return false;
        return std::ranges::all_of(action.entries, [](const auto& entry) {
            if constexpr (kIsAnyOf<One, SendMessages>)
                return is_within(entry.delay_s, kDelayMaxS);
            else
                return is_within(entry.visibility_s, kVisibilityMaxS);
        });
    } else if constexpr (kIsAnyOf<One, ReceiveMessage>) {
        return action.messages_max >= 1 && action.messages_max <= kBatchMax &&
               is_within(action.visibility_s, kVisibilityMaxS) &&
               is_within(action.wait_s, kWaitMaxS);
    } else {
        return true;
    }
}

template <class Body>
Bytes encode_body(std::uint64_t number, std::uint8_t kind, const Body& body) {
    Bytes out;
    PeerMessageWriter write(out);
    write(kPeerMessageVersion);
    write(number);
    write(kind);
    write(body);
    write.flush();
    return out;
}

}  // namespace

Bytes queue_of(const LeaderAction& action) {
    return std::visit(
        [](const auto& one) {
            if constexpr (requires { one.queue; })
                return one.queue;
            else
                return queue_of_arn(one.source_arn).value_or(Bytes());
        },
        action);
}

Bytes encode_peer_message(std::uint64_t number, const ForwardedRequest& request) {
    return encode_body(number, 0, request);
}

Bytes encode_peer_message(std::uint64_t number, const ForwardedAnswer& answer) {
    return encode_body(number, 1, answer);
}

Bytes encode_peer_message(std::uint64_t number, const ForwardedHangUp& hang_up) {
    return encode_body(number, 2, hang_up);
}

std::optional<PeerMessage> decode_peer_message(ByteView bytes) {
    if (!bytes.starts_with(static_cast<char>(kPeerMessageVersion))) return std::nullopt;
    PeerMessage out;
    PeerMessageReader read(bytes.substr(1));
    read(out.number);
    read(out.body);
    if (!read.ok() || !read.rest().empty()) return std::nullopt;
    const auto* const request = std::get_if<ForwardedRequest>(&out.body);
    const auto check = [](const auto& action) { return is_within_limits(action); };
    if (request && !std::visit(check, request->action)) return std::nullopt;
    return out;
}

}  // namespace lvt::sqs
