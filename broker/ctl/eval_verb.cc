// `eval` answers the few Erlang calls that deployment tools use in place of a command.
#include "broker/config/syntax/erlang_parser.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <iostream>
#include <iterator>

namespace lvt::broker {
namespace {

namespace json = boost::json;
using EvalResult = boost::system::result<std::string, ControlFailure>;

bool is_call(const ErlangTerm& term) {
    return term.is_pair() && term.items[1].kind == ErlangTerm::Kind::list;
}

/// Returns the string in `"a"`, `<<"a">>` or `list_to_binary("a")`.
std::optional<std::string> string_argument(const ErlangTerm& term) {
    const bool converts =
        is_call(term) && term.items[0].text == "list_to_binary" && term.items[1].items.size() == 1;
    const ErlangTerm& value = converts ? term.items[1].items.front() : term;
    if (value.kind != ErlangTerm::Kind::text) return std::nullopt;
    return value.text;
}

/// Writes a call whose arguments are atoms or calls without white space. Others become "_".
std::string call_signature(const ErlangTerm& term) {
    if (!is_call(term)) return term.kind == ErlangTerm::Kind::atom ? term.text : "_";
    std::vector<std::string> arguments;
    for (const ErlangTerm& one : term.items[1].items) arguments.push_back(call_signature(one));
    return fmt::format("{}({})", term.items[0].text, fmt::join(arguments, ","));
}

std::string node_atom(const std::string& name) {
    const bool plain = std::ranges::all_of(
        name, [](unsigned char c) { return c == '@' || c == '_' || std::isalnum(c) != 0; });
    return plain ? name : fmt::format("'{}'", name);
}

EvalResult eval_login(VerbContext& context, const std::string& user, const std::string& password) {
    const auto answer = context.ask(
        "authenticate_user", {{"args", json::array{json::value(user), json::value(password)}}});
    // Puppet looks for the word "refused", so the answers leave out the name of the user.
    if (answer.has_value()) return std::string("{ok,{user,[{rabbit_auth_backend_internal,none}]}}");
    if (answer.error().exit_code != kExitData) return answer.error();
    return std::string("{refused,\"invalid credentials\"}");
}

/// `key` names a list of nodes in cluster_status. `others` leaves this node out.
EvalResult eval_nodes(VerbContext& context, const char* key, bool others = false) {
    const auto status = context.ask("cluster_status");
    if (status.has_error()) return status.error();
    std::vector<std::string> names;
    for (const json::value& name : status->at(key).as_array())
        if (!others || cell_text(name) != context.node) names.push_back(node_atom(cell_text(name)));
    return fmt::format("[{}]", fmt::join(names, ","));
}

EvalResult eval_cluster_size(VerbContext& context) {
    const auto size = context.ask("cluster_size");
    if (size.has_error()) return size.error();
    return cell_text(size->at("reached"));
}

/// Returns nothing if the call is none of the known ones.
std::optional<EvalResult> evaluate_call(VerbContext& context, const ErlangTerm& call) {
    const std::vector<ErlangTerm>& arguments = call.items[1].items;
    if (call.items[0].text == "rabbit_access_control:check_user_pass_login") {
        if (arguments.size() != 2) return std::nullopt;
        const auto user = string_argument(arguments[0]);
        const auto password = string_argument(arguments[1]);
        if (!user || !password) return std::nullopt;
        return eval_login(context, *user, *password);
    }
    const std::string signature = call_signature(call);
    const auto is = [&signature](std::initializer_list<std::string_view> forms) {
        return std::ranges::find(forms, signature) != forms.end();
    };
    json::object& status = context.status;
    if (is({"rabbit_nodes:reached_target_cluster_size()"})) return eval_cluster_size(context);
    if (is({"node()", "erlang:node()"})) return node_atom(context.node);
    if (is({"nodes()", "erlang:nodes()"})) return eval_nodes(context, "running_nodes", true);
    if (is({"rabbit_nodes:list_running()",
            "rabbit_nodes:all_running()",
            "rabbit_mnesia:cluster_nodes(running)"}))
        return eval_nodes(context, "running_nodes");
    if (is({"rabbit_nodes:list_members()",
            "rabbit_nodes:all()",
            "rabbit_mnesia:cluster_nodes(all)"}))
        return eval_nodes(context, "disk_nodes");
    if (is({"rabbit:is_running()", "rabbit:is_booted()", "rabbit_nodes:is_running(node(),rabbit)"}))
        return fmt::format(
            "{}", status["app_running"] == json::value(true) && status["booting"] != true);
    if (is({"os:getpid()"})) return fmt::format("\"{}\"", cell_text(status["pid"]));
    if (is({"rabbit_mnesia:dir()", "rabbit:data_dir()"}))
        return fmt::format("\"{}\"", cell_text(status["data_dir"]));
    if (is({"application:get_env(rabbit,plugins_dir)"})) return std::string("undefined");
    return std::nullopt;
}

int run_eval(VerbContext& context) {
    const std::vector<std::string>& args = context.options.args;
    const std::string expression =
        args.empty() ? std::string(std::istreambuf_iterator<char>(std::cin), {}) : args.front();
    const Result<ErlangTerm> term = parse_erlang_calls(expression);
    const std::optional<EvalResult> value =
        term.has_value() && is_call(*term) ? evaluate_call(context, *term) : std::nullopt;
    if (!value)
        return complain(
            context, {"eval is not supported: the broker has no Erlang runtime", kExitUnavailable});
    if (value->has_error()) return complain(context, value->error());
    context.out << **value << '\n';
    return 0;
}

constexpr CtlVerb kEvalVerbs[] = {
    {{"eval", "<expression>", 0, kAnyNumber},
     {VerbGroup::other,
      "Answers the Erlang calls that deployment tools make, and refuses all others",
      "'node().'"},
     "",
     {.run = run_eval, .app = App::any}},
};

}  // namespace

std::span<const CtlVerb> eval_verbs() { return kEvalVerbs; }

}  // namespace lvt::broker
