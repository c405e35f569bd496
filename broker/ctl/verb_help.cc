// Writes the help of `leveret ctl` from the table of verbs. The completions for shells read this
// text: a line that begins with three spaces and a word offers that word.
#include "broker/ctl/verb.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace lvt::broker {
namespace {

/// The index is a VerbGroup.
constexpr std::array kGroupTitles{
    "Status and log",
    "Queues, exchanges and messages",
    "Clients",
    "Health checks",
    "Start, stop and limits of this node",
    "Backups and data",
    "Users and virtual hosts",
    "Policies, parameters, shovels and federation",
    "Cluster",
    "Replicated queues and streams",
    "Encryption and compatibility with RabbitMQ"};

constexpr std::string_view kCommonOptions = R"(
Options of all commands:

   --data-dir <dir>              Names the broker by its data directory
   -p, --vhost <vhost>           Selects the virtual host, which is / by default
   --formatter <table|json|csv>  Selects the form of the result
   -t, --timeout <seconds>       Gives up after this time
   -n, --node <node>             Fails unless the broker is that node
   -q, --quiet                   Leaves out the line that says what is being done
   -s, --silent                  Also leaves out the names of the columns
   --dry-run                     Checks the arguments, and changes nothing
)";

}  // namespace

std::string_view group_title(VerbGroup group) {
    return kGroupTitles.at(static_cast<std::size_t>(group));
}

std::vector<VerbOption> options_of(const CtlVerb& verb) {
    std::vector<VerbOption> options;
    for (const std::string& name : names_in(verb.options))
        for (const VerbOption& option : kVerbOptions)
            if (option.name == name) options.push_back(option);
    return options;
}

void print_usage(std::ostream& out, const std::string& program) {
    out << "\nUsage\n\n"
        << program
        << " [--data-dir <dir>] [--node <node>] [--timeout <timeout>] [--quiet] [--silent] "
           "<command> [<command options>]\n\nAvailable commands:\n";
    for (std::size_t group = 0; group < kGroupTitles.size(); ++group) {
        out << '\n' << kGroupTitles.at(group) << ":\n\n";
        for (const CtlVerb& verb : verbs())
            if (static_cast<std::size_t>(verb.help.group) == group)
                out << fmt::format("   {:<37} {}\n", verb.name, verb.help.summary);
    }
    out << kCommonOptions
        << fmt::format(
               "\nUse '{} help <command>' to learn more about a specific command\n", program);
}

void print_usage_of(std::ostream& out, const std::string& program, const CtlVerb& verb) {
    out << fmt::format(
        "\nUsage\n\n{} [--data-dir <dir>] [--node <node>] [--quiet] {}{}{} [--timeout <timeout>] "
        "[--formatter <table|json|csv>]\n",
        program,
        verb.name,
        verb.usage.empty() ? "" : " ",
        verb.usage);
    if (verb.action.columns.empty()) return;
    out << "\nColumns:\n\n";
    for (const std::string& column : names_in(verb.action.columns)) out << "   " << column << '\n';
}

void print_help_of(std::ostream& out, const std::string& program, const CtlVerb& verb) {
    print_usage_of(out, program, verb);
    out << '\n' << verb.help.summary << ".\n";
    const std::vector<VerbOption> options = options_of(verb);
    if (!options.empty()) out << "\nOptions:\n\n";
    for (const VerbOption& option : options) {
        const std::string flags =
            fmt::format("{}{}", option.flags, option.takes_value ? " <value>" : "");
        out << fmt::format("   {:<29} {}\n", flags, option.help);
    }
    const std::string_view example = verb.help.example;
    out << kCommonOptions
        << fmt::format(
               "\nExample:\n\n{} {}{}{}\n",
               program,
               verb.name,
               example.empty() ? "" : " ",
               example);
}

}  // namespace lvt::broker
