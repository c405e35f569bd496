#include "broker/core/api/metadata_command.h"

#include "protocol/base/byte_writer.h"
#include "protocol/base/field_codec.h"

#include <fmt/format.h>

#include <type_traits>

namespace lvt::broker {

namespace {

/// A command is written in the first version that knows all that it says.
constexpr std::uint8_t kFormatVersionMax = 7;

/// Each level after v0_3 has a version of its own. An earlier release then reports that the data is
/// too new, whereas it would take an unknown level for damage and set the data aside.
constexpr std::uint8_t version_of(FeatureLevel level) {
    return level <= FeatureLevel::v0_3 ? 1 : static_cast<std::uint8_t>(level) + 2;
}
static_assert(version_of(kFeatureLevel) <= kFormatVersionMax);

std::uint8_t version_of(const MetadataCommand& command) {
    if (const auto* const raise = std::get_if<RaiseFeatureLevel>(&command))
        return version_of(raise->level);
    if (const auto* const put = std::get_if<PutPolicy>(&command); put && !put->needs_all_keys)
        return 6;
    if (const auto* const put = std::get_if<PutQueue>(&command); put && put->is_stream) return 3;
    if (const auto* const put = std::get_if<PutQueue>(&command); put && put->home.value() != 0)
        return 2;
    if (const auto* const put = std::get_if<PutDelayQueue>(&command); put && put->home.value() != 0)
        return 2;
    const auto* const gone = std::get_if<DeleteQueue>(&command);
    return gone && gone->uid.value() != 0 ? 2 : 1;
}

class CommandWriter : public FieldWriter<CommandWriter> {
public:
    CommandWriter(Bytes& out, std::uint8_t version) : FieldWriter(out), version(version) {}
    using FieldWriter::operator();

    void operator()(const amqp::Table& value) { string(value.bytes()); }
    void operator()(const ClusterNode& node) { (*this)(node.id), (*this)(node.starts); }
    void operator()(const FoundShards::Shard& shard) { (*this)(shard.id), (*this)(shard.members); }

    const std::uint8_t version;
};

class CommandReader : public FieldReader<CommandReader> {
public:
    CommandReader(ByteView bytes, std::uint8_t version) : FieldReader(bytes), version(version) {}
    using FieldReader::operator();

    void operator()(ShardPart& value) { enumeration(value, ShardPart::left); }
    void operator()(FeatureLevel& value) { enumeration(value, kFeatureLevel); }
    void operator()(amqp::Table& value) {
        auto table = amqp::Table::decode(string());
        require(table.has_value());
        if (table.has_value()) value = std::move(*table);
    }
    void operator()(ClusterNode& node) { (*this)(node.id), (*this)(node.starts); }
    void operator()(FoundShards::Shard& shard) { (*this)(shard.id), (*this)(shard.members); }

    const std::uint8_t version;
};

template <class Command, class Archive>
void fields(Command& c, Archive& archive) {
    using T = std::remove_const_t<Command>;
    if constexpr (
        std::is_same_v<T, PutVhost> || std::is_same_v<T, DeleteVhost> ||
        std::is_same_v<T, DeleteUser> || std::is_same_v<T, DeleteGlobalParameter>) {
        archive(c.name);
    } else if constexpr (std::is_same_v<T, PutUser>) {
        archive(c.name), archive(c.password_hash), archive(c.tags);
    } else if constexpr (std::is_same_v<T, PutPermissions>) {
        archive(c.user), archive(c.vhost), archive(c.configure), archive(c.write), archive(c.read);
    } else if constexpr (std::is_same_v<T, DeletePermissions>) {
        archive(c.user), archive(c.vhost);
    } else if constexpr (std::is_same_v<T, PutExchange>) {
        archive(c.vhost), archive(c.name), archive(c.type), archive(c.durable);
        archive(c.auto_delete), archive(c.internal), archive(c.arguments);
    } else if constexpr (std::is_same_v<T, PutQueue>) {
        archive(c.vhost), archive(c.name), archive(c.uid), archive(c.durable);
        archive(c.auto_delete), archive(c.exclusive), archive(c.arguments);
        if (archive.version >= 2) archive(c.home);
        if (archive.version >= 3) archive(c.is_stream);
    } else if constexpr (std::is_same_v<T, DeleteQueue>) {
        archive(c.vhost), archive(c.name);
        if (archive.version >= 2) archive(c.uid);
    } else if constexpr (std::is_same_v<T, NoteApplied>) {
        archive(c.index), archive(c.origin), archive(c.starts), archive(c.number);
        archive(c.uid_max);
    } else if constexpr (std::is_same_v<T, RaiseFeatureLevel>) {
        archive(c.level);
    } else if constexpr (std::is_same_v<T, ForgetNode>) {
        archive(c.node);
    } else if constexpr (std::is_same_v<T, BeginRun>) {
        archive(c.alive);
    } else if constexpr (std::is_same_v<T, FoundShards>) {
        archive(c.shards);
    } else if constexpr (std::is_same_v<T, ChangeShard>) {
        archive(c.shard), archive(c.node), archive(c.part);
    } else if constexpr (std::is_same_v<T, PutBinding> || std::is_same_v<T, DeleteBinding>) {
        archive(c.vhost), archive(c.source), archive(c.to_queue), archive(c.destination);
        archive(c.routing_key), archive(c.arguments);
    } else if constexpr (std::is_same_v<T, PutPolicy>) {
        archive(c.vhost), archive(c.name), archive(c.of_operator), archive(c.pattern);
        archive(c.apply_to), archive(c.priority), archive(c.definition);
    } else if constexpr (std::is_same_v<T, DeletePolicy>) {
        archive(c.vhost), archive(c.name), archive(c.of_operator);
    } else if constexpr (std::is_same_v<T, PutTopicPermissions>) {
        archive(c.user), archive(c.vhost), archive(c.exchange), archive(c.write), archive(c.read);
    } else if constexpr (std::is_same_v<T, DeleteTopicPermissions>) {
        archive(c.user), archive(c.vhost), archive(c.exchange);
    } else if constexpr (std::is_same_v<T, PutLimits>) {
        archive(c.of_user), archive(c.name), archive(c.limits);
    } else if constexpr (std::is_same_v<T, DescribeVhost>) {
        archive(c.name), archive(c.description), archive(c.tags), archive(c.default_queue_type);
    } else if constexpr (std::is_same_v<T, PutGlobalParameter>) {
        archive(c.name), archive(c.value);
    } else if constexpr (std::is_same_v<T, PutDelayQueue>) {
        archive(c.vhost), archive(c.exchange), archive(c.uid);
        if (archive.version >= 2) archive(c.home);
    } else {
        static_assert(std::is_same_v<T, DeleteExchange> || std::is_same_v<T, BeginSeed>);
        if constexpr (std::is_same_v<T, DeleteExchange>) archive(c.vhost), archive(c.name);
    }
}

template <std::size_t index = 0>
Result<MetadataCommand> decode_as(std::size_t type, std::uint8_t version, ByteReader& in) {
    if constexpr (index == std::variant_size_v<MetadataVariant>) {
        return Error{ErrorKind::unsupported, fmt::format("metadata command type {}", type + 1)};
    } else {
        if (type != index) return decode_as<index + 1>(type, version, in);
        std::variant_alternative_t<index, MetadataVariant> command;
        CommandReader archive(in.rest(), version);
        fields(command, archive);
        if constexpr (requires { command.needs_all_keys; }) command.needs_all_keys = version < 6;
        if (!archive.ok() || !archive.rest().empty()) {
            return Error{ErrorKind::corrupt, fmt::format("metadata command of type {}", type + 1)};
        }
        return MetadataCommand(std::move(command));
    }
}

}  // namespace

MetadataCommand::MetadataCommand() noexcept = default;
MetadataCommand::MetadataCommand(const MetadataCommand& other) = default;
MetadataCommand::MetadataCommand(MetadataCommand&& other) noexcept = default;
MetadataCommand& MetadataCommand::operator=(const MetadataCommand& other) = default;
MetadataCommand& MetadataCommand::operator=(MetadataCommand&& other) noexcept = default;
MetadataCommand::~MetadataCommand() = default;

Bytes encode_metadata(const MetadataCommand& command) {
    Bytes out;
    const std::uint8_t version = version_of(command);
    out.push_back(static_cast<char>(version));
    out.push_back(static_cast<char>(command.index() + 1));
    CommandWriter archive(out, version);
    std::visit([&](const auto& c) { fields(c, archive); }, command);
    archive.flush();
    return out;
}

Result<MetadataCommand> decode_metadata(ByteView bytes) {
    ByteReader in(bytes);
    const std::uint8_t version = in.u8();
    const std::uint8_t type = in.u8();
    if (!in.ok()) return Error{ErrorKind::corrupt, "metadata command cut off"};
    if (version == 0 || version > kFormatVersionMax) {
        return Error{
            ErrorKind::unsupported, fmt::format("metadata command of version {}", version)};
    }
    return decode_as(std::size_t{type} - 1, version, in);
}

Result<std::vector<MetadataCommand>> read_commands(ByteReader& in, std::string_view what) {
    std::vector<MetadataCommand> out;
    while (!in.done()) {
        const ByteView bytes = in.long_string();
        if (!in.ok()) return Error{ErrorKind::corrupt, fmt::format("{} cut off", what)};
        LVT_TRY_ASSIGN(auto command, decode_metadata(bytes));
        out.push_back(std::move(command));
    }
    return out;
}

}  // namespace lvt::broker
