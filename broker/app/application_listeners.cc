// Opens the application's listeners, and reports their addresses and certificates. The ports open
// after the import of load_definitions: before it, a publisher could get a confirm for an
// unroutable message.
#include "broker/app/application.h"
#include "broker/app/cluster/cluster_server.h"
#include "broker/app/cluster/shard_founding.h"
#include "broker/app/http/management_server.h"
#include "broker/app/http/prometheus_server.h"
#include "broker/app/http/sqs_server.h"
#include "broker/config/host/data_dir.h"
#include "broker/core/topology/topology.h"
#include "broker/management/json/definitions.h"

#include <utility>

namespace lvt::broker {

Result<void> Application::read_definition_files() {
    auto files =
        read_startup_definitions(options_.config, core_->topology(), passwords_, random_, log_);
    if (files.has_error()) return judge_import_fault(std::move(files).error());
    definition_files_ = std::move(*files);
    return {};
}

Result<void> Application::judge_import_fault(Error fault) {
    if (!options_.config.definitions_are_unnamed) return fault;
    log_.log(LogLevel::warning, "{}; no setting names this file, so it is skipped", fault.message);
    return {};
}

void Application::import_definition_files() {
    if (definition_files_.empty()) {
        definitions_ = Definitions::imported;
        return cluster_ ? open_if_ready() : open_alone();
    }
    definitions_ = Definitions::importing;
    DefinitionFile file = std::move(definition_files_.front());
    definition_files_.pop_front();
    // A file may refer to what earlier files define, so it is checked after they are committed.
    core_thread_->administer(
        std::move(file.import), [this, path = std::move(file.path)](const AdminReply& reply) {
            // Only a stop sets this flag during an import, and it abandons the start.
            if (opened_) return;
            for (const std::string& line : passed_over_by_import(reply))
                log_.log(LogLevel::warning, "{}: {}", path, line);
            const std::string fault = fault_of_import(reply);
            if (fault.empty()) return import_definition_files();
            const Result<void> judged =
                judge_import_fault({ErrorKind::invalid, fmt::format("{}: {}", path, fault)});
            if (judged.has_error()) return fail(judged.error());
            import_definition_files();
        });
}

void Application::open_alone() {
    if (opened_) return;
    Result<void> listening = management_->open_ports();
    if (listening.has_value() && sqs_) listening = sqs_->open_ports();
    if (listening.has_error()) return fail({ErrorKind::invalid, listening.error().message});
    if (app_wanted_) return open_to_clients();
    for (const auto& listener : listeners_) listener->suspend();
}

void Application::open_if_ready() {
    if (opened_ || !joined_ || !app_wanted_ || !core_->topology().applied().seeded) return;
    if (!clock_is_set_) check_message_clock();
    if (check_member_data()) return;
    if (definitions_ == Definitions::imported) return open_to_clients();
    if (definitions_ == Definitions::importing || founding_->is_awaited()) return;
    if (definition_files_.empty()) {
        founding_->warn();
        if (const Result<void> read = read_definition_files(); read.has_error()) {
            definitions_ = Definitions::importing;
            return fail(read.error());
        }
    }
    for (const DefinitionFile& file : definition_files_)
        if (founding_->awaits_support(file.import.commands)) return;
    import_definition_files();
}

void Application::open_to_clients() {
    opened_ = true;
    for (const auto& listener : listeners_) {
        if (const Result<void> listening = listener->listen(); listening.has_error())
            return fail({ErrorKind::invalid, listening.error().message});
    }
    accept_connections();
    if (options_.on_ready) options_.on_ready();
}

Result<void> Application::suspend_listeners(bool suspended) {
    if (!accepting_) return Error{ErrorKind::invalid, "the node does not accept clients now"};
    if (suspended == suspended_) return {};
    if (suspended) {
        for (const auto& listener : listeners_) listener->suspend();
        suspended_ = true;
    } else {
        LVT_TRY(reopen_listeners());
    }
    log_.log(LogLevel::warning, "the AMQP listeners are {}", suspended ? "suspended" : "resumed");
    return {};
}

Result<void> Application::reopen_listeners() {
    for (const auto& listener : listeners_) {
        Result<void> opened = listener->reopen();
        if (opened.has_value()) continue;
        for (const auto& one : listeners_) one->suspend();
        return opened;
    }
    suspended_ = false;
    accept_connections();
    return {};
}

Result<void> Application::open_cluster() {
    Config& config = options_.config;
    if (!wants_cluster(config)) return {};
    auto cluster = ClusterServer::open(config, clock_, log_, options_.memory);
    if (cluster.has_error()) {
        // Several brokers with a cookie may share a machine, and only one of them gets the port.
        const bool optional = config.cluster_listener_is_implied &&
                              !belongs_to_cluster(config.data_dir) &&
                              cluster.error().message.starts_with("cluster.listener: ");
        if (!optional) return std::move(cluster).error();
        log_.log(LogLevel::warning, "{}; the node stays standalone", cluster.error().message);
        config.cluster_formation.erase("cluster.listener");
        return {};
    }
    cluster_ = std::move(*cluster);
    founding_ = std::make_unique<ShardFounding>(
        config, *core_, *core_thread_, *cluster_, random_, clock_, log_);
    // The name includes the peer port unless that is the default one.
    config.node_name = cluster_->status().self;
    return {};
}

std::vector<std::shared_ptr<Listener>> Application::prometheus_listeners() const {
    if (!prometheus_) return {};
    return prometheus_->service().all();
}

std::vector<std::string> Application::sqs_listeners() const {
    return sqs_ ? sqs_->urls() : std::vector<std::string>();
}

std::string Application::cluster_listener() const {
    return cluster_ ? cluster_->name() : std::string();
}

std::vector<std::string> Application::http_listeners() const { return management_->urls(); }

void Application::adopt_http_owner(OwnedFd socket) { management_->adopt_owner(std::move(socket)); }

/// Returns the certificates of AMQP, SQS and the metrics.
std::vector<TlsCertificate> Application::certificates() const {
    std::vector<TlsCertificate> out;
    if (tls_) out = tls_->certificates();
    if (prometheus_)
        for (TlsCertificate& one : prometheus_->service().certificates())
            out.push_back(std::move(one));
    if (!sqs_) return out;
    for (TlsCertificate& one : sqs_->certificates()) out.push_back(std::move(one));
    return out;
}

}  // namespace lvt::broker
