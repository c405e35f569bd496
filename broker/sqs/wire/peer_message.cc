#include "broker/sqs/wire/peer_message.h"

#include "protocol/base/byte_reader.h"
#include "protocol/base/byte_writer.h"

#include <algorithm>
#include <type_traits>

namespace lvt::sqs {

namespace {

constexpr std::uint8_t kPeerMessageVersion = 1;

template <class T, class... Of>
constexpr bool kIsAnyOf = (std::is_same_v<std::remove_const_t<T>, Of> || ...);

/// Passes the fields of a struct to `all`, in their order on the wire.
template <class T, class All>
void visit_fields(T& one, All& all) {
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

class PeerMessageWriter {
public:
    explicit PeerMessageWriter(Bytes& out) : out_(out) {}

    template <class... Fields>
    void operator()(const Fields&... fields) {
        (write(fields), ...);
    }

private:
    void write(const Bytes& text) { out_.long_string(text); }
    template <class T>
    void write(const std::optional<T>& value) {
        write(value.has_value());
        if (value) write(*value);
    }
    template <class T>
    void write(const std::vector<T>& list) {
        out_.u32(static_cast<std::uint32_t>(list.size()));
        for (const T& one : list) write(one);
    }
    template <class... T>
    void write(const std::variant<T...>& value) {
        out_.u8(static_cast<std::uint8_t>(value.index()));
        std::visit([this](const auto& one) { this->write(one); }, value);
    }
    template <class T>
    void write(const T& value) {
        if constexpr (std::is_class_v<T>)
            visit_fields(value, *this);
        else if constexpr (sizeof(T) == 1)
            out_.u8(static_cast<std::uint8_t>(value));
        else
            out_.u64(static_cast<std::uint64_t>(value));
    }

    ByteWriter out_;
};

class PeerMessageReader {
public:
    explicit PeerMessageReader(ByteView bytes) : in_(bytes) {}

    template <class... Fields>
    void operator()(Fields&... fields) {
        (read(fields), ...);
    }
    bool is_valid() const { return valid_ && in_.ok() && in_.done(); }

private:
    void read(Bytes& text) { text = in_.long_string(); }
    void read(bool& flag) { flag = read_at_most(1) == 1; }
    void read(ErrorCode& code) {
        code = static_cast<ErrorCode>(read_at_most(static_cast<std::size_t>(kLastErrorCode)));
    }
    void read(ForwardedStatus& status) {
        const auto last = static_cast<std::size_t>(ForwardedStatus::unserved);
        status = static_cast<ForwardedStatus>(read_at_most(last));
    }
    template <class T>
    void read(std::optional<T>& value) {
        if (read_at_most(1) == 1) read(value.emplace());
    }
    template <class T>
    void read(std::vector<T>& list) {
        for (std::uint32_t left = in_.u32(); left > 0 && in_.ok(); --left)
            read(list.emplace_back());
    }
    template <class... T>
    void read(std::variant<T...>& value) {
        const std::size_t wanted = read_at_most(sizeof...(T) - 1);
        std::size_t index = 0;
        ((index++ == wanted ? read(value.template emplace<T>()) : void()), ...);
    }
    template <class T>
    void read(T& value) {
        if constexpr (std::is_class_v<T>)
            visit_fields(value, *this);
        else
            value = static_cast<T>(in_.u64());
    }
    std::size_t read_at_most(std::size_t most) {
        const std::size_t value = in_.u8();
        valid_ = valid_ && value <= most;
        return std::min(value, most);
    }

    ByteReader in_;
    bool valid_ = true;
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
    write(kPeerMessageVersion, number, kind, body);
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
    read(out.number, out.body);
    if (!read.is_valid()) return std::nullopt;
    const auto* const request = std::get_if<ForwardedRequest>(&out.body);
    const auto check = [](const auto& action) { return is_within_limits(action); };
    if (request && !std::visit(check, request->action)) return std::nullopt;
    return out;
}

}  // namespace lvt::sqs
