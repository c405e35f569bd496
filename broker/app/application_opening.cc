// Opens the node's ports. They open after the import of load_definitions: before it, a publisher
// could get a confirm for an unroutable message.
#include "broker/app/application.h"
#include "broker/core/topology/topology.h"
#include "broker/management/json/definitions.h"

#include <utility>

namespace lvt::broker {

Result<void> Application::read_definition_files() {
    auto files = read_startup_definitions(
        node_.config, node_.core->topology(), node_.passwords, node_.random, node_.log);
    if (files.has_error()) return std::move(files).error();
    definition_files_ = std::move(*files);
    return {};
}

void Application::import_definition_files() {
    if (definition_files_.empty()) {
        definitions_ = Definitions::imported;
        return node_.member ? open_if_ready() : open_alone();
    }
    definitions_ = Definitions::importing;
    DefinitionFile file = std::move(definition_files_.front());
    definition_files_.pop_front();
    // A file may refer to what earlier files define, so it is checked after they are committed.
    node_.thread->administer(
        std::move(file.import), [this, path = std::move(file.path)](const AdminReply& reply) {
            // Only a stop sets this flag during an import, and it abandons the start.
            if (node_.has_opened) return;
            for (const std::string& line : passed_over_by_import(reply))
                node_.log.log(LogLevel::warning, "{}: {}", path, line);
            const std::string fault = fault_of_import(reply);
            if (fault.empty()) return import_definition_files();
            fail({ErrorKind::invalid, fmt::format("{}: {}", path, fault)});
        });
}

void Application::open_alone() {
    if (node_.has_opened) return;
    for (const auto& service : node_.services)
        if (const Result<void> opened = service->open(); opened.has_error())
            return fail({ErrorKind::invalid, opened.error().message});
    if (app_wanted_) return open_to_clients();
    node_.clients.suspend();
}

void Application::open_if_ready() {
    if (node_.has_opened || !app_wanted_ || !node_.member->may_open()) return;
    ShardFounding& founding = node_.member->founding();
    if (definitions_ == Definitions::imported) return open_to_clients();
    if (definitions_ == Definitions::importing || founding.is_awaited()) return;
    if (definition_files_.empty()) {
        founding.warn();
        if (const Result<void> read = read_definition_files(); read.has_error()) {
            definitions_ = Definitions::importing;
            return fail(read.error());
        }
    }
    import_definition_files();
}

void Application::open_to_clients() {
    node_.has_opened = true;
    if (const Result<void> opened = node_.clients.open(); opened.has_error())
        return fail({ErrorKind::invalid, opened.error().message});
    on_accepting_changed();
    if (node_.options.on_ready) node_.options.on_ready();
}

void Application::on_accepting_changed() {
    node_.thread->call([refuses = !node_.clients.is_accepting() || node_.clients.is_suspended()](
                           Core& core, Time now) { core.set_refuses_clients(refuses, now); });
    if (node_.member) node_.member->broadcast_facts(true);
    notify_services();
}

void Application::notify_services() {
    for (const auto& service : node_.services) service->on_change();
}

Result<void> Application::suspend_listeners(bool suspended) {
    if (!node_.clients.is_accepting())
        return Error{ErrorKind::invalid, "the node does not accept clients now"};
    if (suspended == node_.clients.is_suspended()) return {};
    if (suspended) {
        node_.clients.suspend();
        on_accepting_changed();
    } else {
        LVT_TRY(reopen_listeners());
    }
    node_.log.log(
        LogLevel::warning, "the AMQP listeners are {}", suspended ? "suspended" : "resumed");
    return {};
}

Result<void> Application::reopen_listeners() {
    LVT_TRY(node_.clients.reopen());
    on_accepting_changed();
    return {};
}

}  // namespace lvt::broker
