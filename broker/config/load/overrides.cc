#include "broker/config/load/overrides.h"

#include "broker/config/keys/accepted_keys.h"
#include "cluster/discovery/registry.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <ranges>

namespace lvt::broker {
namespace {

/// The last word of these keys names a thing, so each of them is a setting of its own.
constexpr std::string_view kMapEndings[] = {
    "loopback_users", "cluster_tags", "node_tags", "scope_aliases", "_params"};

/// Returns the keys of all lists, without their last word.
std::vector<std::string> list_keys() {
    std::vector<std::string> lists;
    const auto add = [&lists](std::string_view pattern) {
        if (!pattern.ends_with(".$")) return;
        pattern.remove_suffix(2);
        if (std::ranges::none_of(kMapEndings, [&](auto end) { return pattern.ends_with(end); }))
            lists.emplace_back(pattern);
    };
    for (const KeyRule& rule : key_rules()) add(rule.pattern);
    for (const UnsupportedKey& idle : idle_keys()) add(idle.pattern);
    for (const Feature* const feature : features()) std::ranges::for_each(feature->own_keys, add);
    const auto add_discovery = [&](std::string_view below, const discovery::SettingSpec& spec) {
        if (spec.kind == discovery::SettingKind::list)
            add(fmt::format("cluster_formation.{}{}.$", below, spec.name));
    };
    for (const auto& spec : discovery::formation_settings()) add_discovery("", spec);
    for (const discovery::Mechanism& mechanism : discovery::mechanisms()) {
        for (const auto& spec : mechanism.settings)
            add_discovery(fmt::format("{}.", mechanism.name), spec);
        for (const char* const option : {"versions", "ciphers"})
            add(fmt::format("cluster_formation.{}.{}.{}.$", mechanism.name, mechanism.tls, option));
    }
    return lists;
}

struct ListEntry {
    std::string list;
    /// It is empty for an entry, and set for a key that stands for the whole list, such as `none`.
    std::string whole;
};

std::optional<ListEntry> list_entry_of(const std::string& key, std::span<const std::string> lists) {
    for (const KeyRule& rule : key_rules())
        if (rule.group != Group::none && rule.pattern == key)
            return ListEntry{std::to_string(std::to_underlying(rule.group)), key};
    const std::string top_level = top_level_key(key);
    for (const std::string& list : lists) {
        if (top_level == list) return ListEntry{key, key};
        if (top_level.starts_with(list + '.'))
            return ListEntry{key.substr(0, key.size() - (top_level.size() - list.size())), {}};
    }
    return std::nullopt;
}

/// What is in force of one list.
struct KeptList {
    const Assignment* last = nullptr;
    std::string whole;
    std::map<std::string, std::string> values = {};
    /// All earlier assignments are replaced.
    bool is_complete = false;
};

}  // namespace

void mark_replaced_entries(std::vector<Assignment>& given, std::vector<std::string>& warnings) {
    const std::vector<std::string> lists = list_keys();
    std::map<std::string, KeptList> all;
    const auto first_warning = std::ssize(warnings);
    for (Assignment& one : given | std::views::reverse) {
        const std::string key = canonical_key(one.key);
        const std::optional<ListEntry> entry = list_entry_of(key, lists);
        if (!entry || one.is_replaced) continue;
        KeptList& kept = all.try_emplace(entry->list, &one, entry->whole).first->second;
        kept.is_complete |= one.level != kept.last->level || entry->whole != kept.whole;
        one.is_replaced = kept.is_complete || !kept.values.try_emplace(key, one.value).second;
        const auto same_key = kept.values.find(key);
        const bool stays = same_key != kept.values.end() && same_key->second == one.value;
        if (stays || one.level < Level::file || one.level == Level::set) continue;
        warnings.insert(
            warnings.begin() + first_warning,
            fmt::format(
                "{}: {} has no effect: {} replaces it", one.source, one.key, kept.last->source));
    }
}

void report_overrides(const std::vector<Assignment>& given, std::vector<std::string>& warnings) {
    std::map<std::string, const Assignment*> in_files;
    for (const Assignment& one : given) {
        if (one.is_replaced) continue;
        const std::string key = canonical_key(one.key);
        if (one.level == Level::file || one.level == Level::terms) in_files[key] = &one;
        if (one.level != Level::environment) continue;
        const auto found = in_files.find(key);
        if (found == in_files.end() || found->second->value == one.value) continue;
        warnings.push_back(
            fmt::format(
                "{}: {} has no effect: {} overrides it",
                found->second->source,
                found->second->key,
                one.source));
    }
}

}  // namespace lvt::broker
