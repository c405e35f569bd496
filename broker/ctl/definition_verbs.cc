// Verbs that export and import definitions.
#include "broker/config/host/text_file.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/text_encoding.h"
#include "protocol/base/utf8.h"

#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <strings.h>

#include <filesystem>
#include <fstream>
#include <iostream>
#include <iterator>

namespace lvt::broker {
namespace {

namespace json = boost::json;

/// The broker accepts at most this much in one request.
constexpr std::size_t kImportBytesMax = 64 * 1024 * 1024;

boost::system::result<json::value, ControlFailure> ask_about_definitions(
    VerbContext& context, json::array args) {
    return context.client.ask(
        context.options.verb,
        {{"vhost", context.options.vhost}, {"args", std::move(args)}},
        context.timeout(kDefaultTimeout));
}

int run_export(VerbContext& context) {
    const std::string path = context.options.args.front();
    if (path != "-")
        context.banner(fmt::format("Exporting definitions in JSON to a file at \"{}\" ...", path));
    const auto answer = ask_about_definitions(context, {});
    if (answer.has_error()) return complain(context, answer.error());
    const std::string text = json::serialize(*answer);
    if (path == "-") {
        if (context.options.formatter == Formatter::json)
            print_message(context.out, text, context.options);
        else
            context.out << text;
        return 0;
    }
    std::ofstream file(path, std::ios::binary | std::ios::trunc);
    file << text;
    file.close();
    if (file) return 0;
    return complain(context, {fmt::format("cannot write {}", path), kExitSoftware});
}

/// Prints what an import left out or changed. Neither --quiet nor --silent hides it.
int finish_with_warnings(VerbContext& context, const json::array& warnings) {
    for (const json::value& line : warnings) context.err << "Warning: " << cell_text(line) << '\n';
    context.banner("Imported the definitions, except as the warnings say.");
    if (context.options.formatter == Formatter::json)
        context.out << json::serialize(json::object{
                           {"node", context.node}, {"result", "ok"}, {"warnings", warnings}})
                    << '\n';
    return 0;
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
    std::string_view encoding = foreign_encoding(text);
    if (encoding.empty() && !is_utf8(text)) encoding = "no UTF-8";
    if (!encoding.empty())
        return complain(
            context, {fmt::format("{} is {}; save it as UTF-8", path, encoding), kExitData});
    json::array args;
    args.emplace_back(text);
    const auto answer = ask_about_definitions(context, std::move(args));
    if (answer.has_error()) return complain(context, answer.error());
    if (const json::object* const outcome = answer->if_object())
        return finish_with_warnings(context, outcome->at("warnings").as_array());
    context.banner(
        "Successfully started definition import. This process is asynchronous and can take some "
        "time.");
    return finish(context);
}

std::optional<ArgumentFault> check_definitions_format(const CtlOptions& options) {
    const std::string format = options.has("format") ? options.given.at("format") : "json";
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

constexpr std::string_view kImportOptions[] = {"format", "skip-if-unchanged"};
constexpr std::string_view kExportOptions[] = {"format"};

constexpr Verb kDefinitionVerbs[] = {
    {.name = "export_definitions",
     .usage = "<file_path | \"-\"> [--format json] [--timeout <timeout>]",
     .help = "Exports definitions in JSON",
     .args_min = 1,
     .args_max = 1,
     .run = run_export,
     .options = kExportOptions,
     .check = check_export},
    {.name = "import_definitions",
     .usage = "<file_path | \"-\"> [--format json] [--skip-if-unchanged] [--timeout "
              "<timeout>]",
     .help = "Imports definitions in JSON from a file",
     .args_max = 1,
     .run = run_import,
     .options = kImportOptions,
     .check = check_import},
};

}  // namespace

std::span<const Verb> definition_verbs() { return kDefinitionVerbs; }

}  // namespace lvt::broker
