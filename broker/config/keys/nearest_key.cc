#include "broker/config/keys/nearest_key.h"

#include "broker/config/keys/accepted_keys.h"
#include "broker/config/keys/erlang_keys.h"
#include "broker/config/keys/key_rules.h"
#include "broker/config/syntax/conf_file.h"
#include "cluster/discovery/registry.h"
#include "protocol/base/edit_distance.h"
#include "protocol/base/text.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace lvt::broker {
namespace {

/// Two strings are similar if at most every fourth character has to change.
constexpr std::size_t kCharactersPerEdit = 4;
constexpr std::size_t kKeyBytesMax = 200;

using Words = std::vector<std::string>;

/// Fills the pattern's wildcards with the key's words. Returns no words if the key is too short.
Words filled(std::string_view pattern, const Words& key) {
    Words out = split_key(pattern);
    const bool is_open = out.back() == "*";
    if (is_open) out.pop_back();
    for (std::size_t i = 0; i < out.size(); ++i) {
        if (out[i] != "$") continue;
        if (i >= key.size()) return {};
        out[i] = key[i];
    }
    if (is_open && out.size() < key.size())
        out.insert(out.end(), key.begin() + static_cast<std::ptrdiff_t>(out.size()), key.end());
    return out;
}

std::vector<Words> known_keys(const Words& key) {
    std::vector<Words> out;
    for (const KeyRule& rule : key_rules()) out.push_back(filled(rule.pattern, key));
    for (const Feature* const feature : features())
        for (const std::string_view own : feature->own_keys) out.push_back(filled(own, key));
    for (const UnsupportedKey& idle : idle_keys()) out.push_back(filled(idle.pattern, key));
    const auto add = [&](std::string_view prefix, const discovery::SettingSpec& spec) {
        // The keys of lists and maps have one more word.
        for (const char* const more : {"", ".$"})
            out.push_back(filled(fmt::format("{}.{}{}", prefix, spec.name, more), key));
    };
    for (const auto& spec : discovery::formation_settings()) add("cluster_formation", spec);
    for (const discovery::Mechanism& mechanism : discovery::mechanisms())
        for (const auto& spec : mechanism.settings)
            add(fmt::format("cluster_formation.{}", mechanism.name), spec);
    return out;
}

/// Returns the edit distance, or nothing if the keys are not similar. Common leading and trailing
/// words do not count towards the similarity.
std::optional<std::size_t> edits_if_alike(
    std::span<std::string> given, std::span<std::string> known) {
    while (!given.empty() && !known.empty() && given.front() == known.front()) {
        given = given.subspan(1);
        known = known.subspan(1);
    }
    while (!given.empty() && !known.empty() && given.back() == known.back()) {
        given = given.first(given.size() - 1);
        known = known.first(known.size() - 1);
    }
    if (given.empty() != known.empty()) return {};
    const std::string from = fmt::format("{}", fmt::join(given, "."));
    const std::string to = fmt::format("{}", fmt::join(known, "."));
    const std::size_t edits_max = std::max<std::size_t>(1, from.size() / kCharactersPerEdit);
    if (std::max(from.size(), to.size()) - std::min(from.size(), to.size()) > edits_max) return {};
    const std::size_t edits = edits_between(from, to);
    return edits <= edits_max ? std::optional(edits) : std::nullopt;
}

bool has_effect(const std::string& key) {
    return (is_key(key) || is_key_prefix(key)) && !find_unsupported(idle_keys(), key);
}

}  // namespace

std::string nearest_term(const std::string& path) {
    if (path.size() > kKeyBytesMax) return {};
    for (const RenamedTerm& one : renamed_terms()) {
        Words known = split_key(trimmed(one.term, "."));
        Words given = split_key(lower_case(path));
        if (given.size() < known.size()) continue;
        if (!edits_if_alike(std::span(given).first(known.size()), known)) continue;
        std::ranges::copy(known, given.begin());
        std::string term = fmt::format("{}", fmt::join(given, "."));
        if (has_effect(key_of_term(term))) return term;
    }
    const std::string key = key_of_term(path);
    // The key of a list or a map has one more word than its term.
    for (const std::string_view more : {"", ".1"}) {
        const std::string meant = nearest_key(key + std::string(more));
        if (!key.empty() && !meant.empty() && has_effect(meant))
            return meant.ends_with(more) ? meant.substr(0, meant.size() - more.size()) : meant;
    }
    return {};
}

std::string nearest_key(std::string_view key) {
    if (key.empty() || key.size() > kKeyBytesMax) return {};
    Words given = split_key(lower_case(key));
    std::string nearest;
    std::size_t edits_of_nearest = kKeyBytesMax;
    for (Words& known : known_keys(given)) {
        if (known.empty() || (known == given && key == lower_case(key))) continue;
        const auto edits = edits_if_alike(given, known);
        if (!edits || *edits >= edits_of_nearest) continue;
        edits_of_nearest = *edits;
        nearest = fmt::format("{}", fmt::join(known, "."));
    }
    return nearest;
}

std::string remedy_for_unknown(std::string_view key) {
    const std::string meant = nearest_key(key);
    return meant.empty() ? "correct or remove it" : fmt::format("did you mean '{}'?", meant);
}

}  // namespace lvt::broker
