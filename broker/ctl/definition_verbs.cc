// Verbs that export and import definitions.
#include "broker/config/host/text_file.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/text.h"
#include "protocol/base/text_encoding.h"
#include "protocol/base/utf8.h"

#include <boost/json/serialize.hpp>
#include <fcntl.h>
#include <fmt/format.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <iostream>
#include <iterator>

namespace lvt::broker {
namespace {

namespace json = boost::json;

/// The broker accepts at most this much in one request.
constexpr std::size_t kImportBytesMax = 64 * 1024 * 1024;

int run_export(VerbContext& context) {
    if (context.options.args.front() != "-")
        context.banner(context.expand("Exporting definitions in JSON to a file at \"{0}\" ..."));
    return send_request(context);
}

/// Only the owner may read the file afterwards, also if it has existed. A pipe or a device keeps its
/// mode.
bool write_private_file(const std::string& path, std::string_view text) {
    constexpr mode_t kMode = S_IRUSR | S_IWUSR;
    const OwnedFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, kMode));
    struct stat status{};
    if (::fstat(file.get(), &status) != 0) return false;
    if (S_ISREG(status.st_mode) &&
        (::fchmod(file.get(), kMode) != 0 || ::ftruncate(file.get(), 0) != 0))
        return false;
    while (!text.empty()) {
        const ssize_t written = ::write(file.get(), text.data(), text.size());
        if (written < 0) return false;
        text.remove_prefix(static_cast<std::size_t>(written));
    }
    return true;
}

int write_export(VerbContext& context, json::value& definitions) {
    const std::string& path = context.options.args.front();
    const std::string text = shown_json(definitions);
    if (path == "-") {
        if (context.wants_json()) return context.print(text);
        context.out << text;
        return 0;
    }
    if (write_private_file(path, text)) return 0;
    return complain(context, {fmt::format("cannot write {}", path), kExitSoftware});
}

/// Prints what an import left out or changed. Neither --quiet nor --silent hides it.
int print_import(VerbContext& context, json::value& reply) {
    if (!reply.is_object()) {
        context.banner(
            "Successfully started definition import. This process is asynchronous and can take "
            "some time.");
        return finish(context);
    }
    const json::array& warnings = reply.at("warnings").as_array();
    for (const json::value& line : warnings) context.err << "Warning: " << shown_text(line) << '\n';
    context.banner("Imported the definitions, except as the warnings say.");
    if (!context.wants_json()) return 0;
    return context.print_json({{"node", context.node}, {"result", "ok"}, {"warnings", warnings}});
}

int run_import(VerbContext& context) {
    if (context.options.has("skip-if-unchanged"))
        context.err << "Warning: --skip-if-unchanged has no effect: the file is always imported\n";
    const std::string path = context.options.args.empty() ? "-" : context.options.args.front();
    std::string text;
    if (path == "-") {
        context.banner("Importing definitions in JSON from standard input ...");
        text.assign(std::istreambuf_iterator<char>(std::cin), {});
    } else {
        context.banner(
            fmt::format("Importing definitions in JSON from a file at \"{}\" ...", path));
        Result<std::string> read = read_text_file(path, kImportBytesMax);
        if (read.has_error())
            return complain(
                context, {fmt::format("cannot read {}", read.error().message), kExitData});
        text = std::move(*read);
    }
    if (has_wide_characters(text) || !is_utf8(text))
        return complain(context, {fmt::format("{} {}", path, kNotUtf8), kExitData});
    const std::string vhost = context.options.vhost_given ? context.options.vhost : "";
    ControlReply reply = context.client.send(
        "POST /definitions?vhost=" + percent_encoded(vhost),
        std::move(text),
        context.timeout(kDefaultTimeout));
    if (reply.has_value()) return print_import(context, *reply);
    ControlFailure failure = reply.error();
    if (failure.status == 400) failure.exit_code = kExitUnavailable;
    return complain(context, failure);
}

std::optional<ArgumentFault> check_definitions_format(const CtlOptions& options) {
    const std::string format = options.value_or("format", "json");
    if (::strcasecmp(format.c_str(), "json") == 0) return std::nullopt;
    return ArgumentFault{
        fmt::format("Bad argument: Format '{}' is not supported, only json is", format), kExitData};
}

std::optional<ArgumentFault> check_import(const CtlOptions& options) {
    if (auto fault = check_definitions_format(options)) return fault;
    if (options.args.empty() || options.args.front() == "-") return std::nullopt;
    std::error_code error;
    if (std::filesystem::exists(options.args.front(), error)) return std::nullopt;
    return ArgumentFault{
        fmt::format("Bad argument: File {} does not exist", options.args.front()), kExitData};
}

std::optional<ArgumentFault> check_export(const CtlOptions& options) {
    if (auto fault = check_definitions_format(options)) return fault;
    const std::filesystem::path directory =
        std::filesystem::path(options.args.front()).parent_path();
    std::error_code error;
    if (directory.empty() || std::filesystem::is_directory(directory, error)) return std::nullopt;
    return ArgumentFault{
        fmt::format("Bad argument: Directory {} does not exist", directory.string()), kExitData};
}

constexpr CtlVerb kDefinitionVerbs[] = {
    {{"export_definitions",
      "<file_path | \"-\"> [--format json] [--timeout <timeout>]",
      1,
      1,
      "format"},
     {VerbGroup::data, "Exports definitions in JSON", "definitions.json"},
     "",
     {.route = "GET /definitions",
      .print = write_export,
      .run = run_export,
      .check = check_export}},
    {{"import_definitions",
      "<file_path | \"-\"> [--format json] [--skip-if-unchanged] [--timeout <timeout>]",
      0,
      1,
      "format skip-if-unchanged"},
     {VerbGroup::data, "Imports definitions in JSON from a file", "-"},
     "",
     {.run = run_import, .check = check_import}},
};

}  // namespace

std::span<const CtlVerb> definition_verbs() { return kDefinitionVerbs; }

}  // namespace lvt::broker
