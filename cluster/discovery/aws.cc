// aws: the candidates are the EC2 instances with certain tags, or those of this instance's autoscaling group.
#include "cluster/discovery/aws_hostname.h"
#include "cluster/discovery/aws_identity.h"
#include "cluster/discovery/node_name.h"
#include "cluster/discovery/registry.h"
#include "cluster/outbound/uri_secrets.h"
#include "cluster/outbound/url.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <pugixml.hpp>

#include <algorithm>

namespace lvt::discovery {
namespace {

constexpr unsigned kPagesMax = 1000;

constexpr SettingSpec kAwsSettings[] = {
    {.name = "region", .environment = "AWS_EC2_REGION"},
    {.name = "access_key_id", .environment = "AWS_ACCESS_KEY_ID"},
    {.name = "secret_key", .environment = "AWS_SECRET_ACCESS_KEY", .secret = true},
    {.name = "use_autoscaling_group",
     .kind = SettingKind::boolean,
     .environment = "AWS_AUTOSCALING",
     .fallback = "false"},
    {.name = "use_private_ip",
     .kind = SettingKind::boolean,
     .environment = "AWS_USE_PRIVATE_IP",
     .fallback = "false"},
    {.name = "instance_tags", .kind = SettingKind::map, .environment = "AWS_EC2_TAGS"},
    {.name = "hostname_path", .environment = "AWS_HOSTNAME_PATH", .fallback = "privateDnsName"},
    {.name = "hostname_path", .kind = SettingKind::list, .meant = "hostname_paths"},
    {.name = "hostname_paths", .kind = SettingKind::list, .environment = "AWS_HOSTNAME_PATHS"},
    {.name = "ec2_instance_states",
     .kind = SettingKind::list,
     .environment = "AWS_EC2_INSTANCE_STATES"},
    {.name = "prefer_imdsv2", .kind = SettingKind::boolean, .fallback = "true"},
    {.name = "endpoint.ec2", .environment = "AWS_ENDPOINT_URL_EC2"},
    {.name = "endpoint.autoscaling", .environment = "AWS_ENDPOINT_URL_AUTO_SCALING"},
    {.name = "endpoint.sts", .environment = "AWS_ENDPOINT_URL_STS"},
};

/// Auto Scaling accepts this many IDs in one request.
constexpr std::size_t kInstanceIdsMax = 50;

constexpr AwsService kEc2{"ec2", "2016-11-15"};
constexpr AwsService kAutoscaling{"autoscaling", "2011-01-01"};

/// An autoscaling group also lists instances that are warm, on standby, or leaving.
bool is_node(const pugi::xml_node& instance) {
    const std::string_view state = instance.child_value("LifecycleState");
    return state == "InService" || state.starts_with("Pending");
}

/// DesiredCapacity counts weights, processors or memory if the group says so. Returns nothing if
/// the capacity cannot be converted to a number of instances.
std::optional<std::uint32_t> instances_wanted(const pugi::xml_node& group) {
    const std::string_view unit = group.child_value("DesiredCapacityType");
    const unsigned usual_weight = unit.empty() || unit == "units" ? 1 : 0;
    std::uint32_t count = 0;
    std::uint64_t capacity = 0;
    std::uint64_t weight_max = usual_weight;
    for (const pugi::xml_node one : group.child("Instances").children("member")) {
        if (!is_node(one)) continue;
        const std::uint64_t weight = one.child("WeightedCapacity").text().as_uint(usual_weight);
        ++count;
        capacity += weight;
        weight_max = std::max(weight_max, weight);
    }
    const std::uint64_t desired = group.child("DesiredCapacity").text().as_uint();
    if (weight_max == 0 || desired == 0) return std::nullopt;
    const std::uint64_t missing = desired - std::min(desired, capacity);
    return count + static_cast<std::uint32_t>((missing + weight_max - 1) / weight_max);
}

class Aws final : public PeerDiscovery {
public:
    Aws(Context context, HttpOptions http, std::vector<std::vector<std::string>> paths)
        : self_(context.self),
          settings_(context.settings),
          log_(context.log),
          paths_(std::move(paths)),
          http_(std::move(http), context.log),
          identity_(context, http_) {}

    std::string_view name() const override { return "aws"; }

    DiscoveryResult<PeerList> list() override {
        if (settings_.boolean("use_autoscaling_group")) return list_group();
        if (settings_.map("instance_tags").empty()) {
            log_.log(
                LogLevel::warning,
                "peer discovery: aws: neither {} nor {} is set, so no peer is found",
                settings_.key("instance_tags.$"),
                settings_.key("use_autoscaling_group"));
            return PeerList{};
        }
        return list_instances({});
    }

    void cancel() override { http_.cancel(); }

private:
    /// Calls `each` with every instance that has the configured tags and states, and that matches
    /// `parameters`. Those may hold the filter number 1.
    DiscoveryResult<void> describe_instances(
        StringMap parameters, const std::function<void(const pugi::xml_node&)>& each) {
        unsigned filter = parameters.contains("Filter.1.Name") ? 1 : 0;
        for (const auto& [key, value] : settings_.map("instance_tags")) {
            parameters[fmt::format("Filter.{}.Name", ++filter)] = "tag:" + key;
            parameters[fmt::format("Filter.{}.Value.1", filter)] = value;
        }
        std::vector<std::string> states = settings_.list("ec2_instance_states");
        if (states.empty()) states = {"running", "pending"};
        parameters[fmt::format("Filter.{}.Name", ++filter)] = "instance-state-name";
        for (std::size_t i = 0; i < states.size(); ++i)
            parameters[fmt::format("Filter.{}.Value.{}", filter, i + 1)] = states[i];
        for (unsigned page = 0; page < kPagesMax; ++page) {
            pugi::xml_document document;
            LVT_TRY_ASSIGN(
                const auto root, identity_.call(kEc2, "DescribeInstances", parameters, document));
            for (const pugi::xml_node set : root.child("reservationSet").children("item"))
                for (const pugi::xml_node one : set.child("instancesSet").children("item"))
                    each(one);
            const std::string next = root.child_value("nextToken");
            if (next.empty()) break;
            parameters["NextToken"] = next;
        }
        return {};
    }

    DiscoveryResult<PeerList> list_instances(const std::vector<std::string>& ids) {
        StringMap parameters;
        for (std::size_t i = 0; i < ids.size(); ++i)
            parameters[fmt::format("InstanceId.{}", i + 1)] = ids[i];
        PeerList out;
        LVT_TRY(describe_instances(parameters, [&](const pugi::xml_node& one) { add(one, out); }));
        std::ranges::sort(out.candidates, {}, &Candidate::host);
        return out;
    }

    void add(const pugi::xml_node& instance, PeerList& to) const {
        bool found = false;
        for (const std::vector<std::string>& path : paths_) {
            const std::string host = aws_host_name(instance, path);
            if (host.empty()) continue;
            found = true;
            Candidate candidate{.id = {}, .name = node_name_of(self_, host), .host = host};
            if (std::ranges::find(to.candidates, candidate) == to.candidates.end())
                to.candidates.push_back(std::move(candidate));
        }
        if (!found)
            log_.log(
                LogLevel::warning,
                "peer discovery: aws: instance {} has nothing at {}",
                instance.child_value("instanceId"),
                settings_.key("hostname_path"));
    }

    /// Returns the element whose members are those of the instances that are in a group.
    DiscoveryResult<pugi::xml_node> describe_members(
        std::span<const std::string> ids, pugi::xml_document& document) {
        StringMap parameters;
        for (std::size_t i = 0; i < ids.size(); ++i)
            parameters[fmt::format("InstanceIds.member.{}", i + 1)] = ids[i];
        const auto root =
            identity_.call(kAutoscaling, "DescribeAutoScalingInstances", parameters, document);
        if (root.has_error()) return root;
        return root->child("DescribeAutoScalingInstancesResult").child("AutoScalingInstances");
    }

    DiscoveryResult<PeerList> list_group() {
        LVT_TRY_ASSIGN(const std::string self, identity_.instance_id());
        pugi::xml_document document;
        LVT_TRY_ASSIGN(const auto members, describe_members({&self, 1}, document));
        const pugi::xml_node own = members.find_child(
            [&](const pugi::xml_node& one) { return one.child_value("InstanceId") == self; });
        if (!own)
            return transient(fmt::format("aws: instance {} is in no autoscaling group", self));
        if (!is_node(own))
            return transient(fmt::format(
                "aws: instance {} is {} in its group", self, own.child_value("LifecycleState")));
        const std::string name = own.child_value("AutoScalingGroupName");
        const auto root = identity_.call(
            kAutoscaling,
            "DescribeAutoScalingGroups",
            {{"AutoScalingGroupNames.member.1", name}},
            document);
        if (root.has_error() && root.error().is_denied()) return list_group_by_tag(name);
        if (root.has_error()) return root.error();
        const pugi::xml_node group = root->child("DescribeAutoScalingGroupsResult")
                                         .child("AutoScalingGroups")
                                         .child("member");
        std::vector<std::string> ids;
        add_nodes(group.child("Instances"), ids);
        if (ids.empty()) return transient(fmt::format("aws: group {} has no instance yet", name));
        DiscoveryResult<PeerList> out = list_instances(ids);
        if (out.has_value()) out->expected_size = instances_wanted(group);
        return out;
    }

    /// A role that was made for RabbitMQ may not describe groups. The list then has no size.
    DiscoveryResult<PeerList> list_group_by_tag(const std::string& name) {
        std::vector<std::string> tagged;
        LVT_TRY(describe_instances(
            {{"Filter.1.Name", "tag:aws:autoscaling:groupName"}, {"Filter.1.Value.1", name}},
            [&](const pugi::xml_node& one) {
                tagged.emplace_back(one.child_value("instanceId"));
            }));
        std::vector<std::string> ids;
        for (std::size_t at = 0; at < tagged.size(); at += kInstanceIdsMax) {
            pugi::xml_document document;
            const std::size_t count = std::min(kInstanceIdsMax, tagged.size() - at);
            LVT_TRY_ASSIGN(const auto members, describe_members({&tagged[at], count}, document));
            add_nodes(members, ids);
        }
        return ids.empty() ? PeerList{} : list_instances(ids);
    }

    static void add_nodes(const pugi::xml_node& members, std::vector<std::string>& ids) {
        for (const pugi::xml_node one : members.children("member"))
            if (is_node(one)) ids.emplace_back(one.child_value("InstanceId"));
    }

    const Self self_;
    const Settings settings_;
    LogSink& log_;
    const std::vector<std::vector<std::string>> paths_;
    HttpClient http_;
    AwsIdentity identity_;
};

Result<std::unique_ptr<PeerDiscovery>> make_aws(Context context) {
    const Settings& settings = context.settings;
    for (const std::string& state : settings.list("ec2_instance_states")) {
        static constexpr std::string_view kStates[] = {
            "pending", "running", "shutting-down", "terminated", "stopping", "stopped"};
        if (std::ranges::find(kStates, state) == std::end(kStates))
            return Error{
                ErrorKind::invalid,
                fmt::format(
                    "{}: expected one of {}, got '{}'",
                    settings.key("ec2_instance_states.$"),
                    fmt::join(kStates, ", "),
                    state)};
    }
    for (const char* name : {"endpoint.ec2", "endpoint.autoscaling", "endpoint.sts"}) {
        const std::string text = settings.text(name);
        if (!text.empty() && !is_web_url(text))
            return Error{
                ErrorKind::invalid,
                fmt::format(
                    "{}: expected a URL, got '{}'", settings.key(name), hide_passwords(text))};
    }
    std::vector<std::vector<std::string>> paths;
    for (const std::string& path : settings.list("hostname_paths"))
        paths.push_back(split_path(path));
    if (paths.empty()) paths.push_back(split_path(settings.text("hostname_path")));
    if (settings.boolean("use_private_ip"))
        for (std::vector<std::string>& path : paths)
            if (path == std::vector<std::string>{"privateDnsName"}) path = {"privateIpAddress"};
    ClientTls tls;
    const auto bundle = context.environment.find("AWS_CA_BUNDLE");
    if (bundle != context.environment.end()) tls.cacertfile = bundle->second;
    HttpOptions http = http_options(context.formation, std::move(tls));
    return std::make_unique<Aws>(std::move(context), std::move(http), std::move(paths));
}

}  // namespace

const Mechanism& aws_mechanism() {
    static constexpr Mechanism kMechanism{"aws", {}, kAwsSettings, "", make_aws};
    return kMechanism;
}

}  // namespace lvt::discovery
