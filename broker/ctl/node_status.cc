#include "broker/ctl/node_status.h"

#include "broker/config/load/plugins.h"
#include "broker/ctl/ctl_output.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/text.h"

#include <boost/json/array.hpp>
#include <boost/json/value.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

namespace json = boost::json;

json::value get(const json::object& object, std::string_view key) {
    const json::value* const found = object.if_contains(key);
    return found ? *found : json::value(nullptr);
}

std::string text(const json::object& object, std::string_view key) {
    return shown_text(get(object, key));
}

std::string alarm_name(const json::value& alarm) {
    return string_field(alarm, "resource") == "memory" ? "memory resource limit alarm"
                                                       : "free disk space alarm";
}

/// rabbitmqctl writes an IPv6 address in brackets.
json::array with_brackets(json::array listeners) {
    for (json::value& row : listeners)
        if (const std::string host = string_field(row, "interface"); host.contains(':'))
            row.at("interface") = fmt::format("[{}]", host);
    return listeners;
}

}  // namespace

double memory_unit(const std::string& name) {
    if (name == "bytes") return 1;
    if (name == "mb" || name == "megabytes") return 1e6;
    return name == "gb" || name == "gigabytes" ? 1e9 : 0;
}

std::string memory_unit_name(const CtlOptions& options) {
    return lower_case(options.value_or("unit", "gb"));
}

json::array alarm_names(const json::array& alarms) {
    json::array names;
    for (const json::value& alarm : alarms)
        if (const json::value name(alarm_name(alarm)); !std::ranges::contains(names, name))
            names.push_back(name);
    return names;
}

std::vector<std::string> alarm_texts(const json::array& alarms) {
    std::vector<std::string> texts;
    for (const json::value& alarm : alarms)
        texts.push_back(
            fmt::format("{} on node {}", alarm_name(alarm), shown_text(alarm.at("node"))));
    return texts;
}

json::array listeners_of(const json::object& status) {
    return with_brackets(array_field(status, "listeners"));
}

void print_listeners(std::ostream& out, const json::array& listeners) {
    for (const json::value& row : listeners)
        out << fmt::format(
            "Interface: {}, port: {}, protocol: {}, purpose: {}\n",
            string_field(row, "interface"),
            count_field(row, "port"),
            string_field(row, "protocol"),
            string_field(row, "purpose"));
}

json::object rabbitmq_status(const json::object& status) {
    json::array plugins;
    for (const BuiltInPlugin& one : built_in_plugins()) plugins.emplace_back(one.name);
    json::object out{
        {"pid", get(status, "pid")},
        {"os", "Linux"},
        {"uptime", get(status, "uptime_s")},
        {"is_under_maintenance", get(status, "under_maintenance") == json::value(true)},
        {"rabbitmq_version", get(status, "version")},
        {"product_name", get(status, "product")},
        {"product_version", get(status, "version")},
        {"node_name", get(status, "node")},
        {"data_directory", get(status, "data_dir")},
        {"active_plugins", std::move(plugins)},
        {"alarms", alarm_names(array_field(status, "node_alarms"))},
        {"memory", {{"strategy", "anonymous"}, {"total", {{"rss", get(status, "memory_bytes")}}}}},
        {"vm_memory_high_watermark_limit", get(status, "memory_limit_bytes")},
        {"disk_free", get(status, "disk_free_bytes")},
        {"disk_free_limit", get(status, "disk_free_limit_bytes")},
        {"totals",
         {{"connection_count", get(status, "connections")},
          {"queue_count", get(status, "queues")},
          {"message_count", get(status, "messages")}}},
        {"listeners", listeners_of(status)},
    };
    json::object own;
    for (const auto& entry : status)
        if (!out.contains(entry.key())) own.emplace(entry.key(), entry.value());
    out["leveret"] = std::move(own);
    return out;
}

void print_status(std::ostream& out, const json::object& status, const std::string& unit) {
    const auto size = [&](std::string_view key) {
        const double bytes = static_cast<double>(count_field(status, key));
        return fmt::format("{:.{}f} {}", bytes / memory_unit(unit), unit == "bytes" ? 0 : 4, unit);
    };
    out << "Runtime\n\n"
        << "OS PID: " << text(status, "pid") << "\nOS: Linux\n"
        << "Uptime (seconds): " << text(status, "uptime_s") << '\n'
        << "Is under maintenance?: "
        << (get(status, "under_maintenance") == json::value(true) ? "true" : "false") << '\n'
        << "RabbitMQ version: " << text(status, "version") << '\n'
        << "Leveret version: " << text(status, "leveret_version") << '\n'
        << "Node name: " << text(status, "node") << '\n'
        << "\nData directory\n\n"
        << "Node data directory: " << text(status, "data_dir") << '\n'
        << "\nAlarms\n\n";
    const std::vector<std::string> alarms = alarm_texts(array_field(status, "node_alarms"));
    if (alarms.empty()) out << "(none)\n";
    for (const std::string& alarm : alarms) out << alarm << '\n';
    out << "\nMemory\n\n"
        << "Total memory used: " << size("memory_bytes") << '\n'
        << "Calculation strategy: anonymous\n"
        << "Memory high watermark, computed to: " << size("memory_limit_bytes")
        << "\n\nFree Disk Space\n\n"
        << "Low free disk space watermark: " << size("disk_free_limit_bytes") << '\n'
        << "Free disk space: " << size("disk_free_bytes") << "\n\nTotals\n\n"
        << "Connection count: " << text(status, "connections") << '\n'
        << "Queue count: " << text(status, "queues") << '\n'
        << "Message count: " << text(status, "messages") << "\n\nListeners\n\n";
    print_listeners(out, listeners_of(status));
}

}  // namespace lvt::broker
