// Shape: what the query of a GET asks of a list or an object: columns, order, pages.
#pragma once

#include "broker/auth/regex.h"
#include "protocol/base/assert.h"
#include "protocol/base/result.h"
#include "protocol/http/path.h"

#include <boost/json/object.hpp>
#include <boost/json/value.hpp>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

/// `columns=name,queue.name`: paths into an object. None: all of it.
class ColumnChoice {
public:
    ColumnChoice() = default;
    explicit ColumnChoice(std::string_view columns);

    bool all() const { return paths_.empty(); }
    /// Is anything asked below this key of the object itself?
    bool wants(std::string_view key) const;
    /// Leaves only what is asked.
    void apply(boost::json::object& object) const;

private:
    std::vector<std::vector<std::string>> paths_;
};

/// Why a query cannot be answered; `error` and `reason` of RabbitMQ's answer 400.
struct ShapeFault {
    std::string error;
    std::string reason;
};

/// Boost calls this if a result with this error is read as a value.
[[noreturn]] inline void throw_exception_from_error(
    const ShapeFault& fault, const boost::source_location& at) {
    fail_assertion(fault.reason.c_str(), at.file_name(), static_cast<int>(at.line()));
}

class Shape {
public:
    /// At most so many items a page, and as many where nothing is said.
    static constexpr std::int64_t kPageSizeMax = 500;
    static constexpr std::int64_t kPageSizeDefault = 100;

    explicit Shape(const http::Query& query);

    /// The rows are of several nodes: what they are put in order by is needed too.
    void merge() { merges_ = true; }
    /// Set where the query is no good; nothing else may be called then.
    const std::optional<ShapeFault>& fault() const { return fault_; }
    const ColumnChoice& columns() const { return columns_; }
    /// By a number that is made of samples, as messages_details.avg_rate.
    bool orders_by_samples() const { return !sort_.empty() && sort_.back().starts_with("avg"); }
    /// Rows must be looked at together; else they may be written one by one.
    bool needs_all_rows() const { return merges_ || page_ || reverse_ || !sort_.empty(); }
    /// Does the answer depend on this key of the rows?
    bool needs(std::string_view key) const;

    bool merges() const { return merges_; }
    bool has_pages() const { return page_.has_value(); }
    bool reverses() const { return reverse_; }

    // For rows that are looked at one by one.

    /// Does their order, or who is among them, depend on this key?
    bool orders_by(std::string_view key) const {
        return (!sort_.empty() && sort_.front() == key) || finds_by(key);
    }
    /// What the row is put in order by; null where nothing was said.
    boost::json::value sort_key(const boost::json::object& row) const;
    /// Is it among those that are asked for by name? Nothing: it takes too long to find out.
    std::optional<bool> is_named(const boost::json::object& row) const;
    /// Which of so many rows are on the page.
    struct Extent {
        std::size_t begin = 0;
        std::size_t end = 0;
    };
    boost::system::result<Extent, ShapeFault> extent(std::size_t rows) const;
    /// `named`: so many of the `total` rows.
    boost::json::object page(
        const Extent& extent, std::size_t named, std::size_t total, boost::json::value items) const;

    /// The answer to a list of rows: an array, or a page with its numbers. They stand in their natural order, which is that of virtual
    /// host and name where several nodes made them. A fault: there is no such page, or it would cost too much to fill it.
    boost::system::result<boost::json::value, ShapeFault> arrange(
        std::vector<boost::json::object> rows) const;

private:
    /// Is a page's `name` looked for in this key? A connection has an address and, from its client, a name.
    bool finds_by(std::string_view key) const {
        return page_ && !name_.empty() && (key == "name" || key == kOwnName || key == kProperties);
    }
    /// Nothing: it takes too long to find out.
    std::optional<bool> finds_in(std::string_view text) const;
    void read_page(const http::Query& query);
    boost::json::value array_of(
        std::vector<boost::json::object>& rows, std::size_t begin, std::size_t end) const;

    static constexpr std::string_view kOwnName = "user_provided_name";
    /// An MQTT client's ID is among these.
    static constexpr std::string_view kProperties = "client_properties";

    std::optional<ShapeFault> fault_;
    ColumnChoice columns_;
    std::vector<std::string> sort_;
    bool reverse_ = false;
    bool merges_ = false;
    struct Page {
        std::int64_t number = 1;
        std::int64_t size = kPageSizeDefault;
    };
    std::optional<Page> page_;
    /// In small letters, where it is no expression.
    std::string name_;
    bool use_regex_ = false;
    std::optional<Regex> regex_;
};

/// What is_named() found no end with.
ShapeFault slow_name_fault();
/// The order of Erlang's terms, which clients see: numbers first, then words of the language, then objects, lists and texts.
bool comes_before(const boost::json::value& a, const boost::json::value& b);

}  // namespace lvt::broker
