#include "broker/sqs/auth/access_policy.h"

#include "protocol/base/text.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <cctype>

namespace lvt::sqs {

namespace json = boost::json;
using broker::Right;

namespace {

struct PolicyAction {
    ByteView name;
    /// It is empty if the action needs no permission.
    std::optional<Right> right;
    /// AddPermission accepts this action.
    bool shared = false;
};
constexpr PolicyAction kPolicyActions[] = {
    {"SendMessage", Right::write, true},
    {"ReceiveMessage", Right::read, true},
    {"DeleteMessage", Right::read, true},
    {"ChangeMessageVisibility", Right::read, true},
    {"GetQueueAttributes", Right::read, true},
    {"GetQueueUrl", std::nullopt, true},
    {"ListQueueTags", Right::read},
    {"ListDeadLetterSourceQueues", Right::read},
    {"PurgeQueue", Right::read},
    {"StartMessageMoveTask", Right::read},
    {"ListMessageMoveTasks", Right::read},
    {"CancelMessageMoveTask", Right::read},
    {"CreateQueue", Right::configure},
    {"DeleteQueue", Right::configure},
    {"SetQueueAttributes", Right::configure},
    {"TagQueue", Right::configure},
    {"UntagQueue", Right::configure},
    {"AddPermission", Right::configure},
    {"RemovePermission", Right::configure},
    {"ListQueues", std::nullopt},
};

/// These condition keys describe where a service got its message from.
constexpr ByteView kSourceKeys[] = {
    "aws:sourcearn", "aws:sourceaccount", "aws:sourceowner", "aws:sourceorgid"};
/// These operators are false if the request lacks the key.
constexpr ByteView kOperators[] = {
    "stringequals", "stringequalsignorecase", "stringlike", "arnequals", "arnlike"};

template <class List>
bool is_among(const List& list, const Bytes& word) {
    return std::find(std::begin(list), std::end(list), ByteView(word)) != std::end(list);
}

ApiError invalid_policy() {
    return {ErrorCode::invalid_attribute_value, "Invalid value for the parameter Policy."};
}

ApiError inexpressible(const json::object& statement, ByteView what) {
    const json::value* const label = statement.if_contains("Sid");
    const auto* const text = label ? label->if_string() : nullptr;
    return {
        ErrorCode::unsupported_operation,
        fmt::format(
            "Policy, statement '{}': this broker's permissions cannot say {}; see docs/sqs.md.",
            text ? ByteView(*text) : ByteView(),
            what)};
}

/// Reads a string or a list of strings. Returns nothing for any other value.
std::optional<std::vector<Bytes>> words_of(const json::value* value) {
    std::vector<Bytes> out;
    if (!value) return out;
    if (const auto* const text = value->if_string()) return std::vector{Bytes(*text)};
    const auto* const list = value->if_array();
    if (!list) return std::nullopt;
    for (const json::value& one : *list) {
        const auto* const text = one.if_string();
        if (!text) return std::nullopt;
        out.emplace_back(*text);
    }
    return out;
}

/// Returns the actions that match a pattern such as "sqs:SendMessage", "SQS:*" or "sqs:Get*".
std::vector<const PolicyAction*> actions_of(ByteView pattern) {
    Bytes wanted = lower_case(pattern);
    if (wanted.starts_with("sqs:")) wanted.erase(0, 4);
    const bool any = wanted.ends_with('*');
    if (any) wanted.pop_back();
    std::vector<const PolicyAction*> out;
    for (const PolicyAction& one : kPolicyActions) {
        const Bytes name = lower_case(one.name);
        if (any ? name.starts_with(wanted) : name == wanted) out.push_back(&one);
    }
    return out;
}

bool is_account(ByteView text) {
    return !text.empty() &&
           std::all_of(text.begin(), text.end(), [](unsigned char c) { return std::isdigit(c); });
}

/// Returns "shop" for "arn:aws:iam::000000000000:user/team/shop", an empty string for an account,
/// and nothing for any other principal.
std::optional<Bytes> user_of_principal(ByteView principal) {
    if (is_account(principal)) return Bytes();
    constexpr ByteView beginning = "arn:aws:iam::";
    if (!principal.starts_with(beginning)) return std::nullopt;
    principal.remove_prefix(beginning.size());
    const std::size_t colon = principal.find(':');
    if (colon == ByteView::npos || !is_account(principal.substr(0, colon))) return std::nullopt;
    principal.remove_prefix(colon + 1);
    if (principal == "root") return Bytes();
    if (!principal.starts_with("user/") || principal.ends_with('/')) return std::nullopt;
    return Bytes(principal.substr(principal.rfind('/') + 1));
}

/// Returns whether only the request of an AWS service could satisfy the condition.
bool never_holds(const json::object& condition) {
    return std::any_of(condition.begin(), condition.end(), [](const auto& one) {
        const auto* const keys = one.value().if_object();
        return keys && is_among(kOperators, lower_case(one.key())) &&
               std::any_of(keys->begin(), keys->end(), [](const auto& key) {
                   return is_among(kSourceKeys, lower_case(key.key()));
               });
    });
}

bool concerns(const std::vector<Bytes>& resources, ByteView queue) {
    return std::any_of(resources.begin(), resources.end(), [&](const Bytes& one) {
        return one.find('*') != Bytes::npos || queue_of_arn(one) == queue;
    });
}

/// Returns the users that the statement names, without accounts and services.
ApiResult<std::vector<Bytes>> users_of(const json::object& statement) {
    const json::value* const principal = statement.if_contains("Principal");
    if (!principal) return invalid_policy();
    const auto* const kinds = principal->if_object();
    if (!kinds) return inexpressible(statement, "Principal = *: only a client with a key is known");
    std::vector<Bytes> out;
    for (const auto& [kind, value] : *kinds) {
        if (kind == "Service") continue;
        if (kind != "AWS")
            return inexpressible(statement, fmt::format("Principal {}", ByteView(kind)));
        const auto names = words_of(&value);
        if (!names) return invalid_policy();
        for (const Bytes& name : *names) {
            auto user = user_of_principal(name);
            if (!user) return inexpressible(statement, fmt::format("Principal {}", name));
            if (!user->empty()) out.push_back(std::move(*user));
        }
    }
    return out;
}

std::optional<ApiError> fault_of_words(const json::object& statement) {
    for (const char* const word : {"NotPrincipal", "NotAction", "NotResource"})
        if (statement.contains(word)) return inexpressible(statement, word);
    const json::value* const effect = statement.if_contains("Effect");
    if (!effect || !effect->is_string()) return invalid_policy();
    if (effect->get_string() == "Deny") return inexpressible(statement, "Effect = Deny");
    if (effect->get_string() != "Allow") return invalid_policy();
    return std::nullopt;
}

ApiResult<std::vector<Grant>> grants_of(const json::object& statement, ByteView queue) {
    if (auto fault = fault_of_words(statement)) return std::move(*fault);
    const auto actions = words_of(statement.if_contains("Action"));
    const auto resources = words_of(statement.if_contains("Resource"));
    if (!actions || actions->empty() || !resources) return invalid_policy();
    std::vector<Grant> out;
    if (const json::value* const condition = statement.if_contains("Condition")) {
        if (!condition->is_object()) return invalid_policy();
        if (never_holds(condition->get_object())) return out;
        if (!condition->get_object().empty()) return inexpressible(statement, "Condition");
    }
    LVT_TRY_ASSIGN(const auto users, users_of(statement));
    for (const Bytes& pattern : *actions) {
        const auto known = actions_of(pattern);
        if (known.empty()) return invalid_policy();
        if (!resources->empty() && !concerns(*resources, queue)) continue;
        for (const PolicyAction* const action : known)
            for (const Bytes& user : users)
                if (action->right) out.push_back({user, Bytes(action->name), *action->right});
    }
    return out;
}

/// Returns the policy's statements, and wraps a single one in a list. Returns null if the policy is
/// malformed.
json::array* statements_in(json::value& policy) {
    auto* const fields = policy.if_object();
    json::value* const statements = fields ? fields->if_contains("Statement") : nullptr;
    if (!statements) return nullptr;
    if (statements->is_object()) *statements = json::array{json::value(*statements)};
    return statements->if_array();
}

json::value parsed_policy(ByteView policy) {
    boost::system::error_code error;
    json::value out = json::parse(policy, error);
    return error ? json::value() : out;
}

bool has_label(const json::value& statement, ByteView label) {
    const auto* const fields = statement.if_object();
    const json::value* const own = fields ? fields->if_contains("Sid") : nullptr;
    return own && own->is_string() && own->get_string() == label;
}

ApiError invalid_label(ByteView label, const char* why) {
    return {
        ErrorCode::invalid_parameter_value,
        fmt::format("Value {} for parameter Label is invalid. Reason: {}.", label, why)};
}

}  // namespace

ApiResult<std::vector<Grant>> read_policy(ByteView policy, ByteView queue) {
    std::vector<Grant> out;
    if (policy.empty()) return out;
    json::value parsed = parsed_policy(policy);
    const json::array* const statements = statements_in(parsed);
    if (!statements) return invalid_policy();
    for (const json::value& one : *statements) {
        if (!one.is_object()) return invalid_policy();
        LVT_TRY_ASSIGN(auto grants, grants_of(one.get_object(), queue));
        for (Grant& grant : grants) out.push_back(std::move(grant));
    }
    return out;
}

ApiResult<Bytes> with_statement(ByteView policy, const AddPermission& statement, ByteView arn) {
    json::array accounts;
    for (const Bytes& account : statement.accounts) {
        if (!is_account(account))
            return ApiError{
                ErrorCode::invalid_parameter_value,
                fmt::format("Value {} for parameter PrincipalId is invalid.", account)};
        accounts.emplace_back(fmt::format("arn:aws:iam::{}:root", account));
    }
    json::array actions;
    for (const Bytes& action : statement.actions) {
        const auto known = actions_of(action);
        if (action != "*" && (known.size() != 1 || !known.front()->shared))
            return ApiError{
                ErrorCode::invalid_parameter_value,
                fmt::format("Value SQS:{} for parameter ActionName is invalid.", action)};
        actions.emplace_back(fmt::format("SQS:{}", action));
    }
    if (accounts.empty() || actions.empty())
        return ApiError{
            ErrorCode::missing_parameter,
            fmt::format(
                "The request must contain the parameter {}.",
                accounts.empty() ? "PrincipalId" : "Actions")};
    json::value whole = parsed_policy(policy);
    if (!statements_in(whole))
        whole = json::object{
            {"Version", "2008-10-17"},
            {"Id", fmt::format("{}/SQSDefaultPolicy", arn)},
            {"Statement", json::array()}};
    json::array& statements = *statements_in(whole);
    if (std::any_of(statements.begin(), statements.end(), [&](const json::value& one) {
            return has_label(one, statement.label);
        }))
        return invalid_label(statement.label, "Already exists");
    const auto one_or_all = [](const json::array& list) {
        return list.size() == 1 ? list.front() : json::value(list);
    };
    statements.push_back(
        json::object{
            {"Sid", statement.label},
            {"Effect", "Allow"},
            {"Principal", json::object{{"AWS", one_or_all(accounts)}}},
            {"Action", one_or_all(actions)},
            {"Resource", arn}});
    Bytes text = json::serialize(whole);
    // A form can carry any bytes, with which the stored policy could not be read again.
    if (!parsed_policy(text).is_object())
        return invalid_label(statement.label, "The statement is not valid UTF-8");
    return text;
}

ApiResult<Bytes> without_statement(ByteView policy, ByteView label) {
    json::value whole = parsed_policy(policy);
    json::array* const statements = statements_in(whole);
    const auto* const found =
        statements ? std::find_if(
                         statements->begin(),
                         statements->end(),
                         [&](const json::value& one) { return has_label(one, label); })
                   : nullptr;
    if (!statements || found == statements->end()) return invalid_label(label, "can't find label");
    statements->erase(found);
    return statements->empty() ? Bytes() : Bytes(json::serialize(whole));
}

}  // namespace lvt::sqs
