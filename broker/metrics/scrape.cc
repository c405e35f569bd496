#include "broker/metrics/scrape.h"

#include "broker/config/feature.h"
#include "broker/metrics/figures.h"
#include "broker/metrics/object_metrics.h"
#include "broker/metrics/raft_metrics.h"
#include "protocol/base/assert.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <type_traits>
#include <utility>

namespace lvt::broker {
namespace {

/// Objects between two looks at what else there is to do: less than a millisecond.
constexpr std::size_t kStepObjects = 100;
/// Of one walk: about 10 MB of text.
constexpr std::size_t kWalkSamples = 100'000;

constexpr auto kScrapeCounter = MetricType::counter;
constexpr auto kScrapeGauge = MetricType::gauge;
constexpr auto kUntyped = MetricType::untyped;

/// RabbitMQ's name of the group, for /metrics/detailed.
constexpr std::string_view kRaftGroup = "ra_metrics";

std::string protocol_label() { return label("protocol", "amqp091"); }

/// Each protocol has a count, so that its series goes to 0 instead of ending.
std::map<ByteView, std::uint64_t> connections_by_protocol(const Core& core) {
    std::map<ByteView, std::uint64_t> counts{{"amqp091", 0}};
    for (const Feature* const one : features())
        if (one->protocol) counts[one->name] = 0;
    for (const auto& lane : core.sessions())
        for (const auto& session : lane)
            if (session && session->vhost && !session->internal)
                if (const ByteView family = session->traits.family; !family.empty())
                    ++counts[family == "amqp" ? "amqp091" : family];
    return counts;
}

/// Returns how long a client has held the oldest unacknowledged message of this node's queues.
Milliseconds oldest_unacked_age(const Core& core, Milliseconds elapsed) {
    Milliseconds age{0};
    const auto look_at = [&](const ChannelState& channel) {
        age = std::max(age, figures::oldest_age(channel.gets, elapsed));
        for (const auto& consumer : channel.consumers)
            if (consumer) age = std::max(age, figures::oldest_age(consumer->unacked, elapsed));
    };
    for (const auto& lane : core.sessions())
        for (const auto& session : lane)
            if (session && is_of_client(*session))
                for (const auto& [id, channel] : session->channels) look_at(*channel);
    return age;
}

const char* endpoint_name(ScrapeRequest::Kind kind) {
    switch (kind) {
        case ScrapeRequest::Kind::aggregated:
            return "aggregated";
        case ScrapeRequest::Kind::per_object:
            return "per-object";
        case ScrapeRequest::Kind::detailed:
            break;
    }
    return "detailed";
}

}  // namespace

/// Samples of single objects, as the walk comes to them: of `count` metrics behind the first `skipped` that are wanted.
class Scrape::Objects {
public:
    Objects(Scrape& scrape, std::size_t skipped, std::size_t count)
        : scrape_(scrape),
          skipped_(skipped),
          left_(count),
          queues_(begin(queue_metrics())),
          streams_(begin(stream_metrics())),
          exchanges_(begin(exchange_metrics())),
          channels_(begin(channel_metrics())),
          connections_(begin(connection_metrics())) {
        for (const RaftMetric& metric : raft_metrics()) {
            if (takes({kRaftGroup}))
                logs_.emplace_back(
                    scrape.out_.family(metric.name, metric.type, metric.help), &metric);
        }
        if (takes({"queue_coarse_metrics", "queue_consumer_count", "queue_metrics"}))
            info_ = scrape.out_.family(
                "queue_info", kScrapeGauge, "Always 1. Its labels describe a queue of this node");
        if (!logs_.empty() || info_)
            for (const ShardStatus& one : scrape.core_.shard_status()) shards_[one.shard] = one;
        if (!takes({"channel_metrics"})) return;
        unconfirmed_ = scrape.out_.family(
            "channel_messages_unconfirmed",
            kScrapeGauge,
            "Published but not yet confirmed messages");
        unconfirmed_counts_ = scrape.core_.unconfirmed();
    }

    bool empty() const {
        return queues_.empty() && streams_.empty() && exchanges_.empty() && channels_.empty() &&
               connections_.empty() && logs_.empty() && !unconfirmed_ && !info_;
    }
    ObjectWalk::What what() const {
        return {
            !channels_.empty() || !connections_.empty() || unconfirmed_,
            !queues_.empty() || !streams_.empty() || !logs_.empty() || info_,
            !exchanges_.empty(),
            scrape_.request_.vhosts};
    }
    void session(SessionState& session) {
        if (!connections_.empty() && !is_guest(session))
            add(connections_, session, label("channel", scrape_.pid_(session.number)));
        for (const auto& [id, channel] : session.channels) {
            const std::string name = label("channel", scrape_.pid_(channel->incarnation));
            add(channels_, *channel, name);
            if (unconfirmed_) add_unconfirmed(*channel, name);
        }
    }
    void queue(QueueEntry& queue) {
        const std::vector<Bytes>& wanted = scrape_.request_.queues;
        if (!wanted.empty() && !std::ranges::contains(wanted, queue.name)) return;
        const std::string labels = label("vhost", queue.vhost->name()) + label("queue", queue.name);
        // Zeros for a queue of another node would say that it is empty and has no consumers.
        if (queue.here) add(queues_, queue, labels);
        if (info_ && (queue.here || shards_.contains(queue.home))) add_info(queue, labels);
        if (contents_of(queue).stream) add(streams_, contents_of(queue), labels);
        const auto shard = shards_.find(queue.home);
        if (shard == shards_.end()) return;
        for (const auto& [family, metric] : logs_)
            scrape_.out_.add(family, metric->value(shard->second), labels);
    }
    void exchange(VirtualHost& vhost, Exchange* exchange) {
        add(exchanges_,
            {vhost, exchange},
            label("vhost", vhost.name()) +
                label("exchange", exchange ? ByteView(exchange->name()) : ByteView()));
    }
    void vhost(VirtualHost&) {}

private:
    template <class Row>
    using Families = std::vector<std::pair<Exposition::Family, std::uint64_t (*)(const Row&)>>;

    /// The next metric, which belongs to these groups.
    bool takes(std::initializer_list<std::string_view> groups) {
        if (std::ranges::none_of(groups, [&](auto one) { return scrape_.wants(one); }))
            return false;
        if (skipped_ > 0) return --skipped_, false;
        return left_ > 0 && left_-- > 0;
    }
    template <class Row>
    Families<Row> begin(std::span<const ObjectMetric<Row>> metrics) {
        Families<Row> families;
        for (const ObjectMetric<Row>& metric : metrics) {
            if (!takes({metric.group})) continue;
            families.emplace_back(
                scrape_.out_.family(metric.name, metric.type, metric.help), metric.value);
        }
        return families;
    }
    template <class Row>
    void add(
        const Families<Row>& families, const std::type_identity_t<Row>& row,
        const std::string& labels) {
        for (const auto& [family, value] : families) scrape_.out_.add(family, value(row), labels);
    }
    void add_info(const QueueEntry& queue, const std::string& labels) {
        const Bytes type = "rabbit_" + Bytes(queue_type_name(queue.settings.type)) + "_queue";
        scrape_.out_.add(
            *info_,
            std::uint64_t{1},
            labels + label("queue_type", type) +
                label("membership", queue.here ? "leader" : "follower"));
    }
    void add_unconfirmed(const ChannelState& channel, const std::string& name) {
        const auto found = unconfirmed_counts_.find(channel.incarnation);
        const std::uint64_t count = found == unconfirmed_counts_.end() ? 0 : found->second;
        scrape_.out_.add(*unconfirmed_, count, name);
    }

    Scrape& scrape_;
    std::size_t skipped_;
    std::size_t left_;
    Families<QueueEntry> queues_;
    Families<Queue> streams_;
    Families<MeasuredExchange> exchanges_;
    Families<ChannelState> channels_;
    Families<SessionState> connections_;
    std::vector<std::pair<Exposition::Family, const RaftMetric*>> logs_;
    /// That this node keeps.
    std::map<cluster::NodeId, ShardStatus> shards_;
    std::optional<Exposition::Family> info_;
    std::optional<Exposition::Family> unconfirmed_;
    std::unordered_map<std::uint64_t, std::uint64_t> unconfirmed_counts_;
};

Scrape::Scrape(
    const Core& core, ScrapeRequest request, ScrapeFacts facts, PidName pid, ToldCounters& told)
    : core_(core),
      request_(std::move(request)),
      facts_(std::move(facts)),
      pid_(std::move(pid)),
      told_(told),
      out_(request_.kind == ScrapeRequest::Kind::detailed ? "rabbitmq_detailed_" : "rabbitmq_") {
    const bool detailed = request_.kind == ScrapeRequest::Kind::detailed;
    if (wants("node_metrics") || wants("node_coarse_metrics")) add_node();
    if (wants("connection_churn_metrics")) add_churn();
    if (wants("auth_attempt_metrics")) add_authentication();
    if (!detailed) {
        add_alarms();
        add_risks();
        add_totals();
        add_global();
        for (const MetricSource& add : facts_.sources)
            add(out_, request_.kind == ScrapeRequest::Kind::per_object);
    }
    if (request_.kind == ScrapeRequest::Kind::aggregated) {
        add_sums();
        return;
    }
    const ObjectTotals totals = core.object_totals();
    const std::size_t objects =
        totals.queues + totals.exchanges + totals.channels + totals.connections;
    metrics_a_walk_ = 1 + kWalkSamples / (1 + objects);
}

Scrape::~Scrape() = default;

bool Scrape::wants(std::string_view group) const {
    if (request_.kind != ScrapeRequest::Kind::detailed) return true;
    return std::find(request_.groups.begin(), request_.groups.end(), group) !=
           request_.groups.end();
}

bool Scrape::begin_walk() {
    objects_ = std::make_unique<Objects>(*this, next_metric_, metrics_a_walk_);
    next_metric_ += metrics_a_walk_;
    if (objects_->empty()) objects_.reset();
    if (objects_) walk_ = ObjectWalk(objects_->what());
    return objects_ != nullptr;
}

bool Scrape::resume() {
    // A walk writes the headers of its metrics, so it begins after the earlier text may be taken.
    if (request_.kind == ScrapeRequest::Kind::aggregated || (!objects_ && !begin_walk()))
        return false;
    walk_begins_ = !walk_.resume(core_.sessions(), core_.topology(), kStepObjects, *objects_);
    if (walk_begins_) objects_.reset();
    return true;
}

std::string Scrape::take_text() {
    if (std::exchange(identified_, true)) return out_.take_text();
    return identity() + out_.take_text();
}

/// Under the same names at every address.
std::string Scrape::identity() const {
    Exposition out("rabbitmq_");
    const auto build = out.family("build_info", kUntyped, "RabbitMQ & Erlang/OTP version info");
    out.add(
        build,
        std::uint64_t{1},
        label("rabbitmq_version", facts_.rabbitmq_version) +
            label("prometheus_plugin_version", facts_.rabbitmq_version) +
            label("prometheus_client_version", facts_.product_version) +
            label("erlang_version", "none") + label("product_name", facts_.product_name) +
            label("product_version", facts_.product_version));
    const auto identity =
        out.family("identity_info", kUntyped, "RabbitMQ node & cluster identity info");
    out.add(
        identity,
        std::uint64_t{1},
        label("rabbitmq_node", facts_.node_name) + label("rabbitmq_cluster", facts_.cluster_name) +
            label(
                "rabbitmq_cluster_permanent_id",
                facts_.cluster_id.empty() ? facts_.cluster_name : facts_.cluster_id) +
            label("rabbitmq_endpoint", endpoint_name(request_.kind)));
    std::string text = out.take_text();
    if (request_.kind == ScrapeRequest::Kind::detailed) return text;
    Exposition process("process_");
    process.single(
        "start_time_seconds",
        kScrapeGauge,
        "Start time of the process since unix epoch in seconds.",
        static_cast<std::uint64_t>(std::max<std::int64_t>(0, facts_.started_at_s)));
    return text + process.take_text();
}

void Scrape::add_node() {
    const ScrapeFacts& f = facts_;
    out_.single("process_open_fds", kScrapeGauge, "Open file descriptors", f.open_files);
    out_.single("process_max_fds", kScrapeGauge, "Open file descriptors limit", f.open_files_max);
    const std::uint64_t sockets = core_.object_totals().connections;
    out_.single("process_open_tcp_sockets", kScrapeGauge, "Open TCP sockets", sockets);
    out_.single(
        "process_max_tcp_sockets", kScrapeGauge, "Open TCP sockets limit", f.open_files_max);
    out_.single(
        "process_resident_memory_bytes", kScrapeGauge, "Memory used in bytes", f.memory_bytes);
    out_.single(
        "resident_memory_limit_bytes",
        kScrapeGauge,
        "Memory high watermark in bytes",
        f.memory_limit_bytes);
    out_.single(
        "disk_space_available_bytes",
        kScrapeGauge,
        "Disk space available in bytes",
        f.disk_free_bytes);
    out_.single(
        "disk_space_available_limit_bytes",
        kScrapeGauge,
        "Free disk space low watermark in bytes",
        f.disk_free_limit_bytes);
    out_.single(
        "erlang_uptime_seconds",
        kScrapeGauge,
        "Node uptime",
        static_cast<std::uint64_t>(std::max<std::int64_t>(0, f.uptime_s)));
    if (f.cluster_id.empty()) return;
    out_.single(
        "unreachable_cluster_peers_count",
        kScrapeGauge,
        "Members of the cluster that this node cannot reach",
        f.unreachable_peers);
}

void Scrape::add_churn() {
    const BrokerStats& stats = core_.counters();
    out_.single(
        "connections_opened_total",
        kScrapeCounter,
        "Total number of connections opened",
        stats.connections.opened);
    out_.single(
        "connections_closed_total",
        kScrapeCounter,
        "Total number of connections closed or terminated",
        stats.connections.closed);
    out_.single(
        "channels_opened_total",
        kScrapeCounter,
        "Total number of channels opened",
        stats.channels.opened);
    out_.single(
        "channels_closed_total",
        kScrapeCounter,
        "Total number of channels closed",
        stats.channels.closed);
    out_.single(
        "queues_declared_total",
        kScrapeCounter,
        "Total number of queues declared",
        stats.queues_declared);
    out_.single(
        "queues_created_total",
        kScrapeCounter,
        "Total number of queues created",
        stats.queues_created);
    out_.single(
        "queues_deleted_total",
        kScrapeCounter,
        "Total number of queues deleted",
        stats.queues_deleted);
}

void Scrape::add_authentication() {
    const BrokerStats& stats = core_.counters();
    const auto add = [&](const char* name, const char* help, std::uint64_t value) {
        out_.add(out_.family(name, kScrapeCounter, help), value, protocol_label());
    };
    add("auth_attempts_total",
        "Total number of authorization attempts",
        stats.auth_attempts_succeeded + stats.auth_attempts_failed);
    add("auth_attempts_succeeded_total",
        "Total number of successful authentication attempts",
        stats.auth_attempts_succeeded);
    add("auth_attempts_failed_total",
        "Total number of failed authentication attempts",
        stats.auth_attempts_failed);
}

void Scrape::add_alarms() {
    const std::uint64_t memory = facts_.alarm.memory;
    const std::uint64_t disk = facts_.alarm.disk;
    out_.single(
        "alarms_file_descriptor_limit",
        kUntyped,
        "is 1 if file descriptor limit alarm is in effect",
        std::uint64_t{0});
    out_.single(
        "alarms_free_disk_space_watermark",
        kUntyped,
        "is 1 if free disk space watermark alarm is in effect",
        disk);
    out_.single(
        "alarms_memory_used_watermark",
        kUntyped,
        "is 1 if memory watermark alarm is in effect",
        memory);
}

void Scrape::add_risks() {
    out_.single(
        "oldest_unacked_message_age_seconds",
        kScrapeGauge,
        "Time for which a client has held the oldest unacknowledged message of this node's queues",
        static_cast<std::uint64_t>(oldest_unacked_age(core_, facts_.elapsed).count() / 1000));
    out_.single(
        "storage_problems",
        kScrapeGauge,
        "Number of damaged queues and files, and of disks that hang",
        facts_.storage_problems);
    out_.single(
        "certificate_expiry_timestamp_seconds",
        kScrapeGauge,
        "Unix time at which the first of the node's certificates expires, or 0 if it has none",
        facts_.certificate_expiry_s);
    out_.single(
        "last_backup_timestamp_seconds",
        kScrapeGauge,
        "Unix time of the last complete backup of any node of the cluster, or 0 before the first",
        facts_.last_backup_s);
}

void Scrape::add_totals() {
    const ObjectTotals totals = core_.object_totals();
    out_.single("connections", kScrapeGauge, "Connections currently open", totals.connections);
    const auto by_protocol = out_.family(
        "protocol_connections", kScrapeGauge, "Connections currently open, by protocol");
    for (const auto& [protocol, count] : connections_by_protocol(core_))
        out_.add(by_protocol, count, label("protocol", protocol));
    out_.single("channels", kScrapeGauge, "Channels currently open", totals.channels);
    out_.single("consumers", kScrapeGauge, "Consumers currently connected", totals.consumers);
    out_.single("queues", kScrapeGauge, "Queues available", totals.queues);
    out_.single("exchanges", kScrapeGauge, "Exchanges available", totals.exchanges);
}

/// What may be summed up without looking at each object.
void Scrape::add_sums() {
    const std::vector<ShardStatus> shards = core_.shard_status();
    for (const RaftMetric& metric : raft_metrics())
        out_.single(metric.name, metric.type, metric.help, value_of(metric, shards));
    const BrokerReading all = core_.stats();
    const auto add = [&](const auto& metrics, std::string_view name, std::uint64_t value) {
        const auto found = std::find_if(metrics.begin(), metrics.end(), [&](const auto& metric) {
            return metric.name == name;
        });
        ASSERT(found != metrics.end());
        out_.single(found->name, found->type, found->help, value);
    };
    const auto queues = queue_metrics();
    const std::uint64_t unacked = all.lengths.value("messages_unacknowledged");
    add(queues, "queue_messages_ready", all.lengths.value("messages_ready"));
    add(queues, "queue_messages_unacked", unacked);
    add(queues, "queue_messages", all.lengths.value("messages"));
    add(queues, "queue_consumers", core_.object_totals().consumers);
    add(queues, "queue_messages_ram_bytes", core_.topology().resident_bytes());
    add(queues, "queue_messages_published_total", all_vhosts().routed);
    const auto channels = channel_metrics();
    const StatsReading& m = all.messages;
    add(channels, "channel_consumers", core_.object_totals().consumers);
    add(channels, "channel_messages_unacked", unacked);
    add(channels, "channel_messages_published_total", m.value("publish"));
    add(channels, "channel_messages_confirmed_total", m.value("confirm"));
    add(channels, "channel_messages_unroutable_returned_total", m.value("return_unroutable"));
    add(channels, "channel_messages_unroutable_dropped_total", m.value("drop_unroutable"));
    const auto told = [&](std::size_t which, std::string_view name) {
        return told_.told(which, m.value(name));
    };
    add(channels, "channel_get_ack_total", m.value("get"));
    add(channels, "channel_get_total", m.value("get_no_ack"));
    add(channels, "channel_messages_delivered_ack_total", told(0, "deliver"));
    add(channels, "channel_messages_delivered_total", m.value("deliver_no_ack"));
    add(channels, "channel_messages_redelivered_total", told(1, "redeliver"));
    add(channels, "channel_messages_acked_total", m.value("ack"));
    add(channels, "channel_get_empty_total", m.value("get_empty"));
    std::uint64_t received = 0;
    std::uint64_t sent = 0;
    for (const auto& [name, vhost] : core_.topology().vhosts()) {
        const StatsReading octets = stats_of(*vhost).octets;
        received += octets.value("recv_oct");
        sent += octets.value("send_oct");
    }
    const VhostStats& deleted = core_.counters().deleted_vhosts;
    const auto connections = connection_metrics();
    add(connections, "connection_incoming_bytes_total", received + deleted.closed_recv_oct);
    add(connections, "connection_outgoing_bytes_total", sent + deleted.closed_send_oct);
    add(connections, "connection_channels", core_.object_totals().channels);
}

VhostStats Scrape::all_vhosts() const {
    VhostStats all = core_.counters().deleted_vhosts;
    for (const auto& [name, vhost] : core_.topology().vhosts()) all += vhost->stats;
    return all;
}

// ---- The counters rabbitmq_global_*, which outlive connections and queues

namespace {

constexpr auto kGlobalCounter = MetricType::counter;
constexpr auto kGlobalGauge = MetricType::gauge;

std::string global_protocol_label() { return label("protocol", "amqp091"); }

std::string type_name(std::size_t type) {
    return fmt::format("rabbit_{}_queue", queue_type_name(static_cast<QueueType>(type)));
}

}  // namespace

void Scrape::add_global() {
    const VhostStats all = all_vhosts();
    const auto add = [&](const char* name, MetricType type, const char* help, std::uint64_t value) {
        out_.add(out_.family(name, type, help), value, global_protocol_label());
    };
    add("global_publishers",
        kGlobalGauge,
        "Current number of publishers",
        core_.counters().publishers.open());
    add("global_consumers",
        kGlobalGauge,
        "Current number of consumers",
        core_.object_totals().consumers);
    add("global_messages_received_total",
        kGlobalCounter,
        "Total number of messages received from publishers",
        all.publishes.publish);
    add("global_messages_received_confirm_total",
        kGlobalCounter,
        "Total number of messages received from publishers expecting confirmations",
        all.received_confirm);
    add("global_messages_confirmed_total",
        kGlobalCounter,
        "Total number of messages confirmed to publishers",
        all.publishes.confirm);
    add("global_messages_routed_total",
        kGlobalCounter,
        "Total number of messages routed to queues or streams",
        all.routed);
    add("global_messages_unroutable_dropped_total",
        kGlobalCounter,
        "Total number of messages published as non-mandatory into an exchange and dropped as "
        "unroutable",
        all.publishes.drop_unroutable);
    add("global_messages_unroutable_returned_total",
        kGlobalCounter,
        "Total number of messages published as mandatory into an exchange and returned to the "
        "publisher as unroutable",
        all.publishes.return_unroutable);
    add_global_deliveries(all);
    add_dead_letters();
    add_sizes();
}

void Scrape::add_global_deliveries(const VhostStats& all) {
    struct Kind {
        const char* name;
        const char* help;
        std::uint64_t (*value)(const DeliveryStats&);
    };
    constexpr Kind kKinds[] = {
        {"delivered_total",
         "Total number of messages delivered to consumers",
         [](const DeliveryStats& d) { return d.deliver_get(); }},
        {"delivered_consume_auto_ack_total",
         "Total number of messages delivered to consumers using basic.consume with automatic "
         "acknowledgment",
         [](const DeliveryStats& d) { return d.deliver_no_ack; }},
        {"delivered_consume_manual_ack_total",
         "Total number of messages delivered to consumers using basic.consume with manual "
         "acknowledgment",
         [](const DeliveryStats& d) { return d.deliver; }},
        {"delivered_get_auto_ack_total",
         "Total number of messages delivered to consumers using basic.get with automatic "
         "acknowledgment",
         [](const DeliveryStats& d) { return d.get_no_ack; }},
        {"delivered_get_manual_ack_total",
         "Total number of messages delivered to consumers using basic.get with manual "
         "acknowledgment",
         [](const DeliveryStats& d) { return d.get; }},
        {"get_empty_total",
         "Total number of times basic.get operations fetched no message",
         [](const DeliveryStats& d) { return d.get_empty; }},
        {"redelivered_total",
         "Total number of messages redelivered to consumers",
         [](const DeliveryStats& d) { return d.redeliver; }},
        {"acknowledged_total",
         "Total number of messages acknowledged by consumers",
         [](const DeliveryStats& d) { return d.ack; }},
    };
    std::size_t which = 2;  // behind those of add_sums()
    for (const Kind& kind : kKinds) {
        const auto family =
            out_.family(fmt::format("global_messages_{}", kind.name), kGlobalCounter, kind.help);
        for (std::size_t type = 0; type < all.deliveries.size(); ++type) {
            out_.add(
                family,
                told_.told(which++, kind.value(all.deliveries[type])),
                global_protocol_label() + label("queue_type", type_name(type)));
        }
    }
}

void Scrape::add_dead_letters() {
    struct Reason {
        const char* name;
        const char* why;
    };
    // By DeathReason.
    constexpr Reason kReasons[] = {
        {"rejected", "basic.reject or basic.nack"},
        {"expired", "message TTL exceeded"},
        {"maxlen", "overflow drop-head or reject-publish-dlx"},
        {"delivery_limit", "delivery-limit exceeded"}};
    constexpr const char* kStrategies[] = {"disabled", "at_most_once", "at_least_once"};
    const std::string surely =
        label("queue_type", type_name(1)) + label("dead_letter_strategy", kStrategies[2]);
    out_.add(
        out_.family(
            "global_messages_dead_lettered_confirmed_total",
            kGlobalCounter,
            "Total number of messages dead-lettered and confirmed by target queues"),
        core_.counters().deaths_arrived,
        surely);
    out_.add(
        out_.family(
            "global_messages_deduplicated_total",
            kGlobalCounter,
            "Total number of messages that queues dropped as duplicates"),
        core_.counters().duplicates_dropped);
    out_.add(
        out_.family(
            "global_messages_dropped_delivery_limit_total",
            kGlobalCounter,
            "Total number of messages that a delivery limit dropped without a dead letter"),
        core_.counters().dropped_by_limit);
    const auto& counts = core_.counters().dead_lettered;
    for (std::size_t reason = 0; reason < std::size(kReasons); ++reason) {
        const auto family = out_.family(
            fmt::format("global_messages_dead_lettered_{}_total", kReasons[reason].name),
            kGlobalCounter,
            fmt::format("Total number of messages dead-lettered due to {}", kReasons[reason].why));
        for (std::size_t type = 0; type < 2; ++type) {
            for (std::size_t strategy = 0; strategy < 2; ++strategy) {
                out_.add(
                    family,
                    counts[reason][type][strategy],
                    label("queue_type", type_name(type)) +
                        label("dead_letter_strategy", kStrategies[strategy]));
            }
        }
        // A queue that has to keep its dead letters drops none because of its length.
        if (reason != static_cast<std::size_t>(DeathReason::maxlen))
            out_.add(family, counts[reason][1][2], surely);
    }
}

/// The dashboard compares the upper ends as text.
void Scrape::add_sizes() {
    constexpr const char* kEnds[] = {
        "100.0", "1000.0", "10000.0", "100000.0", "1e+06", "1e+07", "5e+07", "1e+08", "+Inf"};
    const MessageSizes& sizes = core_.counters().sizes;
    static_assert(std::size(kEnds) == std::tuple_size_v<decltype(sizes.counts)>);
    const auto family = out_.family(
        "message_size_bytes", MetricType::histogram, "Size of messages received from publishers");
    std::uint64_t count = 0;
    for (std::size_t i = 0; i < std::size(kEnds); ++i) {
        count += sizes.counts[i];
        out_.add(family, count, global_protocol_label() + label("le", kEnds[i]), "_bucket");
    }
    out_.add(family, sizes.sum, global_protocol_label(), "_sum");
    out_.add(family, count, global_protocol_label(), "_count");
}

}  // namespace lvt::broker
