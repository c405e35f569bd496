// The verbs of `leveret ctl`.
#pragma once

#include "broker/config/compatibility.h"
#include "broker/ctl/control_client.h"
#include "broker/ctl/ctl_options.h"
#include "broker/ctl/exit_codes.h"
#include "broker/ctl/verb_options.h"
#include "protocol/base/assert.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include <ostream>
#include <span>
#include <string>
#include <string_view>

namespace lvt::broker {

/// For what asks a broker a question, unless -t says otherwise.
inline constexpr Milliseconds kDefaultTimeout{60'000};
/// As many arguments as there are.
inline constexpr std::size_t kAnyNumber = 1000;

struct CtlVerb;

/// What a verb works with. `client` is connected; `node` is the name of the node that answers.
struct VerbContext {
    const CtlVerb& verb;
    const CtlOptions& options;
    const ControlClient& client;
    std::string node;
    boost::json::object status;
    std::ostream& out;
    std::ostream& err;
    /// The output is a part of `report`, which operators pass on, so it must hold no secrets.
    bool is_report = false;

    /// -t, or the verb's default; nothing = without end.
    std::optional<Milliseconds> timeout(Milliseconds fallback) const;
    /// Sends a request. In `route`, {0}, {1}, {2}, {node} and {vhost} become parts of a path.
    ControlReply ask(
        std::string_view route, const boost::json::object& body = {},
        Milliseconds fallback = kDefaultTimeout) const;
    /// Returns false if the broker answers the GET of this path with 404.
    bool exists(std::string_view path) const;
    /// Replaces {0}, {1} and {2} with the operands, and {node}, {vhost} and {reply}.
    std::string expand(std::string_view pattern, const boost::json::value& reply = {}) const;
    bool wants_json() const { return options.formatter == Formatter::json; }

    /// Prints the line that says what is being done, unless it is unwanted.
    void banner(const std::string& line) const;
    // These print a verb's result, and return the exit code 0.
    int print(const std::string& message) const;
    int print_json(const boost::json::value& value) const;
    /// Prints JSON with "node", "result" and "value".
    int print_result(const boost::json::value& value) const;
    /// The names in `columns` are separated by spaces.
    int print_table(const boost::json::array& rows, std::string_view columns) const;
};

/// Why a verb's arguments are refused.
struct ArgumentFault {
    std::string text;
    int exit_code = kExitUsage;
};

/// Boost calls this if a result with this error is read as a value.
[[noreturn]] inline void throw_exception_from_error(
    const ArgumentFault& fault, const boost::source_location& at) {
    fail_assertion(fault.text.c_str(), at.file_name(), static_cast<int>(at.line()));
}

/// The state of the app (stop_app, start_app) in which a verb works.
enum class App : std::uint8_t { running, stopped, any };

// In a verb's row, a list of names is one string with spaces.

struct VerbSyntax {
    std::string_view name;
    /// Behind the name in a usage line.
    std::string_view usage = {};
    std::size_t args_min = 0;
    std::size_t args_max = 0;
    /// Lists the keys of CtlOptions::given that the verb accepts.
    std::string_view options = {};
};

/// Without `run` and `run_alone`, a verb is one call of send_request().
struct VerbAction {
    /// It is a method and a path below /api, as a pattern for VerbContext::ask().
    std::string_view route = {};
    /// Lists the fields of the request's body. "a=1" sends the operand 1 as the string "a", and
    /// "a:1" parses it as JSON. "--a-b" sends that option as "a_b", if it is given.
    std::string_view sends = {};
    /// The message after a success. It is a pattern for VerbContext::expand().
    std::string_view outcome = {};
    /// Lists the columns of a reply that is a table, if the user cannot choose them.
    std::string_view table = {};
    // The functions return the exit code. The first two print the reply.
    int (*print)(VerbContext& context, boost::json::value& reply) = nullptr;
    int (*print_list)(VerbContext& context, boost::json::array& reply) = nullptr;
    int (*run)(VerbContext& context) = nullptr;
    /// Replaces `run` for a verb that needs no running broker.
    int (*run_alone)(const CtlOptions& options, std::ostream& out, std::ostream& err) = nullptr;
    /// Checks more than the number of the operands.
    std::optional<ArgumentFault> (*check)(const CtlOptions& options) = nullptr;
    /// Rewords a failed request, or takes it for a success. The default is explain_vhost().
    ControlReply (*explain)(VerbContext& context, const ControlFailure& failure) = nullptr;
    /// Lists the columns that `help` shows. If the verb takes any number of operands, they choose
    /// among these.
    std::string_view columns = {};
    /// So many of the first columns are the default; 0 means all.
    std::size_t columns_shown = 0;
    App app = App::running;
    /// rabbitmqctl prints errors that start with this without the heading "Error:".
    std::string_view bare_errors = {};
};

/// The sections of the help, in their order.
enum class VerbGroup : std::uint8_t {
    basics,
    queues,
    clients,
    checks,
    node,
    data,
    access,
    policies,
    cluster,
    replicas,
    other,
};

struct VerbHelp {
    VerbGroup group = VerbGroup::other;
    std::string_view summary;
    /// These words follow the verb in its example, quoted for a shell.
    std::string_view example = {};
};

struct CtlVerb : VerbSyntax {
    VerbHelp help;
    /// The line that precedes the action. It is a pattern for VerbContext::expand().
    std::string_view banner = {};
    VerbAction action = {};
};

[[nodiscard]] std::span<const CtlVerb> verbs();
// Its parts.
[[nodiscard]] std::span<const CtlVerb> check_verbs();
[[nodiscard]] std::span<const CtlVerb> list_verbs();
[[nodiscard]] std::span<const CtlVerb> operate_verbs();
[[nodiscard]] std::span<const CtlVerb> admin_verbs();
[[nodiscard]] std::span<const CtlVerb> definition_verbs();
[[nodiscard]] std::span<const CtlVerb> cluster_verbs();
[[nodiscard]] std::span<const CtlVerb> node_verbs();
[[nodiscard]] std::span<const CtlVerb> wait_verbs();
[[nodiscard]] std::span<const CtlVerb> deprecated_verbs();
[[nodiscard]] std::span<const CtlVerb> drain_verbs();
[[nodiscard]] std::span<const CtlVerb> route_verbs();
[[nodiscard]] std::span<const CtlVerb> link_verbs();
[[nodiscard]] std::span<const CtlVerb> message_verbs();
[[nodiscard]] std::span<const CtlVerb> quorum_verbs();
[[nodiscard]] std::span<const CtlVerb> stream_verbs();
[[nodiscard]] std::span<const CtlVerb> diagnostic_verbs();
[[nodiscard]] std::span<const CtlVerb> encryption_verbs();
[[nodiscard]] std::span<const CtlVerb> eval_verbs();
[[nodiscard]] std::span<const CtlVerb> script_verbs();
[[nodiscard]] const CtlVerb* find_verb(std::string_view name);
/// Returns why the broker lacks this verb of RabbitMQ, or an empty string for any other word.
[[nodiscard]] std::string_view why_absent(std::string_view verb);

[[nodiscard]] std::string_view group_title(VerbGroup group);
[[nodiscard]] std::vector<VerbOption> options_of(const CtlVerb& verb);
/// Lists all verbs by group.
void print_usage(std::ostream& out, const std::string& program);
/// Prints the verb's syntax and columns, as after a wrong command line.
void print_usage_of(std::ostream& out, const std::string& program, const CtlVerb& verb);
/// Prints that, and also the verb's purpose, options and example.
void print_help_of(std::ostream& out, const std::string& program, const CtlVerb& verb);

/// Prints the banner of `context.verb`, and runs its action. Returns the exit code.
int run_verb(VerbContext& context);
/// Returns the broker's refusal if -p names a virtual host that does not exist.
std::optional<ControlFailure> fault_of_vhost(const VerbContext& context);
/// Names the virtual host if the request has failed because that does not exist.
ControlReply explain_vhost(VerbContext& context, const ControlFailure& failure);
/// Explains a failed change of a policy, a limit, a parameter or a virtual host.
ControlReply explain_definition(VerbContext& context, const ControlFailure& failure);
/// Explains a failed request about the replicas of a queue.
ControlReply explain_replicas(VerbContext& context, const ControlFailure& failure);
/// Explains a failed request whose first operand is a user.
ControlReply explain_user(VerbContext& context, const ControlFailure& failure);
/// Sends the verb's request with `body` and the fields that its row names. `route` replaces the
/// row's, unless it is empty.
ControlReply request_of(
    VerbContext& context, boost::json::object body = {}, std::string_view route = {});
/// Does that, and prints the reply.
int send_request(VerbContext& context, boost::json::object body = {}, std::string_view route = {});
/// Replaces the JSON in a column with its text, as rabbitmqctl lists it.
void serialize_column(boost::json::array& rows, std::string_view column);
/// Runs a health check of the API, and returns its report whether it passes or not.
ControlReply health_check(const VerbContext& context, std::string_view path);
[[nodiscard]] bool has_passed(const boost::json::value& report);
/// Waits until the broker accepts clients.
std::optional<ControlFailure> await_startup(const ControlClient& client, Milliseconds timeout);
/// Returns the RabbitMQ version whose exit codes the broker's configuration asks for.
[[nodiscard]] Compatibility compatibility_of(const VerbContext& context);
/// Lists the columns that the command line asks for.
int run_listing(VerbContext& context);
/// Lists the connections whose protocol's name contains `protocol`.
int list_connections_of(VerbContext& context, std::string_view protocol);

/// Reads a list of a verb's row.
[[nodiscard]] std::vector<std::string> names_in(std::string_view list);
/// The columns that the command line asks for.
[[nodiscard]] std::vector<std::string> columns_of(const CtlVerb& verb, const CtlOptions& options);
/// "name,messages" is two columns.
[[nodiscard]] std::vector<std::string> split_columns(const std::vector<std::string>& args);

/// Returns a fault if one of these options has a value that is not a count.
[[nodiscard]] std::optional<ArgumentFault> check_counts(
    const CtlOptions& options, std::string_view names);
[[nodiscard]] std::optional<ArgumentFault> check_memory_unit(const CtlOptions& options);
/// Returns the count that an option gives, or `fallback`.
[[nodiscard]] std::int64_t count_option(
    const CtlOptions& options, const std::string& name, std::int64_t fallback = 0);

/// Says on `err` what went wrong. Answers the exit code.
int complain(VerbContext& context, const ControlFailure& failure);
/// The verb is done and has nothing to say: "result": "ok" where JSON is wanted.
int finish(VerbContext& context);
/// Prints the field "warnings" of a reply.
void warn(VerbContext& context, const boost::json::value& reply);
int print_warnings(VerbContext& context, boost::json::value& reply);

}  // namespace lvt::broker
