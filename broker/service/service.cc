#include "broker/service/service.h"

#include "broker/config/budgets.h"
#include "broker/config/host/machine.h"
#include "broker/net/io/socket_address.h"

#include <unistd.h>

#include <algorithm>
#include <thread>

namespace lvt::broker {

EventLoop& NodeContext::make_loop() {
    return *loops.emplace_back(&keep(std::make_shared<EventLoop>()));
}

NodeDescription NodeContext::describe() const {
    NodeDescription out;
    clients.describe(out);
    for (const auto& service : services) service->describe(out);
    if (!member) return out;
    out.ports.push_back({"clustering", "cluster", member->server().name()});
    for (TlsCertificate& one : member->server().certificates())
        if (std::ranges::count(out.certificates, one.file, &TlsCertificate::file) == 0)
            out.certificates.push_back(std::move(one));
    return out;
}

ToldFacts NodeContext::facts() const {
    ToldFacts out{{}, config.server.product, config.server.version, LEVERET_VERSION};
    const NodeDescription description = describe();
    for (const PortDescription& port : description.ports) {
        if (port.protocol.empty()) continue;
        const HostAndPort address(port.address);
        out.listeners.push_back(
            {port.protocol, std::string(address.host), static_cast<std::uint16_t>(address.port)});
    }
    for (const TlsCertificate& one : description.certificates)
        out.certificates.push_back({one.file.string(), one.not_after});
    out.clock_ms = static_cast<std::uint64_t>(message_clock.now().wall.count());
    out.pid = ::getpid();
    out.uptime_ms = static_cast<std::uint64_t>((clock.now().monotonic - started).count());
    out.memory_bytes = watch->memory_used_bytes();
    out.memory_limit_bytes = watch->memory_limit_bytes();
    const Result<Volume> volume = data_volume_of(config);
    out.disk_free_bytes = volume.has_value() ? volume->free_bytes : 0;
    out.disk_free_limit_bytes = watch->disk_free_limit_bytes();
    out.files_open = open_files();
    out.files_max = open_files_max();
    out.processors = std::max(1u, std::thread::hardware_concurrency());
    out.memory_alarm = watch->alarm().memory;
    out.disk_alarm = watch->alarm().disk;
    out.accepts_clients = clients.is_accepting();
    out.listeners_suspended = clients.is_suspended();
    out.under_maintenance = is_under_maintenance;
    if (storage_watch) {
        out.storage_problems = storage_watch->problems();
        if (storage_watch->is_stalled()) out.cannot_serve = out.storage_problems.front();
    }
    for (const auto& service : services) service->add_facts(out);
    if (member) member->describe(out);
    return out;
}

std::optional<ClusterStatus> NodeContext::cluster_status() const {
    if (!member) return std::nullopt;
    return member->server().status();
}

void NodeContext::dispatch(const Relayed& relayed) const {
    for (const auto& [first_byte, handle] : relay_subscribers) {
        const bool is_its_own = relayed.bytes.starts_with(static_cast<char>(first_byte));
        if (is_its_own || relayed.kind != Relayed::Kind::message) handle(relayed);
    }
}

}  // namespace lvt::broker
