#include "broker/logins/setting_reader.h"

#include "broker/config/keys/auth_backends.h"
#include "broker/config/values.h"

#include <fmt/format.h>

#include <fstream>

namespace lvt::broker {

std::optional<std::string> SettingReader::find(const std::string& name) {
    const auto found = source_.settings.find(prefix_ + name);
    if (found == source_.settings.end()) return std::nullopt;
    read_.insert(found->first);
    return found->second.value;
}

std::string SettingReader::text(const std::string& name, const std::string& fallback) {
    return find(name).value_or(fallback);
}

std::vector<std::string> SettingReader::list(const std::string& name) {
    std::set<std::string, ByNumber> names;
    for (const auto& [key, setting] : source_.settings)
        if (key.starts_with(prefix_ + name + '.')) names.insert(key.substr(prefix_.size()));
    std::vector<std::string> values;
    values.reserve(names.size());
    for (const std::string& one : names) values.push_back(text(one));
    return values;
}

bool SettingReader::flag(const std::string& name, bool fallback) {
    if (const auto value = find(name)) expect(name, parse_boolean(*value, fallback));
    return fallback;
}

std::int64_t SettingReader::integer(
    const std::string& name, std::int64_t min, std::int64_t max, std::int64_t fallback) {
    if (const auto value = find(name)) expect(name, parse_integer(*value, min, max, fallback));
    return fallback;
}

Milliseconds SettingReader::timeout(const std::string& name, Milliseconds fallback) {
    if (const auto value = find(name)) expect(name, parse_timeout(*value, fallback));
    return fallback > Milliseconds(0) ? fallback : source_.infinity;
}

std::string_view SettingReader::choice(
    const std::string& name, const std::vector<std::string_view>& choices) {
    std::size_t place = 0;
    if (const auto value = find(name)) expect(name, parse_choice(*value, choices, place));
    return choices[place];
}

std::string SettingReader::file(const std::string& name) {
    std::string path = text(name);
    if (!path.empty() && !std::ifstream(path)) reject(name, fmt::format("cannot read {}", path));
    return path;
}

ClientTls SettingReader::tls() {
    ClientTls tls{
        file("ssl_options.cacertfile"),
        file("ssl_options.certfile"),
        file("ssl_options.keyfile"),
        text("ssl_options.password")};
    tls.verify_peer = choice("ssl_options.verify", {"verify_peer", "verify_none"}) == "verify_peer";
    if (const std::string name = text("ssl_options.sni"); name == "none" || name == "disable")
        tls.verify_host = false;
    else
        tls.server_name = name;
    return tls;
}

void SettingReader::expect(const std::string& name, const std::string& expected) {
    if (!expected.empty()) reject(name, "expected " + expected);
}

std::string SettingReader::sentence_about(const std::string& name, const std::string& what) const {
    const auto found = source_.settings.find(prefix_ + name);
    const std::string place = found == source_.settings.end() ? "" : found->second.source + ": ";
    return fmt::format("{}{}{}: {}", place, prefix_, name, what);
}

void SettingReader::reject(const std::string& name, const std::string& why) {
    if (!rejected_.insert(name).second) return;
    mistakes_ += (mistakes_.empty() ? "" : "\n") + sentence_about(name, why);
}

void SettingReader::warn(const std::string& name, const std::string& what) {
    source_.warnings.push_back(sentence_about(name, what));
}

Result<void> SettingReader::finish() const {
    if (!mistakes_.empty()) return Error{ErrorKind::invalid, mistakes_};
    for (const auto& [key, setting] : source_.settings) {
        if (key.starts_with(prefix_) && !read_.contains(key))
            source_.warnings.push_back(fmt::format("{}: {} has no effect", setting.source, key));
    }
    return {};
}

}  // namespace lvt::broker
