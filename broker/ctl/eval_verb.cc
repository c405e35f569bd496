// `eval` answers the few Erlang calls that deployment tools use in place of a command.
#include "broker/config/syntax/erlang_parser.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/text.h"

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
        fmt::format("POST /ctl/users/{}/login", percent_encoded(user)), {{"password", password}});
    // Puppet looks for the word "refused", so the answers leave out the name of the user.
    if (answer.has_value()) return std::string("{ok,{user,[{rabbit_auth_backend_internal,none}]}}");
    if (answer.error().exit_code != kExitData) return answer.error();
    return std::string("{refused,\"invalid credentials\"}");
}

/// `key` names a list of nodes in cluster_status. `others` leaves this node out.
EvalResult eval_nodes(VerbContext& context, const char* key, bool others = false) {
    LVT_TRY_ASSIGN(const auto status, context.ask("GET /ctl/cluster"));
    std::vector<std::string> names;
    for (const json::value& name : status.at(key).as_array())
        if (!others || cell_text(name) != context.node) names.push_back(node_atom(cell_text(name)));
    return fmt::format("[{}]", fmt::join(names, ","));
}

EvalResult eval_cluster_size(VerbContext& context) {
    LVT_TRY_ASSIGN(const auto size, health_check(context, "reached-target-cluster-size"));
    return fmt::to_string(has_passed(size));
}

std::string alarm_term(const json::value& alarm) {
    return fmt::format(
        "{{resource_limit,{},{}}}",
        string_field(alarm, "resource"),
        node_atom(string_field(alarm, "node")));
}

std::string listener_term(const json::value& listener) {
    return fmt::format(
        "{{listener,{},{},\"{}\",{}}}",
        node_atom(string_field(listener, "node")),
        node_atom(string_field(listener, "protocol")),
        string_field(listener, "interface"),
        count_field(listener, "port"));
}

EvalResult eval_list(
    const json::object& status, std::string_view key, std::string (*term_of)(const json::value&)) {
    std::vector<std::string> terms;
    for (const json::value& row : array_field(status, key)) terms.push_back(term_of(row));
    return fmt::format("[{}]", fmt::join(terms, ","));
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
    if (is({"rabbit:is_running()",
            "rabbit:is_booted()",
            "rabbit:is_running(node())",
            "rabbit:is_booted(node())",
            "rabbit_nodes:is_running(node(),rabbit)"}))
        return fmt::format(
            "{}", status["app_running"] == json::value(true) && status["booting"] != true);
    if (is({"rabbit:alarms()"})) return eval_list(status, "node_alarms", alarm_term);
    if (is({"rabbit_networking:active_listeners()"}))
        return eval_list(status, "listeners", listener_term);
    if (is({"os:getpid()"})) return fmt::format("\"{}\"", cell_text(status["pid"]));
    if (is({"rabbit_mnesia:dir()", "rabbit:data_dir()"}))
        return fmt::format("\"{}\"", cell_text(status["data_dir"]));
    if (is({"application:get_env(rabbit,plugins_dir)"})) return std::string("undefined");
    return std::nullopt;
}

ControlFailure no_erlang() {
    return {"eval is not supported: the broker has no Erlang runtime", kExitUnavailable};
}

/// Evaluates a known call, an atom, or a list or tuple of these. Equal values have the same text.
EvalResult evaluate_term(VerbContext& context, const ErlangTerm& term) {
    if (is_call(term)) return evaluate_call(context, term).value_or(no_erlang());
    if (term.kind == ErlangTerm::Kind::atom) return node_atom(term.text);
    if (term.is_scalar()) return no_erlang();
    std::vector<std::string> items;
    for (const ErlangTerm& item : term.items) {
        EvalResult value = evaluate_term(context, item);
        if (value.has_error()) return value;
        items.push_back(std::move(*value));
    }
    const std::string text = fmt::to_string(fmt::join(items, ","));
    return term.kind == ErlangTerm::Kind::list ? "[" + text + "]" : "{" + text + "}";
}

/// Finds `word` outside of all quotes and brackets.
std::size_t find_operator(std::string_view text, std::string_view word) {
    int depth = 0;
    char quote = 0;
    for (std::size_t at = 0; at < text.size(); ++at) {
        const char one = text[at];
        if (quote != 0) {
            if (one == '\\') ++at;
            if (one == quote) quote = 0;
        } else if (depth == 0 && text.substr(at).starts_with(word)) {
            return at;
        } else if (one == '"' || one == '\'') {
            quote = one;
        } else {
            depth += std::string_view("([{").contains(one) ? 1 : 0;
            depth -= std::string_view(")]}").contains(one) ? 1 : 0;
        }
    }
    return std::string_view::npos;
}

EvalResult evaluate_operand(VerbContext& context, std::string_view text) {
    const Result<ErlangTerm> term = parse_erlang_calls(text);
    return term.has_value() ? evaluate_term(context, *term) : no_erlang();
}

/// Evaluates a term, or a comparison or match of two.
EvalResult evaluate_expression(VerbContext& context, std::string_view text) {
    for (const std::string_view word : {"=:=", "=/=", "==", "/=", "="}) {
        const std::size_t at = find_operator(text, word);
        if (at == std::string_view::npos) continue;
        EvalResult left = evaluate_operand(context, text.substr(0, at));
        if (left.has_error()) return left;
        EvalResult right = evaluate_operand(context, text.substr(at + word.size()));
        if (right.has_error()) return right;
        if (word != "=") return fmt::to_string((*left == *right) != word.contains('/'));
        if (*left == *right) return right;
        return ControlFailure{fmt::format("{{:badmatch, {}}}", *right), kExitSoftware};
    }
    return evaluate_operand(context, text);
}

int run_eval(VerbContext& context) {
    const std::vector<std::string>& args = context.options.args;
    const std::string expression =
        args.empty() ? std::string(std::istreambuf_iterator<char>(std::cin), {}) : args.front();
    for (std::string_view rest = expression;;) {
        const std::size_t comma = find_operator(rest, ",");
        const EvalResult value = evaluate_expression(context, rest.substr(0, comma));
        if (value.has_error()) return complain(context, value.error());
        if (comma == std::string_view::npos) {
            context.out << shown_lines(*value) << '\n';
            return 0;
        }
        rest.remove_prefix(comma + 1);
    }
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
