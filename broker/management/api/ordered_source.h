// OrderedSource yields the rows of another source in the order and on the page that a query asks
// for. It computes only the sort key of each row, and builds only the rows that are shown. So one
// page of a long list costs little time and memory.
#pragma once

#include "broker/management/api/fields.h"
#include "broker/management/api/row_order.h"

#include <boost/json/serialize.hpp>

#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace lvt::broker {

template <class Source>
class OrderedSource {
public:
    using Row = typename Source::Row;

    /// `shape` must be valid.
    OrderedSource(const Core& core, Source source, Shape shape)
        : core_(core),
          source_(std::move(source)),
          shape_(std::move(shape)),
          keys_(FieldChoice<Row>::for_order(shape_)),
          order_(shape_.reverses()) {}

    bool resume(RowSink<Row>& rows) {
        if (!extent_) {
            Collector collector{*this, rows};
            const bool more = source_.resume(collector);
            order_.end_run();
            rows.take_memory(kRefBytes * std::exchange(new_refs_, 0));
            if (is_slow_) return rows.fail(slow_name_fault()), false;
            if (more) return true;
            const auto extent = shape_.extent(refs_.size());
            if (extent.has_error()) return rows.fail(extent.error()), false;
            extent_ = *extent;
            if (shape_.has_pages()) write_frame(rows);
        }
        return show(rows);
    }

private:
    using Ref = decltype(row_ref(std::declval<const Row&>()));
    /// This estimates the memory of a reference with its sort key.
    static constexpr std::uint64_t kRefBytes = sizeof(Ref) + 96;

    struct Collector {
        OrderedSource& self;
        RowSink<Row>& rows;

        bool full() const { return rows.full(); }
        void add(const Row& row) { self.collect(row, rows); }
    };

    void collect(const Row& row, RowSink<Row>& rows) {
        rows.work(1 + keys_.size());
        if (is_slow_ || !rows.shows(row)) return;
        ++total_;
        if (!context_) {
            context_.emplace(rows.context());
            // Samples are expensive, and most orders need none.
            if (!shape_.orders_by_samples()) context_->stats = StatsView{rows.context().stats.now};
        }
        const boost::json::object keys = keys_.object(row, *context_);
        if (shape_.has_pages()) {
            const std::optional<bool> named = shape_.is_named(keys);
            is_slow_ = !named;
            if (named != true) return;
        }
        refs_.push_back(row_ref(row));
        order_.add(shape_.sort_key(keys));
        ++new_refs_;
    }

    /// Writes the JSON that surrounds the items of a page.
    void write_frame(RowSink<Row>& rows) const {
        constexpr std::string_view kItems = R"("items":[)";
        std::string text = boost::json::serialize(
            shape_.page(*extent_, refs_.size(), total_, boost::json::array()));
        const std::size_t end = text.find(kItems) + kItems.size();
        rows.frame(text.substr(0, end), text.substr(end));
    }

    bool show(RowSink<Row>& rows) {
        while (at_ < extent_->end) {
            if (rows.full()) return true;
            const std::optional<std::size_t> next = order_.next();
            if (!next) return false;
            rows.work(1);
            if (at_++ < extent_->begin) continue;
            if (const Row* const row = find_row(core_, refs_[*next])) rows.add(*row);
        }
        return false;
    }

    const Core& core_;
    Source source_;
    Shape shape_;
    FieldChoice<Row> keys_;
    /// Sort keys are computed with this context, which the first row sets.
    std::optional<ColumnContext> context_;
    RowOrder order_;
    std::vector<Ref> refs_;
    std::size_t new_refs_ = 0;
    std::size_t total_ = 0;
    bool is_slow_ = false;
    /// It is set when all rows have been collected.
    std::optional<Shape::Extent> extent_;
    std::size_t at_ = 0;
};

}  // namespace lvt::broker
