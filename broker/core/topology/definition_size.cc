#include "broker/core/topology/definition_size.h"

#include "broker/core/matching/consistent_hash.h"
#include "broker/core/matching/header_index.h"
#include "broker/core/topology/policy.h"
#include "broker/core/topology/topology.h"
#include "broker/core/topology/vhost_parameter.h"
#include "protocol/base/heap_size.h"

#include <algorithm>
#include <variant>

namespace lvt::broker {

namespace {

/// A snapshot holds each definition as a command, and encodes that with about 48 bytes of fields.
constexpr std::uint64_t kSnapshotRecordBytes = sizeof(MetadataCommand) + 48;
/// This is a node of a std::map with a name as its key, without the value.
constexpr std::uint64_t kNamedNodeBytes = 48 + sizeof(Bytes);
/// This is a queue's entry in the index by uid, and the allocator's share of its two objects.
constexpr std::uint64_t kQueueIndexBytes = 80;
/// This is the root of the trie that every exchange has.
constexpr std::uint64_t kTrieRootBytes = 144;
/// A binding has a node in its exchange's map, and an entry at its destination.
constexpr std::uint64_t kBindingBytes = 176;
/// A direct exchange has an index by routing key. A topic exchange has a list at the trie's node,
/// and an exchange that chooses one binding has a list of all.
constexpr std::uint64_t kDirectIndexBytes = 144;
constexpr std::uint64_t kListEntryBytes = 32;
constexpr std::uint64_t kPredeclaredExchanges = 6;
/// A link has a plan, a status and two connections, apart from the messages that it moves.
constexpr std::uint64_t kLinkBytes = 32 * 1024;
/// The plans of a link hold several copies of its parameter, and of each parsed URI.
constexpr std::uint64_t kLinkValueCopies = 4;
constexpr std::uint64_t kLinkUriBytes = 4096;

/// A string of a definition is in the topology, in a snapshot's command, and in its encoding.
std::uint64_t text_size(ByteView text) { return 2 * heap_size(text) + text.size(); }

std::uint64_t tags_size(const std::vector<Bytes>& tags) {
    std::uint64_t bytes = 0;
    for (const Bytes& tag : tags) bytes += 2 * sizeof(Bytes) + text_size(tag) + 4;
    return bytes;
}

/// A snapshot repeats the names of the virtual host or user that a definition belongs to.
std::uint64_t record_size(ByteView owner) {
    return kSnapshotRecordBytes + heap_size(owner) + owner.size();
}

std::uint64_t bare_queue_size(ByteView vhost, ByteView name) {
    return sizeof(QueueEntry) + sizeof(Queue) + kNamedNodeBytes + kQueueIndexBytes +
           record_size(vhost) + heap_size(name) + text_size(name);
}

constexpr std::uint64_t kBareExchangeBytes = sizeof(Exchange) + kTrieRootBytes + kNamedNodeBytes;

std::uint64_t vhost_size(ByteView name) {
    return sizeof(VirtualHost) + kNamedNodeBytes + record_size(name) + 2 * heap_size(name) +
           kPredeclaredExchanges * (kBareExchangeBytes + 32);
}

std::uint64_t description_size(ByteView description, const std::vector<Bytes>& tags) {
    if (description.empty() && tags.empty()) return 0;
    return kSnapshotRecordBytes + text_size(description) + tags_size(tags);
}

std::uint64_t limits_size(const amqp::Table& limits) {
    return limits.empty() ? 0 : kSnapshotRecordBytes + text_size(limits.bytes());
}

std::uint64_t user_size(ByteView name, ByteView password_hash, const std::vector<Bytes>& tags) {
    return sizeof(User) + kNamedNodeBytes + record_size(name) + 2 * heap_size(name) +
           text_size(password_hash) + tags_size(tags);
}

std::uint64_t pattern_size(const PermissionPattern& pattern) {
    return text_size(pattern.source()) + pattern.compiled_bytes();
}

/// An invalid pattern has no size, because its command is rejected.
PermissionPattern pattern_or_empty(ByteView source) {
    Result<PermissionPattern> pattern = PermissionPattern::parse(source);
    return pattern.has_value() ? std::move(*pattern) : PermissionPattern();
}

std::uint64_t permissions_size(ByteView user, ByteView vhost, const Permissions& permissions) {
    return sizeof(Permissions) + kNamedNodeBytes + record_size(user) + text_size(vhost) +
           pattern_size(permissions.configure) + pattern_size(permissions.write) +
           pattern_size(permissions.read);
}

std::uint64_t topic_permissions_size(
    ByteView user, ByteView vhost, ByteView exchange, const TopicPermissions& permissions) {
    return sizeof(TopicPermissions) + 3 * kNamedNodeBytes + record_size(user) + text_size(vhost) +
           text_size(exchange) + heap_size(permissions.write_source) +
           heap_size(permissions.read_source) + pattern_size(permissions.write) +
           pattern_size(permissions.read);
}

std::uint64_t permissions_size(const User& user, ByteView vhost) {
    const auto found = user.permissions.find(vhost);
    return found == user.permissions.end() ? 0 : permissions_size(user.name, vhost, found->second);
}

/// An empty `exchange` stands for all exchanges.
std::uint64_t topic_permissions_size(const User& user, ByteView vhost, ByteView exchange = {}) {
    const auto found = user.topic_permissions.find(vhost);
    if (found == user.topic_permissions.end()) return 0;
    std::uint64_t bytes = 0;
    for (const auto& [name, permissions] : found->second) {
        if (exchange.empty() || name == exchange)
            bytes += topic_permissions_size(user.name, vhost, name, permissions);
    }
    return bytes;
}

std::uint64_t policy_size(ByteView vhost, ByteView name, const Policy& policy) {
    // The indexes of Policies have three more nodes, and copy the name and a part of the pattern.
    return sizeof(Policy) + 4 * kNamedNodeBytes + record_size(vhost) + text_size(name) +
           heap_size(name) + 2 * heap_size(policy.pattern) + pattern_size(policy.regex) +
           text_size(policy.definition.bytes());
}

std::uint64_t resource_count(const Topology& topology, ByteView name) {
    const VirtualHost* const vhost = topology.find_vhost(name);
    return vhost == nullptr ? 0 : vhost->queues().size() + vhost->exchanges().size();
}

/// Every queue and exchange is charged for the largest policy of its virtual host, whether that
/// matches or not. So deleting a policy, which lets another one apply, never needs memory.
std::uint64_t policy_copies_size(const Topology& topology, ByteView vhost) {
    const VhostDefinitions& all = topology.definitions(vhost);
    return resource_count(topology, vhost) *
           (all.policies.largest_copy() + all.operator_policies.largest_copy());
}

std::uint64_t parameter_size(ByteView name, ByteView value) {
    std::uint64_t bytes =
        kNamedNodeBytes + sizeof(Bytes) + kSnapshotRecordBytes + text_size(name) + text_size(value);
    const std::optional<VhostParameter> parameter = vhost_parameter(name);
    if (!parameter ||
        (parameter->component != kShovelComponent && parameter->component != kUpstreamComponent))
        return bytes;
    bytes += kLinkBytes + kLinkValueCopies * value.size();
    for (std::size_t at = value.find("://"); at != ByteView::npos; at = value.find("://", at + 1))
        bytes += kLinkUriBytes;
    return bytes;
}

/// Returns the size of the one definition that a command replaces or deletes, or 0.
class ExistingSize {
public:
    explicit ExistingSize(const Topology& topology) : topology_(topology) {}

    std::uint64_t operator()(const PutVhost& c) const {
        return topology_.find_vhost(c.name) == nullptr ? 0 : vhost_size(c.name);
    }
    std::uint64_t operator()(const DeleteVhost& c) const {
        const VhostDefinitions& all = topology_.definitions(c.name);
        std::uint64_t bytes = (*this)(PutVhost{c.name}) + limits_size(all.limits) +
                              description_size(all.description, all.tags) +
                              policy_copies_size(topology_, c.name);
        for (const Policies* const policies : {&all.policies, &all.operator_policies}) {
            for (const auto& [name, policy] : *policies) bytes += policy_size(c.name, name, policy);
        }
        for (const auto& [name, user] : topology_.users())
            bytes += permissions_size(user, c.name) + topic_permissions_size(user, c.name);
        return bytes;
    }
    std::uint64_t operator()(const DescribeVhost& c) const {
        const VhostDefinitions& all = topology_.definitions(c.name);
        return description_size(all.description, all.tags);
    }
    std::uint64_t operator()(const PutUser& c) const {
        const User* const user = topology_.find_user(c.name);
        return user == nullptr ? 0 : user_size(c.name, user->password_hash, user->tags);
    }
    std::uint64_t operator()(const DeleteUser& c) const {
        const User* const user = topology_.find_user(c.name);
        if (user == nullptr) return 0;
        std::uint64_t bytes =
            user_size(c.name, user->password_hash, user->tags) + limits_size(user->limits);
        for (const auto& [vhost, one] : user->permissions) bytes += permissions_size(*user, vhost);
        for (const auto& [vhost, one] : user->topic_permissions)
            bytes += topic_permissions_size(*user, vhost);
        return bytes;
    }
    std::uint64_t operator()(const PutLimits& c) const {
        if (!c.of_user) return limits_size(topology_.definitions(c.name).limits);
        const User* const user = topology_.find_user(c.name);
        return user == nullptr ? 0 : limits_size(user->limits);
    }
    std::uint64_t operator()(const PutPermissions& c) const { return permissions(c); }
    std::uint64_t operator()(const DeletePermissions& c) const { return permissions(c); }
    std::uint64_t operator()(const PutTopicPermissions& c) const { return topic_permissions(c); }
    std::uint64_t operator()(const DeleteTopicPermissions& c) const { return topic_permissions(c); }
    std::uint64_t operator()(const PutPolicy& c) const { return policy(c); }
    std::uint64_t operator()(const DeletePolicy& c) const { return policy(c); }
    std::uint64_t operator()(const PutGlobalParameter& c) const { return parameter(c.name); }
    std::uint64_t operator()(const DeleteGlobalParameter& c) const { return parameter(c.name); }
    template <class Other>
    std::uint64_t operator()(const Other& /*command*/) const {
        return 0;
    }

private:
    template <class Command>
    std::uint64_t permissions(const Command& c) const {
        const User* const user = topology_.find_user(c.user);
        return user == nullptr ? 0 : permissions_size(*user, c.vhost);
    }
    template <class Command>
    std::uint64_t topic_permissions(const Command& c) const {
        const User* const user = topology_.find_user(c.user);
        return user == nullptr ? 0 : topic_permissions_size(*user, c.vhost, c.exchange);
    }
    template <class Command>
    std::uint64_t policy(const Command& c) const {
        const VhostDefinitions& all = topology_.definitions(c.vhost);
        const Policies& policies = c.of_operator ? all.operator_policies : all.policies;
        const auto found = policies.find(c.name);
        return found == policies.end() ? 0 : policy_size(c.vhost, c.name, found->second);
    }
    std::uint64_t parameter(ByteView name) const {
        const auto found = topology_.global_parameters().find(name);
        return found == topology_.global_parameters().end() ? 0
                                                            : parameter_size(name, found->second);
    }

    const Topology& topology_;
};

/// Returns the size of the one definition that a command puts, as ExistingSize would afterwards.
struct WantedSize {
    std::uint64_t operator()(const PutVhost& c) const { return vhost_size(c.name); }
    std::uint64_t operator()(const DescribeVhost& c) const {
        return description_size(c.description, c.tags);
    }
    std::uint64_t operator()(const PutUser& c) const {
        return user_size(c.name, c.password_hash, c.tags);
    }
    std::uint64_t operator()(const PutLimits& c) const { return limits_size(c.limits); }
    std::uint64_t operator()(const PutPermissions& c) const {
        return permissions_size(
            c.user,
            c.vhost,
            {pattern_or_empty(c.configure), pattern_or_empty(c.write), pattern_or_empty(c.read)});
    }
    std::uint64_t operator()(const PutTopicPermissions& c) const {
        const Result<TopicPermissions> made = make_topic_permissions(c);
        return made.has_value() ? topic_permissions_size(c.user, c.vhost, c.exchange, *made) : 0;
    }
    std::uint64_t operator()(const PutPolicy& c) const {
        const Result<Policy> made = make_policy(c);
        return made.has_value() ? policy_size(c.vhost, c.name, *made) : 0;
    }
    std::uint64_t operator()(const PutGlobalParameter& c) const {
        return parameter_size(c.name, c.value);
    }
    template <class Other>
    std::uint64_t operator()(const Other& /*command*/) const {
        return 0;
    }
};

}  // namespace

std::uint64_t queue_size(const PutQueue& queue) {
    std::uint64_t bytes =
        bare_queue_size(queue.vhost, queue.name) + text_size(queue.arguments.bytes());
    for (const auto& [key, value] : queue.arguments.view()) {
        if (key.starts_with("x-dead-letter-")) bytes += heap_size(value.raw);
        if (key == "x-queue-type" && value.string() == "stream") bytes += sizeof(StreamLog);
        if (key == "x-max-priority") {
            const auto levels = std::clamp<std::int64_t>(value.integer().value_or(0), 0, 255);
            bytes += static_cast<std::uint64_t>(levels) * sizeof(PagedRing);
        }
    }
    return bytes;
}

std::uint64_t exchange_size(const PutExchange& exchange) {
    const std::uint64_t bytes = kBareExchangeBytes + record_size(exchange.vhost) +
                                heap_size(exchange.name) + text_size(exchange.name) +
                                text_size(exchange.arguments.bytes());
    if (exchange.type != kDelayedMessageType) return bytes;
    // A cluster adds a replicated delay queue to that of each node.
    return bytes + 2 * (bare_queue_size(exchange.vhost, exchange.name) + sizeof(DelayedMessages));
}

std::uint64_t binding_size(ByteView source, ExchangeType type, const BindingKey& key) {
    const std::uint64_t bytes = kBindingBytes + record_size(source) + text_size(key.destination) +
                                text_size(key.routing_key) + text_size(key.arguments);
    if (type == ExchangeType::direct) return bytes + kDirectIndexBytes + heap_size(key.routing_key);
    if (type == ExchangeType::headers)
        return bytes + HeaderIndex::size_of(amqp::TableView(key.arguments));
    return type == ExchangeType::fanout ? bytes : bytes + kListEntryBytes;
}

std::uint64_t size_in_reach(const Topology& topology, const MetadataCommand& command) {
    return std::visit(
        [&](const auto& c) {
            std::uint64_t bytes = ExistingSize(topology)(c);
            if constexpr (requires { c.vhost; }) bytes += policy_copies_size(topology, c.vhost);
            return bytes;
        },
        command);
}

void AddedSize::add(const MetadataCommand& command) {
    if (const auto* const queue = std::get_if<PutQueue>(&command)) {
        const VirtualHost* const vhost = topology_.find_vhost(queue->vhost);
        if (vhost != nullptr && vhost->find_queue(queue->name) != nullptr) return;
        bytes_ += queue_size(*queue);
        ++vhosts_[queue->vhost].resources;
    } else if (const auto* const exchange = std::get_if<PutExchange>(&command)) {
        const VirtualHost* const vhost = topology_.find_vhost(exchange->vhost);
        const auto type = routing_type(exchange->type, exchange->arguments);
        if (!type || (vhost != nullptr && vhost->find_exchange(exchange->name) != nullptr)) return;
        bytes_ += exchange_size(*exchange);
        ++vhosts_[exchange->vhost].resources;
        vhosts_[exchange->vhost].exchanges.emplace(exchange->name, *type);
    } else if (const auto* const binding = std::get_if<PutBinding>(&command)) {
        add_binding(*binding);
    } else if (const auto* const policy = std::get_if<PutPolicy>(&command)) {
        std::uint64_t& copy = vhosts_[policy->vhost].policy_copy_bytes[policy->of_operator ? 1 : 0];
        copy = std::max(copy, policy_copy_size(policy->name, policy->definition));
    } else if (const auto* const vhost = std::get_if<PutVhost>(&command)) {
        if (topology_.find_vhost(vhost->name) == nullptr)
            vhosts_[vhost->name].resources += kPredeclaredExchanges;
    }
    const std::uint64_t wanted = std::visit(WantedSize{}, command);
    if (wanted > 0)
        bytes_ += wanted - std::min(wanted, std::visit(ExistingSize(topology_), command));
}

void AddedSize::add_binding(const PutBinding& binding) {
    const BindingKey key{
        binding.to_queue,
        binding.destination,
        binding.routing_key,
        Bytes(binding.arguments.bytes())};
    const VirtualHost* const vhost = topology_.find_vhost(binding.vhost);
    const Exchange* const source =
        vhost == nullptr ? nullptr : vhost->find_exchange(binding.source);
    if (source != nullptr && source->bindings().contains(key)) return;
    // An unknown source is predeclared in a new virtual host, and counts as the costliest type.
    ExchangeType type = source == nullptr ? ExchangeType::topic : source->type();
    const auto& added = vhosts_[binding.vhost].exchanges;
    if (const auto found = added.find(binding.source); found != added.end()) type = found->second;
    bytes_ += binding_size(binding.source, type, key);
    if (type != ExchangeType::topic || key.routing_key.empty()) return;
    std::uint64_t prefix = scramble(hash_of(binding.vhost)) ^ hash_of(binding.source);
    for (std::size_t begin = 0; begin <= key.routing_key.size();) {
        const std::size_t end = std::min(key.routing_key.find('.', begin), key.routing_key.size());
        const ByteView word = ByteView(key.routing_key).substr(begin, end - begin);
        prefix = scramble(prefix) ^ hash_of(word);
        if (topic_prefixes_.insert(prefix).second) bytes_ += TopicTrie::node_size(word);
        begin = end + 1;
    }
}

std::uint64_t AddedSize::bytes() const {
    std::uint64_t bytes = bytes_;
    for (const auto& [name, added] : vhosts_) {
        const VhostDefinitions& all = topology_.definitions(name);
        const std::uint64_t copy =
            std::max(added.policy_copy_bytes[0], all.policies.largest_copy()) +
            std::max(added.policy_copy_bytes[1], all.operator_policies.largest_copy());
        bytes += (resource_count(topology_, name) + added.resources) * copy -
                 policy_copies_size(topology_, name);
    }
    return bytes;
}

std::uint64_t added_size(const Topology& topology, const MetadataCommand& command) {
    AddedSize added(topology);
    added.add(command);
    return added.bytes();
}

}  // namespace lvt::broker
