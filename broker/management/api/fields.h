// The fields of rows as the HTTP API shows them. The core's thread only.
#pragma once

#include "broker/management/api/call.h"
#include "broker/management/api/counted_json.h"
#include "broker/management/views/api_stats.h"
#include "broker/management/views/row_ref.h"
#include "broker/management/views/totals.h"

#include <boost/json/serialize.hpp>

#include <algorithm>

namespace lvt::broker {

/// One or more keys of a row's object. With a name alone, it is rabbitmqctl's column of that name.
template <class Row>
struct Field {
    using Put = void (*)(boost::json::object& out, const Row& row, const ColumnContext& context);

    constexpr Field(std::string_view names, Put function = nullptr) : name(names), put(function) {}
    /// `Read` returns the value of the one key (see read_cell()).
    template <class Read, class = std::enable_if_t<!std::is_convertible_v<Read, Put>>>
    constexpr Field(std::string_view key, Read) : name(key), value(&read_cell<Read, Row>) {}

    /// What `columns` calls it, or all its names with blanks between.
    std::string_view name;
    Put put = nullptr;
    typename Column<Row>::Value value = nullptr;
};

// All that there are, by Row.
template <class Row>
std::span<const Field<Row>> fields();
template <>
std::span<const Field<QueueEntry>> fields();
template <>
std::span<const Field<ExchangeRow>> fields();
template <>
std::span<const Field<BindingRow>> fields();
template <>
std::span<const Field<SessionState>> fields();
template <>
std::span<const Field<ChannelState>> fields();
template <>
std::span<const Field<ConsumerRow>> fields();

boost::json::value text_or_null(ByteView text);
/// Of Erlang's processes; there are none.
boost::json::object no_garbage_collection();
/// What a URL calls a binding among those of its two ends.
std::string properties_key(const BindingRow& binding);

/// Of the names, which have blanks between.
bool needs_any(const Shape& shape, std::string_view names);
/// Of the same: are rows put in order or found by one of them?
bool orders_by_any(const Shape& shape, std::string_view names);

/// The fields that a shape needs, in order.
template <class Row>
class FieldChoice {
public:
    explicit FieldChoice(const Shape& shape) {
        for (const Field<Row>& field : fields<Row>())
            if (needs_any(shape, field.name)) choose(field);
    }
    explicit FieldChoice(std::span<const std::string_view> names) {
        for (const Field<Row>& field : fields<Row>())
            if (std::ranges::find(names, field.name) != names.end()) choose(field);
    }

    /// What rows are put in order, and found by name, by.
    static FieldChoice for_order(const Shape& shape) {
        FieldChoice choice;
        for (const Field<Row>& field : fields<Row>())
            if (orders_by_any(shape, field.name)) choice.choose(field);
        return choice;
    }

    std::size_t size() const { return chosen_.size(); }
    boost::json::object object(const Row& row, const ColumnContext& context) const {
        boost::json::object out;
        out.reserve(chosen_.size());
        for (const Field<Row>& field : chosen_) {
            if (field.put)
                field.put(out, row, context);
            else
                out.emplace(field.name, field.value(row, context));
        }
        return out;
    }

private:
    FieldChoice() = default;
    void choose(Field<Row> field) {
        for (const Column<Row>& column : columns<Row>())
            if (!field.put && !field.value && column.name == field.name) field.value = column.value;
        chosen_.push_back(field);
    }

    std::vector<Field<Row>> chosen_;
};

/// Rows that each node of a cluster makes of its own; the others are the same on all.
template <class Row>
inline constexpr bool kOfEachNode = false;
template <>
inline constexpr bool kOfEachNode<QueueEntry> = true;
template <>
inline constexpr bool kOfEachNode<SessionState> = true;
template <>
inline constexpr bool kOfEachNode<ChannelState> = true;
template <>
inline constexpr bool kOfEachNode<ConsumerRow> = true;

inline constexpr std::string_view kRights = "rights";

inline ColumnContext column_context(const Call& call) {
    const Time now = call.api.clock.now();
    ColumnContext context{
        call.api.pids, StatsView::of(call.query, now), call.api.core.elapsed(now)};
    context.alarm = call.api.core.alarm().any();
    context.exchange_parts = call.exchange_parts;
    return context;
}

/// For ColumnContext::may, as long as the call lives.
inline auto rights_of(const Call& call) {
    return [&call](const VirtualHost& vhost, Right right, ByteView name) {
        // A listing does not ask a backend about each row, so it rules nothing out.
        const std::shared_ptr<const Rights>& rights = call.visitor.rights;
        return (rights && rights->is_partial) || call.may(vhost, right, name);
    };
}

/// As RabbitMQ shows a queue of a node that is down.
boost::json::object down_queue_object(const QueueEntry& queue, const std::string& node);

/// Makes objects of rows, or their text where nobody has to look at them together.
template <class Row>
class RowSink {
public:
    using Keep = std::function<bool(const Row&)>;

    /// `others`: what other members said; null: they were not asked.
    RowSink(const Call& call, Keep keep, const std::vector<MemberSaid>* others)
        : RowSink(
              call, std::move(keep), shape_for(call, others),
              others ? QueuePlaces(call.api.members.self, *others)
                     : QueuePlaces(call.api.members.self)) {
        raw_ = call.for_member.has_value();
        if (shape_.needs("messages_unconfirmed"))
            context_.unconfirmed = call.api.core.unconfirmed();
        // Three expressions a row: nobody pays for them unasked.
        if (!shape_.columns().all() && shape_.needs(kRights)) context_.may = rights_of(call);
    }

    bool full() const { return work_ >= kSliceValues; }
    void next_slice() { work_ = 0; }
    void work(std::size_t values) { work_ += values; }
    /// Rows must come in their order, on their page: see OrderedSource.
    bool wants_order() const {
        return FoundAgain<Row> && !raw_ && !shape_.merges() && shape_.needs_all_rows();
    }
    /// Rows are kept until all are there; else their text may go out part by part.
    bool keeps_rows() const { return !raw_ && shape_.needs_all_rows() && !wants_order(); }
    bool keeps_all() const { return raw_ || keeps_rows(); }
    /// What has been kept in memory since this was asked last.
    std::uint64_t taken_bytes() { return std::exchange(taken_bytes_, 0); }
    void take_memory(std::uint64_t bytes) { taken_bytes_ += bytes; }
    /// There is no answer.
    void fail(ShapeFault fault) { fault_ = std::move(fault); }
    const std::optional<ShapeFault>& fault() const { return fault_; }
    /// What stands around the rows, in place of the brackets of an array; before the first of them.
    void frame(std::string begin, std::string end) {
        text_ = std::move(begin);
        end_ = std::move(end);
    }
    const Shape& shape() const { return shape_; }
    const ColumnContext& context() const { return context_; }
    bool shows(const Row& row) const { return !keep_ || keep_(row); }
    std::size_t text_bytes() const { return text_.size(); }
    std::string take_text() { return std::exchange(text_, std::string()); }
    std::string take_end() { return take_text() + end_; }
    void add(const Row& row) {
        ++work_;
        if (!shows(row)) return;
        if constexpr (std::is_same_v<Row, QueueEntry>) {
            const QueuePlaces::Place place = places_.of(row);
            if (place == QueuePlaces::Place::elsewhere) return;
            if (place == QueuePlaces::Place::down)
                return put(down_queue_object(row, places_.node_of(row)));
        }
        work_ += choice_.size();
        boost::json::object object = choice_.object(row, context_);
        if constexpr (std::is_same_v<Row, ChannelState>)
            if (is_guest(*row.session)) object[kOfGuest] = true;
        put(std::move(object));
    }
    void answer(Call& call, std::optional<MemberArrays> others) && {
        if (keeps_rows()) return call.list(std::move(rows_), std::move(others));
        call.text(take_end());
    }

private:
    RowSink(const Call& call, Keep keep, Shape shape, QueuePlaces places)
        : shape_(std::move(shape)),
          choice_(shape_),
          keep_(std::move(keep)),
          context_(column_context(call)),
          places_(std::move(places)) {}
    static Shape shape_for(const Call& call, const std::vector<MemberSaid>* others) {
        Shape shape(call.query);
        // Also alone in its cluster: an order is not to depend on who is there.
        if (call.for_member || others) shape.merge();
        return shape;
    }
    void put(boost::json::object object) {
        if (keeps_rows()) {
            taken_bytes_ += sizeof object + memory_of(object);
            rows_.push_back(std::move(object));
            return;
        }
        if (!raw_) shape_.columns().apply(object);
        const std::size_t before = text_.size();
        if (std::exchange(any_text_, true)) text_ += ',';
        text_ += boost::json::serialize(object);
        if (raw_) taken_bytes_ += text_.size() - before;
    }

    Shape shape_;
    FieldChoice<Row> choice_;
    Keep keep_;
    ColumnContext context_;
    QueuePlaces places_;
    /// For another member, who arranges them.
    bool raw_ = false;
    std::size_t work_ = 0;
    std::uint64_t taken_bytes_ = 0;
    std::vector<boost::json::object> rows_;
    bool any_text_ = false;
    std::string text_ = "[";
    std::string end_ = "]";
    std::optional<ShapeFault> fault_;
};

/// One row as an object with all its fields.
template <class Row>
boost::json::object row_object(const Call& call, const Row& row) {
    ColumnContext context = column_context(call);
    const Shape shape(call.query);
    if (shape.needs("messages_unconfirmed")) context.unconfirmed = call.api.core.unconfirmed();
    context.may = rights_of(call);
    return FieldChoice<Row>(shape).object(row, context);
}

}  // namespace lvt::broker
