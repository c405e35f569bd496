#include "broker/links/federation/federation.h"

#include "broker/core/api/nested_json.h"
#include "broker/core/definitions/link_records.h"
#include "broker/core/topology/topology.h"
#include "broker/links/federation/exchange_link.h"
#include "broker/links/federation/queue_link.h"
#include "broker/links/runtime/link_access.h"
#include "storage/crc32c.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace lvt::broker {
namespace {

namespace json = boost::json;

/// A running link has two connections and a status, apart from the messages that it moves.
constexpr std::uint64_t kFederationLinkBytes = 32 * 1024;
/// It has its own copies of the upstream's URIs.
constexpr std::uint64_t kFederationUriBytes = 2048;
/// Each plan needs this much of the watermark, so that plans and listings stay far below it.
constexpr std::uint64_t kWatermarkPerPlan = 16 * 1024;
constexpr std::uint64_t kPlansMin = 1024;

/// This is one upstream of a policy.
struct ChosenUpstream {
    std::shared_ptr<Upstream> upstream;
    /// This is its JSON value with the overrides of a set, and its rights. It is empty if the
    /// upstream is not defined.
    Bytes value;
    std::string fault;
    /// These are the upstream's parameter and that of its set. There is none if it is not defined.
    std::vector<VhostParameter> parameters = {};
    std::string warning = {};
};

std::optional<json::value> stored_value(const Topology& topology, const VhostParameter& parameter) {
    const auto found = topology.global_parameters().find(global_name(parameter).value_or(""));
    if (found == topology.global_parameters().end()) return std::nullopt;
    return parse_nested_json(found->second);
}

ChosenUpstream unusable_upstream(ByteView name, std::string fault) {
    auto upstream = std::make_shared<Upstream>();
    upstream->name = name;
    return {std::move(upstream), {}, std::move(fault)};
}

ChosenUpstream choose_upstream(
    const Topology& topology, const Bytes& vhost, ByteView name, const json::object& overrides) {
    const VhostParameter parameter{vhost, Bytes(kUpstreamComponent), Bytes(name)};
    std::optional<json::value> value = stored_value(topology, parameter);
    if (!value) return unusable_upstream(name, fmt::format("upstream '{}' is not defined", name));
    for (const auto& entry : overrides)
        if (entry.key() != "upstream" && value->is_object())
            value->get_object()[entry.key()] = entry.value();
    auto upstream = std::make_shared<Upstream>();
    const ParameterCheck check = read_upstream(parameter, *value, *upstream);
    return {upstream, json::serialize(*value), check.fault, {parameter}};
}

std::vector<ChosenUpstream> choose_set(
    const Topology& topology, const Bytes& vhost, ByteView name) {
    const VhostParameter parameter{vhost, Bytes(kUpstreamSetComponent), Bytes(name)};
    const std::optional<json::value> value = stored_value(topology, parameter);
    if (!value)
        return {unusable_upstream(name, fmt::format("upstream set '{}' is not defined", name))};
    const ParameterCheck check = check_upstream_set(parameter, *value);
    if (!check.fault.empty()) return {unusable_upstream(name, check.fault)};
    std::vector<ChosenUpstream> out;
    for (const json::value& entry : value->get_array()) {
        ChosenUpstream& chosen = out.emplace_back(choose_upstream(
            topology, vhost, entry.at("upstream").get_string(), entry.get_object()));
        if (!chosen.parameters.empty()) chosen.parameters.push_back(parameter);
    }
    return out;
}

std::vector<ChosenUpstream> choose_upstreams(
    const Topology& topology, const Bytes& vhost, const amqp::Table& policy) {
    const auto text = [&](ByteView key) {
        return policy.find(key).value_or(amqp::FieldValue()).string();
    };
    if (const auto name = text("federation-upstream"))
        return {choose_upstream(topology, vhost, *name, {})};
    const auto set = text("federation-upstream-set");
    if (set && *set != "all") return choose_set(topology, vhost, *set);
    const std::optional<ByteView> source = set ? ".*" : text("federation-upstream-pattern");
    if (!source) return {};
    const auto pattern = PermissionPattern::parse(source->empty() ? ".*" : *source);
    std::vector<ChosenUpstream> out;
    for_each_parameter(topology, kUpstreamComponent, [&](const VhostParameter& one, const Bytes&) {
        if (one.vhost == vhost && pattern.has_value() && pattern->matches(one.name))
            out.push_back(choose_upstream(topology, vhost, one.name, {}));
    });
    return out;
}

bool is_link_queue_used(
    const Topology& topology, const FederationTarget& target, const LinkUri& uri) {
    const VirtualHost* const vhost = topology.find_vhost(target.vhost);
    const Exchange* const exchange = vhost ? vhost->find_exchange(target.name) : nullptr;
    if (!exchange) return false;
    const auto& policies = topology.definitions(target.vhost).policies;
    const auto policy = policies.find(exchange->policy_name);
    if (policy == policies.end()) return false;
    const auto is_same_place = [&](const LinkUri& other) {
        // One broker may have several ports, such as one for TLS.
        return other.url.host == uri.url.host && other.url.virtual_host == uri.url.virtual_host &&
               (other.url.port == uri.url.port || other.url.tls != uri.url.tls);
    };
    return std::ranges::any_of(
        choose_upstreams(topology, target.vhost, policy->second.definition),
        [&](const ChosenUpstream& chosen) {
            return chosen.upstream->exchange.value_or(target.name) == target.upstream_name &&
                   std::ranges::any_of(chosen.upstream->uris, is_same_place);
        });
}

void prepare_upstream(const LinkPlanning& planning, ChosenUpstream& chosen) {
    if (chosen.parameters.empty()) return;
    LinkPlan common;
    common.fault = chosen.fault;
    prepare_uris(planning, chosen.parameters, chosen.upstream->uris, common);
    prepare_uris(planning, chosen.parameters, {&chosen.upstream->downstream, 1}, common);
    chosen.value += common.settings;
    chosen.fault = common.fault;
    chosen.warning = common.warning;
}

/// Plans the links of one virtual host.
class FederationPlanner {
public:
    FederationPlanner(const LinkPlanning& planning, const Bytes& vhost, std::vector<LinkPlan>& out)
        : planning_(planning), vhost_(vhost), plans_(out) {
        for (const auto& entry : planning.topology.definitions(vhost).policies) {
            auto chosen = choose_upstreams(planning.topology, vhost, entry.second.definition);
            for (ChosenUpstream& one : chosen) prepare_upstream(planning, one);
            if (!chosen.empty()) by_policy_[entry.first] = std::move(chosen);
        }
    }

    bool has_upstreams() const { return !by_policy_.empty(); }

    /// Adds one plan that reports the links which were too many to plan.
    void report_omitted() {
        if (omitted_ == 0) return;
        LinkPlan& plan = plans_.emplace_back();
        plan.id = {Bytes(kFederationKind), vhost_, "further links"};
        plan.stands_for_omitted = true;
        plan.fault = fmt::format(
            "{} further links do not run and are not listed, because they do not fit the memory "
            "that vm_memory_high_watermark allows",
            omitted_);
        plan.details = {{"id", "00000000"}, {"type", "queue"}, {"queue", ""}, {"upstream", ""}};
    }

    void plan(const Exchange& exchange) {
        const auto found = by_policy_.find(exchange.policy_name);
        if (found == by_policy_.end() || exchange.internal || exchange.name().empty()) return;
        if (omits(found->second)) return;
        const auto bindings = std::make_shared<FederatedBindings>();
        for (const auto& entry : exchange.bindings())
            bindings->emplace(entry.first.routing_key, entry.first.arguments);
        for (const ChosenUpstream& chosen : found->second) {
            const FederationTarget target =
                target_of(chosen, found->first, exchange.name(), chosen.upstream->exchange);
            LinkPlan* const plan = add("exchange", chosen, target);
            if (!plan) continue;
            for (const LinkUri& uri : chosen.upstream->uris) {
                // The internal exchanges have two more characters, and AMQP allows 255.
                if (link_queue_name(target, uri.url.virtual_host).size() > 253)
                    plan->fault = "the name of the link's queue at the upstream is too long";
            }
            const amqp::ExchangeDeclare declare{
                .exchange = target.upstream_name,
                .type = exchange.type_name(),
                .durable = exchange.durable,
                .auto_delete = exchange.auto_delete,
                .arguments = exchange.arguments};
            plan->settings.append(target.cluster_name).append(declare.type);
            plan->live = SharedBindings(bindings);
            plan->start = [target, declare](LinkContext& context, const LinkPlan& current) {
                return start_exchange_link(context, current, target, declare, is_link_queue_used);
            };
        }
    }

    void plan(const QueueEntry& queue) {
        const auto found = by_policy_.find(queue.policy_name);
        const QueueType type = queue.settings.type;
        if (found == by_policy_.end() || queue.exclusive ||
            (type != QueueType::classic && type != QueueType::quorum) ||
            queue.arguments.find("x-internal-purpose"))
            return;
        if (omits(found->second)) return;
        for (const ChosenUpstream& chosen : found->second) {
            const FederationTarget target =
                target_of(chosen, found->first, queue.name, chosen.upstream->queue);
            LinkPlan* const plan = add("queue", chosen, target);
            if (!plan) continue;
            const amqp::QueueDeclare declare{
                .queue = target.upstream_name,
                .durable = queue.durable,
                .auto_delete = queue.auto_delete,
                .arguments = queue.arguments};
            plan->details["consumer_tag"] = chosen.upstream->consumer_tag;
            plan->preferred = queue.server;
            plan->start = [target, declare](LinkContext& context, const LinkPlan&) {
                return start_queue_link(context, target, declare);
            };
        }
    }

private:
    bool omits(const std::vector<ChosenUpstream>& upstreams) {
        const std::uint64_t most = std::max(planning_.watermark / kWatermarkPerPlan, kPlansMin);
        if (planning_.watermark == 0 || plans_.size() + upstreams.size() <= most) return false;
        omitted_ += upstreams.size();
        return true;
    }

    FederationTarget target_of(
        const ChosenUpstream& chosen, const Bytes& policy, const Bytes& name,
        const std::optional<Bytes>& upstream_name) const {
        return {
            chosen.upstream,
            policy,
            planning_.cluster_name,
            vhost_,
            name,
            upstream_name.value_or(name)};
    }

    /// Returns null if a set lists the same link twice. The pointer is valid until the next call.
    LinkPlan* add(
        const std::string& type, const ChosenUpstream& chosen, const FederationTarget& target) {
        const Upstream& upstream = *chosen.upstream;
        const bool is_defined = !chosen.value.empty();
        // A deleted upstream changes the ID, so that the running link retires and cleans up.
        const Bytes name = fmt::format(
            "{} '{}' from '{}'{}",
            type,
            target.name,
            upstream.name,
            is_defined ? fmt::format(" ('{}')", target.upstream_name) : "");
        if (!names_.insert(name).second) return nullptr;
        LinkPlan& plan = plans_.emplace_back();
        plan.id = {Bytes(kFederationKind), vhost_, name};
        plan.settings = chosen.value;
        plan.unpaid_bytes = kFederationLinkBytes + 2 * chosen.value.size() +
                            kFederationUriBytes * upstream.uris.size();
        plan.fault = chosen.fault;
        plan.warning = chosen.warning;
        if (is_defined) plan.parameters = {{vhost_, Bytes(kUpstreamComponent), upstream.name}};
        plan.details = {
            {"id", fmt::format("{:08x}", storage::crc32c(0, vhost_ + '\0' + name))},
            {"local_connection", target.connection_name()},
            {"type", type},
            {type, target.name},
            {"upstream", upstream.name},
            {"upstream_" + type, target.upstream_name}};
        if (!upstream.uris.empty()) plan.source = plan.details["uri"] = upstream.uris.front().shown;
        return &plan;
    }

    const LinkPlanning& planning_;
    const Bytes& vhost_;
    std::vector<LinkPlan>& plans_;
    std::map<Bytes, std::vector<ChosenUpstream>> by_policy_;
    std::set<Bytes> names_;
    std::uint64_t omitted_ = 0;
};

}  // namespace

void plan_federation(const LinkPlanning& planning, std::vector<LinkPlan>& plans) {
    for (const auto& entry : planning.topology.vhosts()) {
        FederationPlanner planner(planning, entry.first, plans);
        if (!planner.has_upstreams()) continue;
        for (const auto& exchange : entry.second->exchanges()) planner.plan(*exchange.second);
        for (const auto& queue : entry.second->queues()) planner.plan(*queue.second);
        planner.report_omitted();
    }
}

}  // namespace lvt::broker
