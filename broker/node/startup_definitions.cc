#include "broker/node/startup_definitions.h"

#include "broker/auth/password_hash.h"
#include "broker/config/host/text_file.h"
#include "broker/core/definitions/long_names.h"
#include "broker/core/topology/topology.h"
#include "broker/management/api/counted_json.h"
#include "broker/management/json/definitions.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace lvt::broker {
namespace {

using namespace std::string_view_literals;

/// This hidden global parameter holds the digest of the files that were imported last.
constexpr ByteView kImportedDigest = "\0imported_definitions"sv;

/// Returns `path` itself, or the sorted *.json files in it if it is a directory.
Result<std::vector<std::filesystem::path>> definition_paths(const std::filesystem::path& path) {
    std::vector<std::filesystem::path> files;
    std::error_code error;
    if (!std::filesystem::is_directory(path, error)) {
        files.push_back(path);
        return files;
    }
    for (const auto& entry : std::filesystem::directory_iterator(path, error))
        if (entry.path().extension() == ".json") files.push_back(entry.path());
    if (error)
        return Error{
            ErrorKind::invalid,
            fmt::format("load_definitions: {}: {}", path.string(), error.message())};
    std::sort(files.begin(), files.end());
    return files;
}

/// A file that no setting names must not replace the password that a setting names. If no setting
/// names the default user either, the file's users take its place.
void settle_default_user(
    const Config& config, const Topology& topology, Random& random, ReadDefinitions& definitions) {
    const bool named = std::ranges::any_of(config.settings, [](const Setting& one) {
        return (one.key == "default_user" || one.key == "default_pass") && one.source != "default";
    });
    if (!config.keeps_default_user && !config.definitions_are_unnamed) return;
    if (!config.keeps_default_user && !named) return remove_factory_guest(topology, definitions);
    const DefaultUser& user = config.default_user;
    for (MetadataCommand& command : definitions.commands) {
        auto* const put = std::get_if<PutUser>(&command);
        if (!put || put->name != user.name || verify_password(user.password, put->password_hash))
            continue;
        put->password_hash = hash_password(user.password, random, config.rules.password_hashing);
        definitions.ignored.push_back(
            fmt::format("user '{}' keeps the password of default_pass", user.name));
    }
}

}  // namespace

Result<std::deque<DefinitionFile>> read_startup_definitions(
    const Config& config, const Topology& topology, const PasswordRule& passwords, Random& random,
    LogSink& log) {
    std::deque<DefinitionFile> imports;
    const std::filesystem::path& path = config.load_definitions;
    if (path.empty()) return imports;
    LVT_TRY_ASSIGN(const auto files, definition_paths(path));
    if (files.empty()) {
        log.log(LogLevel::warning, "load_definitions: {} has no *.json", path.string());
        return imports;
    }
    const std::uint64_t memory = definitions_memory_max(config.memory_total_bytes);
    Bytes digest = "none";
    for (const std::filesystem::path& file : files) {
        const auto text = read_text_file(file, memory / 2);
        if (text.has_error())
            return Error{ErrorKind::invalid, "load_definitions: " + text.error().message};
        // A password hash with a fixed salt is a SHA-256 digest. The chain covers all files.
        if (config.definitions_skip_if_unchanged)
            digest = hash_password(digest.append(hash_password(*text, "file")), "list");
        auto definitions = read_definitions_within(memory, *text, "", random, passwords);
        if (definitions.has_error())
            return Error{
                ErrorKind::invalid,
                fmt::format("{}: {}", file.string(), definitions.error().message)};
        for (const auto& [index, password] : definitions->unhashed)
            std::get<PutUser>(definitions->commands[index]).password_hash =
                hash_password(password, random, passwords.hashing());
        settle_default_user(config, topology, random, *definitions);
        for (const std::string& line : definitions->ignored)
            log.log(LogLevel::warning, "{}: {}", file.string(), line);
        for (const MetadataCommand& command : definitions->commands) {
            if (const Bytes fault = long_name_in(command); !fault.empty())
                log.log(LogLevel::warning, "{}: {}", file.string(), fault);
        }
        imports.push_back({file.string(), import_of(std::move(*definitions))});
        imports.back().import.is_configured = true;
    }
    const auto last = topology.global_parameters().find(kImportedDigest);
    const bool recorded = last != topology.global_parameters().end();
    const Bytes value = fmt::format("\"{}\"", digest);
    if (config.definitions_skip_if_unchanged && recorded && last->second == value) {
        log.log(LogLevel::info, "load_definitions: {} is unchanged and skipped", path.string());
        imports.clear();
    } else if (config.definitions_skip_if_unchanged || recorded) {
        imports.back().import.commands.emplace_back(
            PutGlobalParameter{Bytes(kImportedDigest), value});
    }
    return imports;
}

}  // namespace lvt::broker
