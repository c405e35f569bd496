// Verbs that list what the broker has.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace lvt::broker {
namespace {

namespace json = boost::json;

// The columns that are shown unless others are asked for come first.

constexpr std::string_view kQueueColumns =
    "name messages durable auto_delete arguments policy operator_policy "
    "effective_policy_definition pid owner_pid exclusive exclusive_consumer_pid "
    "exclusive_consumer_tag messages_ready messages_unacknowledged messages_ready_ram "
    "messages_unacknowledged_ram messages_ram messages_persistent message_bytes "
    "message_bytes_ready message_bytes_unacknowledged message_bytes_ram message_bytes_persistent "
    "messages_paged_out head_message_timestamp disk_reads disk_writes consumers "
    "consumer_utilisation consumer_capacity memory slave_pids synchronised_slave_pids mirror_pids "
    "synchronised_mirror_pids state type leader members online vhost";
constexpr std::string_view kExchangeColumns =
    "name type durable auto_delete internal arguments policy messages_delayed";
constexpr std::string_view kBindingColumns =
    "source_name source_kind destination_name destination_kind routing_key arguments";
constexpr std::string_view kConnectionColumns =
    "user peer_host peer_port state pid name port host ssl ssl_protocol ssl_key_exchange "
    "ssl_cipher ssl_hash peer_cert_subject peer_cert_issuer peer_cert_validity channels protocol "
    "auth_mechanism vhost timeout frame_max channel_max client_properties recv_oct recv_cnt "
    "send_oct send_cnt send_pend connected_at";
constexpr std::string_view kChannelColumns =
    "pid user consumer_count messages_unacknowledged connection name number vhost transactional "
    "confirm messages_uncommitted acks_uncommitted messages_unconfirmed prefetch_count "
    "global_prefetch_count";
constexpr std::string_view kConsumerColumns =
    "queue_name channel_pid consumer_tag ack_required prefetch_count active arguments "
    "activity_status offset offset_lag";

int run_list_queues(VerbContext& context) {
    const auto timeout = context.timeout(kDefaultTimeout);
    context.banner(
        timeout ? fmt::format(
                      "Timeout: {:.1f} seconds ...", static_cast<double>(timeout->count()) / 1000)
                : "Timeout: infinity ...");
    context.banner(context.expand("Listing queues for vhost {vhost} ..."));
    return run_listing(context);
}

/// The queues of a broker that responds do so too.
int run_list_unresponsive(VerbContext& context) { return context.print_table({}, {}); }

/// Returns the column of list_connections that has the value of a protocol's own column.
std::string_view connection_column(std::string_view name) {
    if (name == "session_id" || name == "client_id") return "client_properties";
    if (name == "conn_name") return "name";
    if (name == "connection") return "pid";
    return name == "connection_state" ? "state" : name;
}

/// Finds a value in a table, which the broker sends as a list of [name, type, value].
json::value client_property(const json::value& table, std::string_view name) {
    for (const json::value& entry : table.as_array())
        if (entry.at(0).as_string() == name) return entry.at(2);
    return "";
}

constexpr CtlVerb kListVerbs[] = {
    {{"list_queues",
      "[--vhost <vhost>] [--online] [--offline] [--local] [--no-table-headers] [<column>, ...]",
      0,
      kAnyNumber,
      "online offline local"},
     {VerbGroup::queues, "Lists queues and their properties", "name messages consumers"},
     "",
     {.route = "POST /ctl/list/queues/{vhost}",
      .sends = "--online --offline --local",
      .run = run_list_queues,
      .columns = kQueueColumns,
      .columns_shown = 2}},
    {{"list_unresponsive_queues",
      "[--local] [--queue-timeout <queue-timeout>] [<column> ...]",
      0,
      kAnyNumber,
      "online offline local queue-timeout"},
     {VerbGroup::queues, "Lists the queues that do not respond"},
     "Listing unresponsive queues for vhost {vhost} ...",
     {.run = run_list_unresponsive, .columns = kQueueColumns, .columns_shown = 1}},
    {{"list_exchanges", "[--vhost <vhost>] [--no-table-headers] [<column> ...]", 0, kAnyNumber},
     {VerbGroup::queues, "Lists exchanges", "name type policy"},
     "Listing exchanges for vhost {vhost} ...",
     {.route = "POST /ctl/list/exchanges/{vhost}",
      .run = run_listing,
      .columns = kExchangeColumns,
      .columns_shown = 2}},
    {{"list_bindings", "[--vhost <vhost>] [--no-table-headers] [<column> ...]", 0, kAnyNumber},
     {VerbGroup::queues,
      "Lists the bindings of a virtual host",
      "source_name destination_name routing_key"},
     "Listing bindings for vhost {vhost}...",
     {.route = "POST /ctl/list/bindings/{vhost}", .run = run_listing, .columns = kBindingColumns}},
    {{"list_connections", "[--no-table-headers] [<column> ...]", 0, kAnyNumber},
     {VerbGroup::clients, "Lists the connections of all protocols", "name user state"},
     "Listing connections ...",
     {.route = "POST /ctl/list/connections",
      .run = run_listing,
      .columns = kConnectionColumns,
      .columns_shown = 4}},
    {{"list_channels", "[--no-table-headers] [<column> ...]", 0, kAnyNumber},
     {VerbGroup::clients,
      "Lists the channels of all nodes",
      "name consumer_count messages_unacknowledged"},
     "Listing channels ...",
     {.route = "POST /ctl/list/channels",
      .run = run_listing,
      .columns = kChannelColumns,
      .columns_shown = 4}},
    {{"list_consumers", "[--vhost <vhost>] [--no-table-headers] [<column> ...]", 0, kAnyNumber},
     {VerbGroup::clients, "Lists the consumers of a virtual host", "queue_name consumer_tag"},
     "Listing consumers in vhost {vhost} ...",
     {.route = "POST /ctl/list/consumers/{vhost}",
      .run = run_listing,
      .columns = kConsumerColumns,
      .columns_shown = 7}},
};

}  // namespace

std::span<const CtlVerb> list_verbs() { return kListVerbs; }

int list_connections_of(VerbContext& context, std::string_view protocol) {
    const std::vector<std::string> columns = columns_of(context.verb, context.options);
    json::array asked{"protocol"};
    for (const std::string& name : columns) asked.emplace_back(connection_column(name));
    const ControlReply reply =
        context.ask("POST /ctl/list/connections", {{"columns", std::move(asked)}});
    if (reply.has_error()) return complain(context, reply.error());
    json::array rows;
    for (const json::value& one : reply->as_array()) {
        if (cell_text(one.at("protocol")).find(protocol) == std::string::npos) continue;
        json::object& row = rows.emplace_back(json::object()).get_object();
        for (const std::string& name : columns) {
            const json::value& value = one.at(connection_column(name));
            row[name] = name.ends_with("_id") ? client_property(value, name) : value;
        }
    }
    return context.print_table(rows, fmt::to_string(fmt::join(columns, " ")));
}

int run_listing(VerbContext& context) {
    const std::vector<std::string> columns = columns_of(context.verb, context.options);
    return send_request(context, {{"columns", json::array(columns.begin(), columns.end())}});
}

}  // namespace lvt::broker
