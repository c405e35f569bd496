#include "broker/config/host/data_dir.h"
#include "broker/config/load/image.h"
#include "broker/config/load/load_config.h"
#include "broker/config/syntax/environment_file.h"

#include <fmt/format.h>
#include <fnmatch.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

namespace lvt::broker {
namespace {

namespace fs = std::filesystem;

constexpr const char* kDefaultFile = "etc/leveret/leveret.conf";
constexpr const char* kDefaultDirectory = "etc/leveret/conf.d";
constexpr const char* kAdvancedFile = "advanced.config";
constexpr const char* kAdvancedVariable = "RABBITMQ_ADVANCED_CONFIG_FILE";

const std::string* find_source(const std::map<std::string, std::string>& map, const char* name) {
    const auto found = map.find(name);
    return found == map.end() || found->second.empty() ? nullptr : &found->second;
}

/// A dangling link and a path that cannot be examined count too, so that reading them fails.
bool is_present(const fs::path& path) {
    std::error_code error;
    return fs::symlink_status(path, error).type() != fs::file_type::not_found;
}

/// Returns whether the path exists. `variable` names it, or is null for a default, which may be missing.
bool require_named(const char* variable, const fs::path& path, ConfigSources& sources) {
    if (is_present(path)) return true;
    if (variable)
        sources.faults.push_back(fmt::format(
            "environment {}: {} does not exist; create it, or unset the variable",
            variable,
            path.string()));
    return false;
}

/// `name` is a directory, a file, or a pattern such as /etc/rabbitmq/conf.d/*.conf.
void add_directory(const char* variable, const fs::path& name, ConfigSources& sources) {
    const bool is_pattern = name.filename().string().contains('*');
    const fs::path directory = is_pattern ? name.parent_path() : name;
    const fs::path pattern = is_pattern ? name.filename() : "*.conf";
    if (!require_named(variable, directory, sources)) return;
    std::error_code error;
    std::vector<fs::path> found;
    for (fs::directory_iterator at{directory, error}, end; !error && at != end; at.increment(error))
        if (::fnmatch(pattern.c_str(), at->path().filename().c_str(), 0) == 0)
            found.push_back(at->path());
    // Reading it as a file fails in the same way, and ends the start: what it says must not be passed over.
    if (error) found.push_back(directory);
    std::sort(found.begin(), found.end());
    sources.files.insert(sources.files.end(), found.begin(), found.end());
}

fs::path with_extension(const fs::path& name, const char* extension) {
    return name.extension() == extension ? name : fs::path{name.string() + extension};
}

bool is_file(const fs::path& path) {
    std::error_code error;
    return is_present(path) && !fs::is_directory(path, error);
}

/// RabbitMQ reads a main file of Erlang terms alone. The other file may be stale, or may have restrictions.
void refuse_beside_terms(const fs::path& other, const fs::path& terms, ConfigSources& sources) {
    sources.faults.push_back(fmt::format(
        "{}: RabbitMQ does not read it beside {}; merge the two files, or remove one",
        other.string(),
        terms.string()));
}

/// As RabbitMQ finds it: NAME itself, NAME.config, which is Erlang's and stands alone, or NAME.conf.
void add_main(const char* variable, const fs::path& name, ConfigSources& sources) {
    if (is_file(name)) return sources.files.push_back(name);
    const fs::path conf = with_extension(name, ".conf");
    const fs::path terms = with_extension(name, ".config");
    if (is_present(terms) && is_present(conf)) refuse_beside_terms(conf, terms, sources);
    const fs::path& path = is_present(terms) || terms == name ? terms : conf;
    if (require_named(variable, path, sources)) sources.files.push_back(path);
}

void add_advanced(const char* variable, const fs::path& name, ConfigSources& sources) {
    const fs::path path = is_file(name) ? name : with_extension(name, ".config");
    if (!require_named(variable, path, sources)) return;
    const auto terms = std::ranges::find(sources.files, ".config", &fs::path::extension);
    if (terms == sources.files.end()) return sources.files.push_back(path);
    std::error_code error;
    if (!fs::equivalent(path, *terms, error)) refuse_beside_terms(path, *terms, sources);
}

/// Returns root for a file that cannot be examined. Reading it then reports the reason.
uid_t owner_of_file(const fs::path& file) {
    struct stat status {};
    return ::stat(file.c_str(), &status) == 0 ? status.st_uid : 0;
}

/// The main file may be in a directory such as /tmp, where any user could add settings.
void add_advanced_beside(const fs::path& main, ConfigSources& sources) {
    const fs::path path = main.parent_path() / kAdvancedFile;
    const uid_t owner = owner_of_file(path);
    if (owner == 0 || owner == ::geteuid() || owner == owner_of_file(main))
        return add_advanced(nullptr, path, sources);
    sources.faults.push_back(fmt::format(
        "{}: it has another owner than {}; change its owner, or name it in {}",
        path.string(),
        main.string(),
        kAdvancedVariable));
}

/// Adds the files in the syntax of rabbitmq.conf, and returns the path of the main one, if there is one.
fs::path add_main_files(const Image& image, const fs::path& root, ConfigSources& sources) {
    constexpr const char* kMain = "RABBITMQ_CONFIG_FILE";
    constexpr const char* kMore = "RABBITMQ_CONFIG_FILES";
    const std::string* const main = find_source(sources.environment, kMain);
    const std::string* const more = find_source(sources.environment, kMore);
    if (!main && !more && !image.is_here()) {
        if (is_present(root / kDefaultFile)) sources.files.push_back(root / kDefaultFile);
        add_directory(nullptr, root / kDefaultDirectory, sources);
        return root / kDefaultFile;
    }
    if (main)
        add_main(kMain, *main, sources);
    else if (image.is_here())
        add_main(nullptr, image.config_directory() / "rabbitmq", sources);
    fs::path path = sources.files.empty() ? fs::path() : sources.files.front();
    if (more)
        add_directory(kMore, *more, sources);
    else if (image.is_here())
        add_directory(nullptr, image.config_directory() / "conf.d", sources);
    return path;
}

void add_variables(const Image& image, ConfigSources& sources) {
    constexpr const char* kVariable = "RABBITMQ_CONF_ENV_FILE";
    const std::string* const named = find_source(sources.environment, kVariable);
    const fs::path path = named ? fs::path{*named} : image.config_directory() / "rabbitmq-env.conf";
    if (!named && !image.is_here()) return;
    if (!require_named(named ? kVariable : nullptr, path, sources)) return;
    Result<EnvironmentFile> file = run_environment_file(path, sources.environment);
    if (file.has_error()) return sources.faults.push_back(file.error().message);
    sources.environment = std::move(file->variables);
    sources.warnings.append_range(file->warnings);
    ::umask(file->umask);
}

}  // namespace

fs::path default_data_dir(const std::map<std::string, std::string>& environment) {
    for (const char* variable : kDataDirVariables)
        if (const std::string* value = find_source(environment, variable)) return *value;
    if (const Image image; image.is_here()) return image.data_dir();
    std::error_code error;
    const fs::path rabbitmq = "/var/lib/rabbitmq";
    const fs::path own = "/var/lib/leveret";
    // The broker stays with its data if RabbitMQ's directory appears or goes later.
    const bool own_has_data = fs::exists(own / "FORMAT", error);
    if (own_has_data != fs::exists(rabbitmq / "FORMAT", error))
        return own_has_data ? own : rabbitmq;
    const bool is_free =
        fs::is_directory(rabbitmq, error) && !fs::exists(rabbitmq / "mnesia", error);
    return is_free ? rabbitmq : own;
}

ConfigSources process_sources(const std::optional<fs::path>& file) {
    return find_sources(process_environment(), file, "/");
}

ConfigSources find_sources(
    std::map<std::string, std::string> environment, const std::optional<fs::path>& file,
    const fs::path& root) {
    ConfigSources sources;
    sources.environment = std::move(environment);
    const Image image(root);
    const bool in_image = image.is_here();
    add_variables(image, sources);
    if (const std::string* host = find_source(sources.environment, "HOSTNAME")) {
        const std::string* const long_names =
            find_source(sources.environment, "RABBITMQ_USE_LONGNAME");
        sources.machine.host_name =
            long_names && *long_names == "true" ? *host : host->substr(0, host->find('.'));
    }
    if (in_image) image.add_to(sources);
    if (file) sources.files.push_back(*file);
    const fs::path main = file ? *file : add_main_files(image, root, sources);
    const fs::path advanced_of_image = image.config_directory() / kAdvancedFile;
    if (const std::string* const advanced = find_source(sources.environment, kAdvancedVariable))
        add_advanced(kAdvancedVariable, *advanced, sources);
    else if (in_image && is_present(advanced_of_image))
        add_advanced(nullptr, advanced_of_image, sources);
    else if (!main.empty())
        add_advanced_beside(main, sources);
    return sources;
}

}  // namespace lvt::broker
