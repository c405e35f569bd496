#include "broker/config/load/overrides.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

namespace lvt::broker {
namespace {

/// Mechanisms are collected by their values, and clients may rely on both of one number.
void report_repeated_mechanisms(
    const std::vector<Assignment>& given, std::vector<std::string>& warnings) {
    std::map<std::string, const Assignment*> by_key;
    for (const Assignment& one : given) {
        if (!one.key.starts_with("auth_mechanisms.")) continue;
        const Assignment* const earlier = std::exchange(by_key[one.key], &one);
        if (!earlier || earlier->value == one.value) continue;
        warnings.push_back(fmt::format(
            "{}: {} does not replace {}, which is offered until you remove it from {}",
            one.source,
            one.key,
            earlier->value,
            earlier->source));
    }
}

}  // namespace

void drop_replaced_lists(std::vector<Assignment>& given, std::vector<std::string>& warnings) {
    for (const std::string_view list :
         {"auth_backends.",
          "http_dispatch.auth_backends.",
          "auth_mechanisms.",
          "auth_ldap.servers.",
          "auth_ldap.other_bind",
          "auth_ldap.dn_lookup_bind",
          "auth_oauth2.signing_keys.",
          "auth_oauth2.algorithms."}) {
        const auto is_entry = [list](const Assignment& one, Level level) {
            return one.level == level && one.key.starts_with(list);
        };
        const auto term = std::ranges::find_if(
            given, [&](const Assignment& one) { return is_entry(one, Level::terms); });
        if (term == given.end()) continue;
        std::erase_if(given, [&, source = term->source](const Assignment& one) {
            if (!is_entry(one, Level::file)) return false;
            warnings.push_back(fmt::format(
                "{}: {} has no effect: {} replaces the list", one.source, one.key, source));
            return true;
        });
    }
}

void report_overrides(const std::vector<Assignment>& given, std::vector<std::string>& warnings) {
    report_repeated_mechanisms(given, warnings);
    std::map<std::string, const Assignment*> in_files;
    for (const Assignment& one : given) {
        const std::string key = canonical_key(one.key);
        if (one.level == Level::file || one.level == Level::terms) in_files[key] = &one;
        if (one.level != Level::environment || key.starts_with("auth_mechanisms.")) continue;
        const auto found = in_files.find(key);
        if (found == in_files.end() || found->second->value == one.value) continue;
        warnings.push_back(fmt::format(
            "{}: {} has no effect: {} overrides it",
            found->second->source,
            found->second->key,
            one.source));
    }
}

}  // namespace lvt::broker
