// These routes list queues, exchanges, bindings, connections, channels and consumers in the columns
// of rabbitmqctl. A long listing is made in slices between the core's turns. In a cluster, each node
// lists what is on it.
#include "broker/app/routes/node_operations.h"
#include "broker/management/views/listing.h"
#include "broker/management/views/totals.h"
#include "protocol/base/text.h"

#include <boost/json/serialize.hpp>

#include <algorithm>
#include <array>
#include <memory>
#include <vector>

namespace lvt::broker {

using http::Verb;

namespace {

namespace json = boost::json;

/// Of a queue whose home is down.
constexpr std::array<std::string_view, 7> kKnownOfDown{
    "name", "vhost", "durable", "auto_delete", "arguments", "pid", "type"};

/// Queues that are listed.
struct QueueStates {
    bool online = true;
    bool offline = true;
};

/// Both unless one is asked for.
QueueStates states_of(const CallPtr& call) {
    const QueueStates asked{
        is_true_field(call->body, "online"), is_true_field(call->body, "offline")};
    return asked.online || asked.offline ? asked : QueueStates{};
}

/// Empty: one of them is not known.
template <class Row>
std::vector<const Column<Row>*> chosen_columns(const json::object& args) {
    std::vector<const Column<Row>*> chosen;
    const json::value* const asked = args.if_contains("columns");
    if (!asked || !asked->is_array()) {
        for (const Column<Row>& column : columns<Row>()) chosen.push_back(&column);
        return chosen;
    }
    for (const json::value& name : asked->get_array()) {
        const auto all = columns<Row>();
        const auto found = std::find_if(all.begin(), all.end(), [&](const Column<Row>& column) {
            return name.is_string() && name.get_string() == column.name;
        });
        if (found == all.end()) return {};
        chosen.push_back(&*found);
    }
    return chosen;
}

/// Rows on their way to become the text of a JSON array.
template <class Row>
class Rows {
public:
    Rows(
        std::vector<const Column<Row>*> columns, ColumnContext context, QueuePlaces places,
        QueueStates states)
        : columns_(std::move(columns)),
          context_(std::move(context)),
          slice_rows_(std::max<std::size_t>(1, kSliceValues / columns_.size())),
          places_(std::move(places)),
          states_(states) {}

    bool full() const { return rows_ >= slice_rows_; }
    void add(const Row& row) {
        ++rows_;
        if constexpr (std::is_same_v<Row, QueueEntry>) {
            const QueuePlaces::Place place = places_.of(row);
            if (place == QueuePlaces::Place::down) return add_down(row);
            if (place == QueuePlaces::Place::elsewhere || !states_.online) return;
        }
        json::object object;
        object.reserve(columns_.size() + 1);
        for (const Column<Row>* const column : columns_)
            object.emplace(column->name, column->value(row, context_));
        if constexpr (std::is_same_v<Row, ChannelState>)
            if (is_guest(*row.session)) object[kOfGuest] = true;
        add(object);
    }
    void next_slice() { rows_ = 0; }
    std::string finish() && { return std::move(text_) + "]"; }

private:
    void add(const json::object& object) {
        text_ += text_.size() > 1 ? "," : "";
        text_ += json::serialize(object);
    }
    /// As rabbitmqctl: what its home alone knows is empty.
    void add_down(const QueueEntry& queue) {
        if (!states_.offline) return;
        const PidNames pids{places_.node_of(queue), 0};
        const ColumnContext context{pids};
        json::object object;
        for (const Column<QueueEntry>* const column : columns_) {
            const bool known = std::ranges::find(kKnownOfDown, column->name) != kKnownOfDown.end();
            object[column->name] = column->name == "state" ? json::value("down")
                                   : known                 ? column->value(queue, context)
                                                           : json::value("");
        }
        add(object);
    }

    std::vector<const Column<Row>*> columns_;
    ColumnContext context_;
    std::size_t slice_rows_;
    QueuePlaces places_;
    QueueStates states_;
    std::size_t rows_ = 0;
    std::string text_ = "[";
};

/// Of rows with names, which are not wanted unless `named`.
std::string with_guests_folded(const std::string& array, bool named) {
    std::vector<json::object> rows;
    append_objects(rows, array);
    fold_guests(rows);
    std::string out = "[";
    for (json::object& row : rows) {
        if (!named) row.erase("name");
        out += out.size() > 1 ? "," : "";
        out += json::serialize(row);
    }
    return out + "]";
}

/// It gets the text of the finished array.
using Listed = std::function<void(std::string)>;

/// Returns false if the request asks for the rows of this node alone.
bool lists_all_members(const Call& call) {
    return call.is_of_all() && !is_true_field(call.body, "local");
}

/// Makes this node's rows, followed by those of `others`.
template <class Source>
void list_rows(
    const CallPtr& call, const Source& source, QueuePlaces places, Listed done = nullptr,
    MemberArrays others = {}) {
    using Row = typename Source::Row;
    const Core& core = call->api.core;
    auto columns = chosen_columns<Row>(call->body);
    if (columns.empty()) return call->bad_request("unknown column");
    ColumnContext context{call->api.pids};
    context.alarm = core.alarm().any();
    context.exchange_parts = call->exchange_parts;
    if (wants(columns, "messages_unconfirmed")) context.unconfirmed = core.unconfirmed();
    run_listing(
        call->api.post,
        source,
        Rows<Row>(std::move(columns), std::move(context), std::move(places), states_of(call)),
        [call, done = std::move(done), others = std::move(others)](Rows<Row> rows) {
            std::string text = std::move(rows).finish();
            for (const std::string& array : others) append_rows(text, array);
            done ? done(std::move(text)) : call->text(std::move(text));
        });
}

template <class Source>
void list_cluster_rows(const CallPtr& call, const Source& source, const Listed& done = nullptr) {
    const cluster::NodeId self = call->api.members.self;
    if (!lists_all_members(*call)) return list_rows(call, source, QueuePlaces(self), done);
    call->ask_members(std::nullopt, [call, source, self, done](std::vector<MemberSaid> others) {
        QueuePlaces places(self, others);
        list_rows(call, source, std::move(places), done, arrays_of(others));
    });
}

/// Every node has all bindings.
void show_bindings(const CallPtr& call) {
    list_rows(
        call, BindingSource{call->api.core, call->vhost}, QueuePlaces(call->api.members.self));
}

/// Every node has all exchanges, but perhaps not all of their delayed messages.
void show_exchanges(const CallPtr& call) {
    const auto show = [call](std::vector<MemberSaid> others) {
        call->exchange_parts = exchange_parts_of(std::move(others), call->vhost);
        list_rows(
            call, ExchangeSource{call->api.core, call->vhost}, QueuePlaces(call->api.members.self));
    };
    const bool counts = wants(chosen_columns<ExchangeRow>(call->body), "messages_delayed");
    if (!counts || !lists_all_members(*call)) return show({});
    const std::string question = owner_question(
        Verb::post,
        fmt::format("/api/ctl/list/exchanges/{}", percent_encoded(call->vhost)),
        {{"columns", json::array{"name", "messages_delayed"}}});
    call->api.members.ask(InquiryKind::http, question, std::nullopt, show);
}

template <class Source>
void show_of_vhost(const CallPtr& call) {
    list_cluster_rows(call, Source{call->api.core, call->vhost});
}

void show_connections(const CallPtr& call) {
    list_cluster_rows(call, ConnectionSource{call->api.core});
}

/// What a channel has at other nodes is counted there, and known by the channel's name.
void show_channels(const CallPtr& call) {
    const auto columns = chosen_columns<ChannelState>(call->body);
    const bool counts = call->api.members.ask && (wants(columns, "consumer_count") ||
                                                  wants(columns, "messages_unacknowledged"));
    const ChannelSource source{call->api.core, counts};
    if (!counts || !lists_all_members(*call)) return list_cluster_rows(call, source);
    const bool named = wants(columns, "name");
    if (!named) call->body.at("columns").as_array().emplace_back("name");
    list_cluster_rows(call, source, [call, named](const std::string& text) {
        call->text(with_guests_folded(text, named));
    });
}

constexpr Endpoint kListRoutes[] = {
    {Verb::post, "/ctl/list/queues/{vhost}", Access::members, show_of_vhost<QueueSource>},
    {Verb::post, "/ctl/list/consumers/{vhost}", Access::members, show_of_vhost<ConsumerSource>},
    {Verb::post, "/ctl/list/exchanges/{vhost}", Access::members, show_exchanges},
    {Verb::post, "/ctl/list/bindings/{vhost}", Access::socket, show_bindings},
    {Verb::post, "/ctl/list/connections", Access::members, show_connections},
    {Verb::post, "/ctl/list/channels", Access::members, show_channels},
};

}  // namespace

std::span<const Endpoint> list_routes() { return kListRoutes; }

}  // namespace lvt::broker
