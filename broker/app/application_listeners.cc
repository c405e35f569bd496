// Where clients come in, from when on, and whose certificates they see. The ports open after the
// import of load_definitions: before it, a publisher could get a confirm for an unroutable message.
#include "broker/app/application.h"
#include "broker/app/cluster/cluster_server.h"
#include "broker/app/cluster/shard_founding.h"
#include "broker/app/http/management_server.h"
#include "broker/app/http/prometheus_server.h"
#include "broker/app/http/sqs_server.h"
#include "broker/config/host/text_file.h"
#include "broker/core/topology/topology.h"
#include "broker/management/api/counted_json.h"
#include "broker/management/json/definitions.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// Returns `path` itself, or the sorted *.json files in it if it is a directory.
Result<std::vector<std::filesystem::path>> definition_paths(const std::filesystem::path& path) {
    std::vector<std::filesystem::path> files;
    std::error_code error;
    if (!std::filesystem::is_directory(path, error)) {
        files.push_back(path);
        return files;
    }
    for (const auto& entry : std::filesystem::directory_iterator(path, error))
        if (entry.path().extension() == ".json") files.push_back(entry.path());
    if (error)
        return Error{
            ErrorKind::invalid,
            fmt::format("load_definitions: {}: {}", path.string(), error.message())};
    std::sort(files.begin(), files.end());
    return files;
}

}  // namespace

Result<void> Application::read_definition_files() {
    const std::filesystem::path& path = options_.config.load_definitions;
    if (path.empty()) return {};
    const auto files = definition_paths(path);
    if (files.has_error()) return files.error();
    if (files->empty())
        log_.log(LogLevel::warning, "load_definitions: {} has no *.json", path.string());
    const std::uint64_t memory = definitions_memory_max(options_.config.memory_total_bytes);
    for (const std::filesystem::path& file : *files) {
        const auto text = read_text_file(file, memory / 2);
        if (text.has_error())
            return Error{ErrorKind::invalid, "load_definitions: " + text.error().message};
        auto definitions = read_definitions_within(memory, *text, "/", random_, passwords_);
        if (definitions.has_error())
            return Error{
                ErrorKind::invalid,
                fmt::format("{}: {}", file.string(), definitions.error().message)};
        for (const std::string& line : definitions->ignored)
            log_.log(LogLevel::warning, "{}: {}", file.string(), line);
        definition_files_.push_back({file.string(), import_of(std::move(*definitions))});
    }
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
            fail({ErrorKind::invalid, fmt::format("{}: {}", path, fault)});
        });
}

void Application::open_alone() {
    if (opened_) return;
    Result<void> listening = management_->open_ports();
    if (listening.has_value() && sqs_) listening = sqs_->open_ports();
    if (listening.has_error()) return fail({ErrorKind::invalid, listening.error().message});
    if (app_wanted_) return open_to_clients();
    for (const auto& listener : listeners_) listener->close();
}

void Application::open_if_ready() {
    if (opened_ || !joined_ || !app_wanted_ || !core_->topology().applied().seeded) return;
    if (definitions_ == Definitions::imported) return open_to_clients();
    if (definitions_ == Definitions::importing || founding_->is_awaited()) return;
    founding_->warn();
    definitions_ = Definitions::importing;
    if (const Result<void> read = read_definition_files(); read.has_error())
        return fail(read.error());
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

std::string Application::prometheus_listener() const {
    return prometheus_ ? prometheus_->name() : std::string();
}

std::vector<std::string> Application::sqs_listeners() const {
    return sqs_ ? sqs_->urls() : std::vector<std::string>();
}

std::string Application::cluster_listener() const {
    return cluster_ ? cluster_->name() : std::string();
}

std::vector<std::string> Application::http_listeners() const { return management_->urls(); }

/// That clients of AMQP and SQS see.
std::vector<TlsCertificate> Application::certificates() const {
    std::vector<TlsCertificate> out;
    if (tls_) out = tls_->certificates();
    if (!sqs_) return out;
    for (TlsCertificate& one : sqs_->certificates()) out.push_back(std::move(one));
    return out;
}

}  // namespace lvt::broker
