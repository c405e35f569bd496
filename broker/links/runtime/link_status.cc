// Statuses travel between nodes as an AMQP table with one table per link, so that a later version
// can add fields.
#include "broker/links/runtime/link_status.h"

#include "protocol/amqp/table.h"

namespace lvt::broker {

namespace {

template <class Status, class Visit>
void visit_status_fields(Status& status, const Visit& visit) {
    visit("kind", status.id.kind);
    visit("vhost", status.id.vhost);
    visit("name", status.id.name);
    visit("node", status.node);
    visit("error", status.error);
    visit("last_error", status.last_error);
    visit("changed_at", status.changed_at);
    visit("last_error_at", status.last_error_at);
    visit("last_message_at", status.last_message_at);
    visit("forwarded", status.forwarded);
    visit("pending", status.pending);
    visit("rate", status.rate);
    visit("remaining", status.remaining);
    visit("state", status.state);
    visit("details", status.details);
}

struct StatusWriter {
    amqp::Table& table;

    void operator()(ShortView key, const std::string& value) const { table.add_string(key, value); }
    void operator()(ShortView key, Milliseconds value) const { table.add_long(key, value.count()); }
    void operator()(ShortView key, LinkState value) const {
        table.add_long(key, static_cast<std::int64_t>(value));
    }
    void operator()(ShortView key, std::optional<std::uint64_t> value) const {
        if (value) table.add_long(key, static_cast<std::int64_t>(*value));
    }
    void operator()(ShortView key, const LinkDetails& details) const {
        amqp::Table fields;
        for (const auto& [name, value] : details)
            fields.add_string(ShortView::asserted(name), value);
        table.add_table(key, fields);
    }
};

struct StatusReader {
    amqp::TableView table;

    amqp::FieldValue at(ByteView key) const { return table.find(key).value_or(amqp::FieldValue{}); }
    void operator()(ByteView key, std::string& out) const { out = at(key).string().value_or(""); }
    void operator()(ByteView key, Milliseconds& out) const {
        out = Milliseconds(at(key).integer().value_or(0));
    }
    void operator()(ByteView key, LinkState& out) const {
        const auto number = static_cast<std::uint64_t>(at(key).integer().value_or(0));
        const bool is_known = number <= static_cast<std::uint64_t>(LinkState::stopped);
        out = is_known ? static_cast<LinkState>(number) : LinkState::failed;
    }
    template <class Count>
    void operator()(ByteView key, Count& out) const {
        if (const auto number = at(key).integer()) out = static_cast<std::uint64_t>(*number);
    }
    void operator()(ByteView key, LinkDetails& out) const {
        for (const auto& [name, value] : amqp::TableView(at(key).table().value_or("")))
            out.emplace(name, value.string().value_or(""));
    }
};

}  // namespace

std::string encode_link_statuses(const std::vector<LinkStatus>& statuses) {
    amqp::Table all;
    for (const LinkStatus& status : statuses) {
        amqp::Table one;
        visit_status_fields(status, StatusWriter{one});
        all.add_table("link", one);
    }
    return std::string(all.bytes());
}

std::vector<LinkStatus> decode_link_statuses(ByteView bytes) {
    std::vector<LinkStatus> statuses;
    if (amqp::validate_table(bytes).has_error()) return statuses;
    for (const auto& [name, value] : amqp::TableView(bytes)) {
        if (const auto fields = value.table())
            visit_status_fields(statuses.emplace_back(), StatusReader{amqp::TableView(*fields)});
    }
    return statuses;
}

}  // namespace lvt::broker
