#include "broker/sqs/feature.h"

#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/takers.h"
#include "broker/ctl/verb.h"
#include "broker/node/application_options.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

#define TAKE(expression)                                                      \
    nullptr, [](Draft& draft, const std::string&, const std::string& value) { \
        SqsConfig& s = draft.config.change<SqsConfig>();                      \
        return expression;                                                    \
    }

const KeyRule kSqsKeyRules[] = {
    {"sqs.vhost", TAKE(take_text(value, kNameMax, s.vhost))},
    {"sqs.auto_create_queues", TAKE(parse_boolean(value, s.creates_queues))},
    {"sqs.accept_any_key", TAKE(parse_boolean(value, s.accepts_any_key))},
    {"sqs.keys_only", TAKE(parse_boolean(value, s.keys_only))},
};

#undef TAKE

Result<std::vector<Setting>> finish_sqs_config(const Config& config) {
    const auto& sqs = config.of<SqsConfig>();
    if (sqs.keys_only && sqs.accepts_any_key)
        return Error{ErrorKind::invalid, "sqs.accept_any_key contradicts sqs.keys_only"};
    return std::vector<Setting>{
        {"sqs.vhost", sqs.vhost, "default"},
        {"sqs.keys_only", fmt::to_string(sqs.keys_only), "default"},
        {"sqs.accept_any_key", fmt::to_string(sqs.accepts_any_key), "default"},
        {"sqs.auto_create_queues", fmt::to_string(sqs.creates_queues), "default"}};
}

void adapt_sqs_to_tests(Config& config, bool is_exposed) {
    auto& sqs = config.change<SqsConfig>();
    if (is_exposed && !sqs.keys_only) sqs.accepts_any_key = true;
}

ControlReply explain_sqs_key(VerbContext& context, const ControlFailure& failure) {
    return failure.status == 404 ? explain_user(context, failure) : failure;
}

constexpr CtlVerb kSqsVerbs[] = {
    {{"add_sqs_key", "[--vhost <vhost>] <username> <access_key> <secret_key>", 3, 3},
     {VerbGroup::access, "Adds an SQS access key for a user", "worker ACCESSKEY secret-key"},
     "Adding an SQS key for user \"{0}\" in vhost \"{vhost}\" ...",
     {.route = "PUT /ctl/sqs-keys/{vhost}/{1}",
      .sends = "user=0 secret=2",
      .explain = explain_sqs_key,
      .bare_errors = "Virtual host '"}},
    {{"delete_sqs_key", "[--vhost <vhost>] <access_key>", 1, 1},
     {VerbGroup::access, "Deletes an SQS access key", "ACCESSKEY"},
     "Deleting key \"{0}\" of SQS in vhost \"{vhost}\" ...",
     {.route = "DELETE /ctl/sqs-keys/{vhost}/{0}",
      .explain = explain_definition,
      .bare_errors = "Virtual host '"}},
};

}  // namespace

constinit const Feature kSqsFeature{
    .name = "sqs",
    .title = "SQS API",
    .option = "LEVERET_SQS",
    .has_http_ports = true,
    .key_rules = [] { return std::span<const KeyRule>(kSqsKeyRules); },
    .finish_config = finish_sqs_config,
#ifndef LEVERET_WITHOUT_SQS
    .fault_in_parameter = fault_in_sqs_parameter,
#endif
    .adapt_to_tests = adapt_sqs_to_tests,
    .verbs = [] { return std::span<const CtlVerb>(kSqsVerbs); },
#ifndef LEVERET_WITHOUT_SQS
    .socket_routes = sqs_socket_routes,
    // A member handles the requests that others forward, even without a port of its own.
    .is_wanted =
        [](const ApplicationOptions& options) {
            return options.config.http_ports.at("sqs").is_served() || wants_cluster(options.config);
        },
    .make_service = make_sqs_server,
    .inner_lanes = 1,
#endif
};

}  // namespace lvt::broker
