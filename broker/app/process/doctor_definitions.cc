#include "broker/app/process/doctor_definitions.h"

#include "broker/core/api/nested_json.h"
#include "broker/core/topology/argument_rules.h"
#include "broker/core/topology/policy.h"
#include "broker/core/topology/queue_arguments.h"
#include "broker/ctl/control_client.h"
#include "broker/management/json/definitions.h"
#include "broker/management/json/link_parameters.h"
#include "protocol/base/log_text.h"
#include "protocol/base/random.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace lvt::broker {
namespace {

constexpr Milliseconds kExportTimeout{10'000};

class DefinitionExaminer {
public:
    explicit DefinitionExaminer(std::vector<Finding>& findings) : findings_(findings) {}

    void operator()(const PutQueue& queue) {
        note_limits(make_queue_settings(queue.arguments, {}));
        if (!find_deduplication_key(queue.arguments)) return;
        const amqp::QueueDeclare declare{
            .durable = queue.durable,
            .auto_delete = queue.auto_delete,
            .arguments = queue.arguments};
        if (const auto valid = check_queue_arguments(declare, queue.name, queue.vhost);
            valid.has_error())
            refuse("queue", queue.name, valid.error().text);
    }
    void operator()(const PutExchange& exchange) {
        has_sources_ |= exchange.type == "x-delayed-message";
        if (const auto key = find_deduplication_key(exchange.arguments))
            refuse("exchange", exchange.name, fmt::format("only queues take '{}'", *key));
    }
    void operator()(const PutPolicy& policy) {
        note_limits(make_queue_settings({}, policy.definition));
        if (const Bytes fault = fault_in_new_policy(policy); !fault.empty())
            refuse("policy", policy.name, fault);
    }
    void operator()(const PutGlobalParameter& stored) {
        const std::optional<VhostParameter> link = vhost_parameter(stored.name);
        if (!link) return;
        const auto change = change_link_parameter(*link, parse_nested_json(stored.value), nullptr);
        if (!change || change->unsupported.empty()) return;
        findings_.push_back(
            {Finding::Kind::warning,
             fmt::format(
                 "{} '{}' in vhost '{}' stays, but will not run: {}",
                 link->component,
                 log_text(link->name),
                 log_text(link->vhost),
                 change->unsupported)});
    }
    template <class Other>
    void operator()(const Other& /*command*/) {}

    void finish() {
        if (!has_sources_ || !has_rejecting_queues_) return;
        findings_.push_back(
            {Finding::Kind::warning,
             "dead letters and delayed messages wait on disk while their target is full and has "
             "reject-publish or reject-publish-dlx. Give a target that nobody consumes drop-head"});
    }

private:
    void note_limits(const QueueSettings& settings) {
        has_sources_ |= settings.dead_letter_exchange.has_value();
        has_rejecting_queues_ |= settings.overflow != Overflow::drop_head;
    }
    void refuse(ByteView kind, ByteView name, ByteView reason) {
        findings_.push_back(
            {Finding::Kind::problem,
             fmt::format(
                 "{} '{}' stays, but declaring or importing it again will fail: {}",
                 kind,
                 log_text(name),
                 log_text(reason, kLogLineMax))});
    }

    std::vector<Finding>& findings_;
    /// There are dead letters or delayed messages.
    bool has_sources_ = false;
    bool has_rejecting_queues_ = false;
};

}  // namespace

void examine_running_definitions(const Config& config, std::vector<Finding>& findings) {
    Result<ControlClient> client =
        ControlClient::connect(config.data_dir, config.management.path_prefix);
    if (client.has_error()) return;
    const auto exported = client->ask("GET /definitions", {}, kExportTimeout);
    if (exported.has_error()) return;
    SystemRandom random;
    const Result<ReadDefinitions> definitions =
        read_definitions(boost::json::serialize(*exported), "/", random);
    if (definitions.has_error()) return;
    DefinitionExaminer examiner(findings);
    for (const MetadataCommand& command : definitions->commands) std::visit(examiner, command);
    examiner.finish();
}

}  // namespace lvt::broker
