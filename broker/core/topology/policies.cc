#include "broker/core/topology/policies.h"

#include "protocol/base/assert.h"
#include "protocol/base/heap_size.h"

#include <algorithm>
#include <cctype>
#include <utility>

namespace lvt::broker {
namespace {

/// Returns true if this part of a pattern begins with an anchor, a class or a capturing group.
bool starts_with_atom(ByteView part) {
    const char second = part.size() > 1 ? part[1] : '?';
    if (part[0] == '(') return !ByteView("?*").contains(second);
    if (part[0] == '\\') return ByteView("dswDSW").contains(second);
    return ByteView("$.[").contains(part[0]);
}

}  // namespace

Bytes literal_prefix(ByteView pattern) {
    constexpr ByteView kSpecial = "\\^$.[]()?*+{}";
    Bytes prefix;
    if (!pattern.starts_with('^') || pattern.contains('|')) return prefix;
    ByteView rest = pattern.substr(1);
    while (!rest.empty()) {
        const bool is_escaped = rest.size() > 1 && rest[0] == '\\' &&
                                std::ispunct(static_cast<unsigned char>(rest[1])) != 0;
        if (!is_escaped && kSpecial.contains(rest[0])) break;
        prefix += rest[is_escaped ? 1 : 0];
        rest.remove_prefix(is_escaped ? 2 : 1);
    }
    // Anything else may make the last character optional, as in "a?" or "a(?#note)*".
    if (!prefix.empty() && !rest.empty() && !starts_with_atom(rest)) prefix.pop_back();
    return prefix;
}

/// A queue's settings copy the strings in the policy again.
std::uint64_t policy_copy_size(ByteView name, const amqp::Table& definition) {
    constexpr std::uint64_t kSettingsBytesMax = std::uint64_t{2} * 272;
    const std::uint64_t copy = heap_size(definition.bytes());
    return heap_size(name) + copy + std::min(copy, kSettingsBytesMax);
}

const Policy& Policies::add(const Bytes& name, Policy policy) {
    by_prefix_[literal_prefix(policy.pattern)].insert(name);
    copy_sizes_.insert(policy_copy_size(name, policy.definition));
    const auto [entry, is_new] = by_name_.emplace(name, std::move(policy));
    ASSERT(is_new);
    return entry->second;
}

std::optional<Policy> Policies::take(ByteView name) {
    const auto found = by_name_.find(name);
    if (found == by_name_.end()) return std::nullopt;
    auto entry = by_name_.extract(found);
    const auto names = by_prefix_.find(literal_prefix(entry.mapped().pattern));
    names->second.erase(entry.key());
    if (names->second.empty()) by_prefix_.erase(names);
    copy_sizes_.erase(copy_sizes_.find(policy_copy_size(entry.key(), entry.mapped().definition)));
    return std::move(entry.mapped());
}

std::vector<const Policies::value_type*> Policies::candidates(ByteView name) const {
    std::vector<const value_type*> found;
    // Each step takes the last prefix that sorts before the name, and cuts the name where they part.
    for (auto at = by_prefix_.upper_bound(name); at != by_prefix_.begin();) {
        const auto& [prefix, names] = *--at;
        if (name.starts_with(prefix)) {
            for (const Bytes& policy : names) found.push_back(&*by_name_.find(policy));
        } else {
            name = {name.begin(), std::ranges::mismatch(name, prefix).in1};
            at = by_prefix_.upper_bound(name);
        }
    }
    return found;
}

}  // namespace lvt::broker
