#include "broker/core/definitions/link_records.h"

#include "broker/core/topology/topology.h"
#include "protocol/base/parse_number.h"
#include "protocol/base/text.h"

#include <algorithm>
#include <set>

namespace lvt::broker {

namespace {

Bytes record_of_parameter(LinkRecord type, const VhostParameter& parameter) {
    return link_record_name(type, parameter.vhost, parameter.component, parameter.name);
}

template <class Visit>
void for_each_with_prefix(const Topology& topology, ByteView prefix, const Visit& visit) {
    const auto& all = topology.global_parameters();
    for (auto at = all.lower_bound(prefix); at != all.end() && at->first.starts_with(prefix); ++at)
        visit(at->first, at->second);
}

void add_default_cluster_name(
    const Topology& topology, const Bytes& node_name, std::vector<MetadataCommand>& commands) {
    const Bytes started = Bytes(kLinkRecordPrefix) + static_cast<char>(LinkRecord::started);
    const Bytes component = '\0' + Bytes(kUpstreamComponent) + '\0';
    const auto starts_upstream = [&](const MetadataCommand& command) {
        const auto* const put = std::get_if<PutGlobalParameter>(&command);
        return put && put->name.starts_with(started) && put->name.find(component) != Bytes::npos;
    };
    if (!topology.global_parameters().contains(kDefaultClusterName) &&
        std::ranges::any_of(commands, starts_upstream))
        commands.emplace(
            commands.begin(), PutGlobalParameter{Bytes(kDefaultClusterName), node_name});
}

/// Returns the `started` records of the shovels that are set to their present value, or to move a
/// queue's length. Such a shovel may be about to delete itself, and must start afresh instead.
std::set<Bytes> repeated_shovels(
    const Topology& topology, const std::vector<MetadataCommand>& commands) {
    std::set<Bytes> records;
    for (const MetadataCommand& command : commands) {
        const auto* const put = std::get_if<PutGlobalParameter>(&command);
        const auto parameter = put ? vhost_parameter(put->name) : std::nullopt;
        if (!parameter || parameter->component != kShovelComponent) continue;
        const auto old = topology.global_parameters().find(put->name);
        if (old == topology.global_parameters().end()) continue;
        if (old->second == put->value || put->value.find("\"queue-length\"") != Bytes::npos)
            records.insert(start_command(*parameter).name);
    }
    return records;
}

Bytes counted_once_more(const Bytes& started) {
    const std::size_t separator = started.find(kSetAgainSeparator);
    const std::uint64_t count =
        separator == Bytes::npos
            ? 0
            : parse_number<std::uint64_t>(started.substr(separator + 1)).value_or(0);
    return started.substr(0, separator) + kSetAgainSeparator + std::to_string(count + 1);
}

}  // namespace

Bytes link_record_name(LinkRecord type, ByteView vhost, ByteView kind, ByteView name) {
    Bytes out = Bytes(kLinkRecordPrefix) + static_cast<char>(type);
    return out.append(vhost).append(1, '\0').append(kind).append(1, '\0').append(name);
}

PutGlobalParameter start_command(const VhostParameter& parameter) {
    return {record_of_parameter(LinkRecord::started, parameter), "true"};
}

bool is_started(const Topology& topology, const VhostParameter& parameter) {
    return topology.global_parameters().contains(start_command(parameter).name);
}

PutGlobalParameter author_command(const VhostParameter& parameter, const LinkAuthor& author) {
    // An external author is written as "USER BACKEND TAG...". The encoding leaves no other spaces.
    Bytes words = percent_encoded(author.user);
    if (!author.backend.empty()) {
        words += ' ' + percent_encoded(author.backend);
        for (const Bytes& tag : author.tags) words += ' ' + percent_encoded(tag);
    }
    return {record_of_parameter(LinkRecord::author, parameter), '"' + words + '"'};
}

bool LinkAuthor::has_tag(const Topology& topology, ByteView tag) const {
    const User* const record = backend.empty() ? topology.find_user(user) : nullptr;
    return std::ranges::any_of(record ? record->tags : tags, [&](const Bytes& one) {
        return one == tag || one == "administrator";
    });
}

std::optional<LinkAuthor> author_of(const Topology& topology, const VhostParameter& parameter) {
    const auto& all = topology.global_parameters();
    const auto found = all.find(record_of_parameter(LinkRecord::author, parameter));
    if (found == all.end() || found->second.size() < 2) return std::nullopt;
    return read_author(ByteView(found->second).substr(1, found->second.size() - 2));
}

LinkAuthor read_author(ByteView text) {
    ByteView rest = text;
    const auto next_word = [&rest] {
        const ByteView word = rest.substr(0, rest.find(' '));
        rest.remove_prefix(std::min(word.size() + 1, rest.size()));
        return percent_decoded(word);
    };
    LinkAuthor author{next_word(), next_word()};
    while (!rest.empty()) author.tags.push_back(next_word());
    return author;
}

bool has_link_records(const Topology& topology) {
    const auto first = topology.global_parameters().lower_bound(kLinkRecordPrefix);
    return first != topology.global_parameters().end() &&
           first->first.starts_with(kLinkRecordPrefix);
}

void for_each_parameter(
    const Topology& topology, ByteView component,
    const std::function<void(const VhostParameter&, const Bytes&)>& visit) {
    for (const auto& entry : topology.vhosts()) {
        const auto prefix = global_name({entry.first, Bytes(component), {}});
        if (!prefix) continue;
        for_each_with_prefix(topology, *prefix, [&](const Bytes& name, const Bytes& value) {
            visit({entry.first, Bytes(component), name.substr(prefix->size())}, value);
        });
    }
}

void adjust_link_records(
    const Topology& topology, const Bytes& node_name, bool is_import,
    std::vector<MetadataCommand>& commands) {
    const auto& all = topology.global_parameters();
    std::set<Bytes> stay_stopped;
    std::set<Bytes> deleted;
    for (const MetadataCommand& command : commands) {
        if (const auto* const put = std::get_if<PutGlobalParameter>(&command)) {
            // An author's record follows its parameter.
            deleted.erase(put->name);
            const auto parameter = vhost_parameter(put->name);
            if (!parameter) continue;
            const auto old = all.find(put->name);
            if (is_import && old != all.end() && old->second == put->value)
                stay_stopped.insert(start_command(*parameter).name);
            else
                deleted.insert(record_of_parameter(LinkRecord::author, *parameter));
        } else if (const auto* const gone = std::get_if<DeleteGlobalParameter>(&command)) {
            const auto parameter = vhost_parameter(gone->name);
            if (!parameter) continue;
            for (const LinkRecord type :
                 {LinkRecord::started, LinkRecord::author, LinkRecord::progress})
                deleted.insert(record_of_parameter(type, *parameter));
        }
    }
    std::erase_if(commands, [&](const MetadataCommand& command) {
        const auto* const put = std::get_if<PutGlobalParameter>(&command);
        return put && stay_stopped.contains(put->name);
    });
    const std::set<Bytes> repeated =
        is_import ? std::set<Bytes>() : repeated_shovels(topology, commands);
    // A new record gets a value that tells it from a deleted one of the same name.
    const Bytes started = Bytes(kLinkRecordPrefix) + static_cast<char>(LinkRecord::started);
    for (MetadataCommand& command : commands) {
        auto* const put = std::get_if<PutGlobalParameter>(&command);
        if (!put || !put->name.starts_with(started)) continue;
        const auto old = all.find(put->name);
        put->value = old == all.end() ? std::to_string(topology.epoch()) : old->second;
        if (repeated.contains(put->name)) put->value = counted_once_more(put->value);
    }
    for (const Bytes& name : deleted)
        if (all.contains(name)) commands.emplace_back(DeleteGlobalParameter{name});
    add_default_cluster_name(topology, node_name, commands);
}

}  // namespace lvt::broker
