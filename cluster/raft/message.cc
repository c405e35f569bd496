#include "cluster/raft/message.h"

#include "protocol/base/byte_reader.h"
#include "protocol/base/byte_writer.h"

// docs/internals/node-protocol.md draws these bytes; the numbers are frozen on the wire.

namespace lvt::cluster {
namespace {

constexpr std::uint8_t kMessageVersion = 1;
/// Between the version and the group.
constexpr std::size_t kTypeAndWordsBytes = 6;

enum class Type : std::uint8_t {
    append_entries = 1,
    append_entries_result = 2,
    request_vote = 3,
    request_vote_result = 4,
    install_snapshot = 5,
    timeout_now = 6,
};

/// Room for a message with a small entry.
constexpr std::size_t kUsualBytes = 256;
constexpr std::size_t kMessageEntryBytesMin = 8 + 1 + 4;

/// Terms and indexes stay below it, so that no sum of them overflows.
constexpr std::uint64_t kNumberMax = std::uint64_t{1} << 62;

Error corrupt_message() { return Error{ErrorKind::corrupt, "a Raft message is malformed"}; }

/// Failed where it is too large.
template <class Number>
Number number(ByteReader& in) {
    const std::uint64_t value = in.u64();
    if (value >= kNumberMax) (void)in.view(in.rest().size() + 1);
    return Number{value};
}

struct Writer {
    storage::Spread& octets;
    /// Appends to them.
    ByteWriter& out;
    std::span<const Entry* const> more;

    void operator()(const AppendEntries& body) const {
        out.u64(body.previous.value());
        out.u64(body.previous_term.value());
        out.u32(body.chain);
        out.u64(body.commit.value());
        out.u32(static_cast<std::uint32_t>(body.entries.size() + more.size()));
        for (const Entry& entry : body.entries) append_entry(octets, entry);
        for (const Entry* const entry : more) append_entry(octets, *entry);
    }
    void operator()(const AppendEntriesResult& body) const {
        out.u64(body.rejected.value());
        out.u64(body.last.value());
    }
    void operator()(const RequestVote& body) const {
        out.u64(body.candidate.value());
        out.u64(body.last.value());
        out.u64(body.last_term.value());
        out.u8(static_cast<std::uint8_t>(body.disrupt_leader ? 1 : 0));
        out.u8(static_cast<std::uint8_t>(body.pre_vote ? 1 : 0));
    }
    void operator()(const RequestVoteResult& body) const {
        out.u8(static_cast<std::uint8_t>(body.granted ? 1 : 0));
        out.u8(static_cast<std::uint8_t>(body.pre_vote ? 1 : 0));
    }
    void operator()(const InstallSnapshot& body) const {
        const Snapshot& snapshot = body.snapshot;
        out.u64(snapshot.index.value());
        out.u64(snapshot.term.value());
        out.u32(snapshot.chain);
        out.u64(snapshot.configuration_index.value());
        out.long_string(snapshot.configuration.encode());
        out.long_string(snapshot.state);
    }
    void operator()(const TimeoutNow& body) const {
        out.u64(body.last.value());
        out.u64(body.last_term.value());
    }
};

/// 0 or 1; anything else is a failure.
bool read_bool(ByteReader& in, bool& good) {
    const std::uint8_t octet = in.u8();
    if (octet > 1) good = false;
    return octet == 1;
}

bool read(ByteReader& in, const SharedBytes& all, Term term, AppendEntries& body) {
    body.previous = number<LogIndex>(in);
    body.previous_term = number<Term>(in);
    body.chain = in.u32();
    body.commit = number<LogIndex>(in);
    const std::size_t count = in.u32();
    if (!in.ok() || count > in.rest().size() / kMessageEntryBytesMin) return false;
    if ((body.previous == LogIndex{}) != (body.previous_term == Term{})) return false;
    Term before = body.previous_term;
    body.entries.reserve(count);
    for (std::size_t i = 0; i < count; ++i) {
        Entry entry;
        entry.term = number<Term>(in);
        const std::uint8_t type = in.u8();
        entry.type = static_cast<EntryType>(type);
        entry.data = all.part(in.long_string());
        if (!in.ok() || type < 1 || type > 3 || entry.data.size() > kEntryBytesMax) return false;
        if (entry.term == Term{} || entry.term < before) return false;
        if (entry.type == EntryType::change && Configuration::decode(entry.data).has_error())
            return false;
        before = entry.term;
        body.entries.push_back(std::move(entry));
    }
    return before <= term;
}

bool read(ByteReader& in, Term, AppendEntriesResult& body) {
    body.rejected = number<LogIndex>(in);
    body.last = number<LogIndex>(in);
    return true;
}

bool read(ByteReader& in, Term, RequestVote& body) {
    bool good = true;
    body.candidate = NodeId{in.u64()};
    body.last = number<LogIndex>(in);
    body.last_term = number<Term>(in);
    body.disrupt_leader = read_bool(in, good);
    body.pre_vote = read_bool(in, good);
    return good && body.candidate != NodeId{};
}

bool read(ByteReader& in, Term, RequestVoteResult& body) {
    bool good = true;
    body.granted = read_bool(in, good);
    body.pre_vote = read_bool(in, good);
    return good;
}

bool read(ByteReader& in, Term term, InstallSnapshot& body) {
    Snapshot& snapshot = body.snapshot;
    snapshot.index = number<LogIndex>(in);
    snapshot.term = number<Term>(in);
    snapshot.chain = in.u32();
    snapshot.configuration_index = number<LogIndex>(in);
    const Result<Configuration> configuration = Configuration::decode(in.long_string());
    snapshot.state = Bytes(in.long_string());
    if (!in.ok() || configuration.has_error()) return false;
    snapshot.configuration = *configuration;
    return snapshot.index != LogIndex{} && snapshot.term != Term{} && snapshot.term <= term &&
           snapshot.configuration_index != LogIndex{} &&
           snapshot.configuration_index <= snapshot.index;
}

bool read(ByteReader& in, Term, TimeoutNow& body) {
    body.last = number<LogIndex>(in);
    body.last_term = number<Term>(in);
    return true;
}

template <class Body>
bool read_body(ByteReader& in, Message& message) {
    return read(in, message.term, message.body.emplace<Body>());
}

bool read_body(Type type, ByteReader& in, const SharedBytes& all, Message& message) {
    switch (type) {
        case Type::append_entries:
            return read(in, all, message.term, message.body.emplace<AppendEntries>());
        case Type::append_entries_result:
            return read_body<AppendEntriesResult>(in, message);
        case Type::request_vote:
            return read_body<RequestVote>(in, message);
        case Type::request_vote_result:
            return read_body<RequestVoteResult>(in, message);
        case Type::install_snapshot:
            return read_body<InstallSnapshot>(in, message);
        case Type::timeout_now:
            return read_body<TimeoutNow>(in, message);
    }
    return false;
}

}  // namespace

Bytes encode_message(const Message& message) { return encode_message(message, {}).join(); }

storage::Spread encode_message(const Message& message, std::span<const Entry* const> more) {
    storage::Spread bytes;
    bytes.own().reserve(kUsualBytes);
    ByteWriter out(bytes.own());
    out.u8(kMessageVersion);
    out.u8(static_cast<std::uint8_t>(message.body.index() + 1));
    out.u8(message.words.version);
    out.u16(message.words.features);
    out.u16(message.words.capacity);
    out.u64(message.group.value());
    out.u64(message.from.value());
    out.u64(message.to.value());
    out.u64(message.term.value());
    std::visit(Writer{bytes, out, more}, message.body);
    return bytes;
}

bool is_of_shard(ByteView encoded) {
    ByteReader in(encoded);
    const std::uint8_t version = in.u8();
    (void)in.view(kTypeAndWordsBytes);
    const GroupId group{in.u64()};
    return in.ok() && version == kMessageVersion && group != kMetadataGroup;
}

bool tells_what_is_stored(const storage::Spread& encoded) {
    const Bytes& head = encoded.own();
    return head.size() > 1 && static_cast<Type>(head[1]) == Type::append_entries_result;
}

Result<Message> decode_message(const SharedBytes& bytes) {
    ByteReader in(bytes);
    const std::uint8_t version = in.u8();
    if (!in.ok()) return corrupt_message();
    if (version != kMessageVersion) {
        return Error{
            ErrorKind::unsupported,
            "a message of a group has format version " + std::to_string(version) +
                "; this build knows 1"};
    }
    Message message;
    const Type type = static_cast<Type>(in.u8());
    message.words.version = in.u8();
    message.words.features = in.u16();
    message.words.capacity = in.u16();
    message.group = GroupId{in.u64()};
    message.from = NodeId{in.u64()};
    message.to = NodeId{in.u64()};
    message.term = number<Term>(in);
    const bool named = message.from != NodeId{} && message.to != NodeId{};
    if (!in.ok() || !named || message.from == message.to || message.term == Term{})
        return corrupt_message();
    if (!read_body(type, in, bytes, message) || !in.ok() || !in.done()) return corrupt_message();
    return message;
}

}  // namespace lvt::cluster
