// PrometheusServer serves the metrics on a thread of its own, between its listeners and the core.
#include "broker/app/services/features.h"
#include "broker/config/budgets.h"
#include "broker/config/host/machine.h"
#include "broker/http/parted_answer.h"
#include "broker/management/api/http_login.h"
#include "broker/management/json/global_parameters.h"
#include "broker/metrics/scrape.h"
#include "broker/service/http_service.h"
#include "protocol/http/path.h"

#include <algorithm>
#include <atomic>
#include <memory>

namespace lvt::broker {

namespace {

/// Scrapes of single objects can be large; nobody needs many of them at once.
constexpr int kScrapesMax = 4;
constexpr std::size_t kScraperConnectionsMax = 64;
constexpr const char* kText = "text/plain; version=0.0.4; charset=utf-8";
constexpr std::int64_t kMillisecondsInASecond = 1000;

http::Response plain(unsigned status, std::string text) {
    return {status, {}, "text/plain; charset=utf-8", std::move(text)};
}

/// One of those under way, until it goes.
using ScrapePlace = std::shared_ptr<const void>;

/// Made between the core's turns, and sent part by part where it is long.
class ScrapeAnswer final : public http::PartedAnswer {
public:
    ScrapeAnswer(
        std::unique_ptr<Scrape> scrape, ScrapePlace place,
        std::shared_ptr<http::MemoryShare> memory, http::Respond respond, Post post)
        : PartedAnswer(std::move(respond), std::move(post), kText),
          scrape_(std::move(scrape)),
          place_(std::move(place)),
          memory_(std::move(memory)) {}

    void write_next_part() override {
        const bool more = scrape_->resume();
        if (!more) {
            place_.reset();
            return end(scrape_->take_text());
        }
        if (scrape_->is_in_order() && scrape_->bytes() >= kPartBytes) {
            place_.reset();
            memory_->remove(memory_->bytes());
            return give(scrape_->take_text());
        }
        const std::uint64_t grown = scrape_->bytes() - std::min(scrape_->bytes(), memory_->bytes());
        if (memory_->add(grown)) return resume_later();
        if (!begun()) return refuse([memory = memory_, grown] { return memory->refusal(grown); });
        memory_->add_anyway(grown);
        resume_later();
    }

private:
    std::unique_ptr<Scrape> scrape_;
    ScrapePlace place_;
    std::shared_ptr<http::MemoryShare> memory_;
};

class PrometheusServer final : public HttpService, http::Handler {
public:
    PrometheusServer(NodeContext& node, const PrometheusConfig& config)
        : HttpService(
              node, node.clock,
              {"prometheus",
               config,
               {"http/prometheus", "prometheus"},
               {"https/prometheus", "prometheus+tls"},
               false}),
          node_(node) {}

    void start() override {
        started_ = node_.clock.now();
        pids_ = node_.pids;
        http::ServerOptions options;
        options.connections_max = kScraperConnectionsMax;
        options.body_bytes_max = 0;
        add_server(options, *this);
        start_thread("prometheus");
    }
    void suspend() override { stop(); }

    void handle(http::Request request, http::Respond respond) override {
        if (request.verb != http::Verb::get && request.verb != http::Verb::head)
            return respond([] { return plain(405, "Only GET is supported\n"); });
        auto wanted = parse(request.target);
        if (!wanted) return respond([] { return plain(404, "Not Found\n"); });
        const ScrapePlace place = take_place();
        if (!place) return respond([] { return plain(503, "Too many scrapes at once\n"); });
        auto facts = std::make_shared<ScrapeFacts>(measure());
        node_.thread->loop().post([this,
                                   facts,
                                   place,
                                   request = std::move(request),
                                   wanted = std::move(*wanted),
                                   respond = std::move(respond)] {
            auto scrape = [=, this, memory = request.memory] {
                const auto is_unknown = [this](const Bytes& vhost) {
                    return !node_.core->topology().find_vhost(vhost);
                };
                if (std::ranges::any_of(wanted.vhosts, is_unknown))
                    return respond([] { return plain(404, "No such virtual host\n"); });
                begin(wanted, std::move(*facts), place, memory, respond);
            };
            if (!node_.config.prometheus.login) return scrape();
            admit_monitor(
                node_.thread->authenticator(),
                node_.core->topology(),
                request,
                node_.log,
                "RabbitMQ Prometheus",
                respond,
                scrape);
        });
    }

private:
    /// Null: there are too many.
    ScrapePlace take_place() {
        ++*under_way_;
        ScrapePlace place(this, [count = under_way_](const void*) { --*count; });
        return *under_way_ > kScrapesMax ? nullptr : place;
    }

    std::optional<ScrapeRequest> parse(std::string_view target) const {
        const std::string_view path = target.substr(0, target.find('?'));
        const std::string& root = node_.config.prometheus.path;
        ScrapeRequest request;
        if (path == root || (root.empty() && path == "/")) {
            if (node_.config.prometheus.per_object) request.kind = ScrapeRequest::Kind::per_object;
        } else if (path == root + "/per-object") {
            request.kind = ScrapeRequest::Kind::per_object;
        } else if (path == root + "/detailed") {
            request.kind = ScrapeRequest::Kind::detailed;
            const http::Query query(target);
            request.groups = query.all("family");
            request.vhosts = query.all("vhost");
            request.queues = query.all("queue");
        } else {
            return std::nullopt;
        }
        return request;
    }

    /// What may be looked at on this thread.
    ScrapeFacts measure() const {
        const Config& config = node_.config;
        const Time now = node_.clock.now();
        ScrapeFacts facts;
        facts.node_name = config.node_name;
        facts.cluster_name =
            config.server.cluster_name.empty() ? config.node_name : config.server.cluster_name;
        facts.product_name = config.server.product;
        facts.product_version = config.server.version;
        facts.rabbitmq_version = config.server.version;
        facts.started_at_s = started_.wall.count() / kMillisecondsInASecond;
        facts.uptime_s = (now.monotonic - started_.monotonic).count() / kMillisecondsInASecond;
        facts.memory_bytes = node_.watch->memory_used_bytes();
        const Result<Volume> volume = data_volume_of(config);
        facts.disk_free_bytes = volume.has_value() ? volume->free_bytes : 0;
        facts.open_files = open_files();
        facts.open_files_max = open_files_max();
        const std::optional<ClusterStatus> cluster = node_.cluster_status();
        if (!cluster) return facts;
        facts.cluster_id = cluster->cluster_id;
        for (const ClusterStatus::Node& one : cluster->nodes)
            if (!one.running) ++facts.unreachable_peers;
        return facts;
    }

    // The core's thread from here on.

    void add_risks(ScrapeFacts& facts) const {
        facts.elapsed = node_.core->elapsed(node_.message_clock.now());
        facts.last_backup_s = last_backup_time(node_.core->topology());
        const NodeFacts node = node_.facts();
        facts.storage_problems = node.storage_problems.size();
        if (node.certificates.empty()) return;
        const auto first = std::ranges::min(node.certificates, {}, &CertificateInUse::not_after);
        facts.certificate_expiry_s =
            static_cast<std::uint64_t>(first.not_after.count() / kMillisecondsInASecond);
    }

    void begin(
        const ScrapeRequest& request, ScrapeFacts facts, const ScrapePlace& place,
        const std::shared_ptr<http::MemoryShare>& memory, const http::Respond& respond) {
        facts.memory_limit_bytes = node_.watch->memory_limit_bytes();
        facts.disk_free_limit_bytes = node_.watch->disk_free_limit_bytes();
        facts.alarm = node_.watch->alarm();
        facts.cluster_name = cluster_name(node_.core->topology(), facts.cluster_name);
        facts.sources = node_.metrics;
        add_risks(facts);
        auto scrape = std::make_unique<Scrape>(
            *node_.core,
            request,
            std::move(facts),
            [this](std::uint64_t number) { return pids_.session(number); },
            told_);
        const auto post = [this](std::function<void()> work) {
            node_.thread->loop().post(std::move(work));
        };
        std::make_shared<ScrapeAnswer>(std::move(scrape), place, memory, respond, post)
            ->write_next_part();
    }

    NodeContext& node_;
    PidNames pids_;
    Time started_;
    const std::shared_ptr<std::atomic<int>> under_way_ = std::make_shared<std::atomic<int>>(0);
    ToldCounters told_;  // the core's thread
};

}  // namespace

std::unique_ptr<Service> make_prometheus_server(NodeContext& node) {
    return std::make_unique<PrometheusServer>(node, node.config.prometheus);
}

}  // namespace lvt::broker
