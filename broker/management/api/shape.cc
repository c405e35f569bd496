#include "broker/management/api/shape.h"

#include "protocol/base/parse_number.h"
#include "protocol/base/split.h"
#include "protocol/base/text.h"

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <limits>

namespace lvt::broker {

namespace json = boost::json;

namespace {

std::vector<std::string> words_of(std::string_view text, char separator) {
    const std::vector<std::string_view> words = split(text, separator);
    return {words.begin(), words.end()};
}

using Paths = std::vector<std::vector<std::string>>;

void choose(json::object& object, const Paths& paths) {
    for (auto at = object.begin(); at != object.end();) {
        Paths below;
        bool whole = false;
        for (const auto& path : paths) {
            if (path.front() != std::string_view(at->key())) continue;
            whole |= path.size() == 1;
            below.emplace_back(path.begin() + 1, path.end());
        }
        if (below.empty()) {
            at = object.erase(at);
            continue;
        }
        if (!whole) {
            std::erase_if(below, [](const auto& path) { return path.empty(); });
            if (json::object* const inner = at->value().if_object()) choose(*inner, below);
            if (json::array* const all = at->value().if_array()) {
                for (json::value& one : *all)
                    if (json::object* const inner = one.if_object()) choose(*inner, below);
            }
        }
        ++at;
    }
}

int rank(const json::value& value) {
    if (value.is_number()) return 0;
    if (value.is_null() || value.is_bool()) return 1;
    if (value.is_object()) return 2;
    return value.is_array() ? 3 : 4;
}

/// 0 stands for what is not there.
json::value dotted(const json::object& object, const std::vector<std::string>& path) {
    const json::object* at = &object;
    for (std::size_t i = 0; i < path.size(); ++i) {
        const json::value* const found = at->if_contains(path[i]);
        if (!found) break;
        if (i + 1 == path.size()) return *found;
        if (!found->is_object()) break;
        at = &found->get_object();
    }
    return 0;
}

/// Those that are equal stay as they stand.
template <class KeyOf>
void sort_by(std::vector<json::object>& rows, KeyOf&& key_of) {
    std::vector<std::pair<json::value, std::size_t>> keys;
    keys.reserve(rows.size());
    for (std::size_t i = 0; i < rows.size(); ++i) keys.emplace_back(key_of(rows[i]), i);
    std::stable_sort(keys.begin(), keys.end(), [](const auto& a, const auto& b) {
        return comes_before(a.first, b.first);
    });
    std::vector<json::object> sorted;
    sorted.reserve(rows.size());
    for (const auto& [key, index] : keys) sorted.push_back(std::move(rows[index]));
    rows.swap(sorted);
}

}  // namespace

bool comes_before(const json::value& a, const json::value& b) {
    if (rank(a) != rank(b)) return rank(a) < rank(b);
    if (a.is_string()) return a.get_string() < b.get_string();
    if (a.is_number()) return a.to_number<double>() < b.to_number<double>();
    if (a.is_bool() && b.is_bool()) return a.get_bool() < b.get_bool();
    return false;
}

ShapeFault slow_name_fault() { return {"bad_request", "the search for name takes too long"}; }

ColumnChoice::ColumnChoice(std::string_view columns) {
    for (const std::string& column : words_of(columns, ',')) {
        auto path = words_of(column, '.');
        if (!path.empty()) paths_.push_back(std::move(path));
    }
}

bool ColumnChoice::wants(std::string_view key) const {
    return all() || std::any_of(paths_.begin(), paths_.end(), [&](const auto& path) {
               return path.front() == key;
           });
}

void ColumnChoice::apply(json::object& object) const {
    if (!all()) choose(object, paths_);
}

Shape::Shape(const http::Query& query)
    : columns_(query.text("columns")),
      sort_(words_of(query.text("sort"), '.')),
      reverse_(query.flag("sort_reverse")),
      name_(query.text("name")),
      use_regex_(query.flag("use_regex")) {
    if (!use_regex_) name_ = lower_case(name_);
    if (query.find("page")) read_page(query);
    if (!use_regex_ || name_.empty()) return;
    Result<Regex> regex = Regex::parse(name_, {.ignores_case = true});
    if (regex.has_error())
        fault_ =
            ShapeFault{"bad_request", "name is not a regular expression: " + regex.error().message};
    else
        regex_ = std::move(*regex);
}

void Shape::read_page(const http::Query& query) {
    const auto number = parse_number<std::int64_t>(query.text("page"));
    const auto size = parse_number<std::int64_t>(query.text("page_size", "100"));
    if (number && size && *number > 0 && *size > 0 && *size <= kPageSizeMax) {
        page_ = Page{*number, *size};
        return;
    }
    fault_ = ShapeFault{
        "invalid_pagination_parameters",
        fmt::format(
            "Invalid pagination parameters: page number {}, page size {}",
            query.text("page"),
            query.text("page_size", "undefined"))};
}

bool Shape::needs(std::string_view key) const {
    return columns_.wants(key) || (page_ && key == "name") ||
           (merges_ && (key == "name" || key == "vhost")) || orders_by(key);
}

boost::system::result<json::value, ShapeFault> Shape::arrange(
    std::vector<json::object> rows) const {
    if (merges_) {
        for (const std::string key : {"name", "vhost"})
            sort_by(rows, [&](const json::object& row) { return dotted(row, {key}); });
    }
    if (!sort_.empty()) sort_by(rows, [&](const json::object& row) { return sort_key(row); });
    if (reverse_) std::reverse(rows.begin(), rows.end());
    if (!page_) return array_of(rows, 0, rows.size());

    const std::size_t total = rows.size();
    bool in_time = true;
    std::erase_if(rows, [&](const json::object& row) {
        const std::optional<bool> named = in_time ? is_named(row) : std::nullopt;
        in_time = named.has_value();
        return named != true;
    });
    if (!in_time) return slow_name_fault();
    LVT_TRY_ASSIGN(const auto found, extent(rows.size()));
    return page(found, rows.size(), total, array_of(rows, found.begin, found.end));
}

json::value Shape::sort_key(const json::object& row) const {
    if (sort_.empty()) return {};
    json::value key = dotted(row, sort_);
    // Whoever asks for the largest numbers wants none of what has no number.
    if (reverse_ && key.is_null()) key = -std::numeric_limits<double>::infinity();
    return key;
}

std::optional<bool> Shape::is_named(const json::object& row) const {
    if (name_.empty()) return true;
    const json::value* const properties = row.if_contains(kProperties);
    const json::value* const client_id = properties && properties->is_object()
                                             ? properties->get_object().if_contains("client_id")
                                             : nullptr;
    for (const json::value* const name :
         {row.if_contains("name"), row.if_contains(kOwnName), client_id}) {
        if (!name || !name->is_string()) continue;
        if (const std::optional<bool> found = finds_in(name->get_string()); found != false)
            return found;
    }
    return false;
}

std::optional<bool> Shape::finds_in(std::string_view text) const {
    if (regex_) return regex_->find_in(text);
    return lower_case(text).find(name_) != std::string::npos;
}

boost::system::result<Shape::Extent, ShapeFault> Shape::extent(std::size_t rows) const {
    if (!page_) return Extent{0, rows};
    const auto size = static_cast<std::size_t>(page_->size);
    const auto skipped = static_cast<std::size_t>(page_->number - 1);
    if (skipped > 0 && skipped > rows / size) {
        return ShapeFault{
            "page_out_of_range",
            fmt::format(
                "Page out of range, page: {} page size: {}, len: {}", page_->number, size, rows)};
    }
    const std::size_t begin = std::min(skipped * size, rows);
    return Extent{begin, std::min(begin + size, rows)};
}

json::object Shape::page(
    const Extent& extent, std::size_t named, std::size_t total, json::value items) const {
    const auto size = static_cast<std::size_t>(page_->size);
    return {
        {"filtered_count", named},
        {"item_count", extent.end - extent.begin},
        {"items", std::move(items)},
        {"page", page_->number},
        {"page_count", (named + size - 1) / size},
        {"page_size", page_->size},
        {"total_count", total}};
}

json::value Shape::array_of(
    std::vector<json::object>& rows, std::size_t begin, std::size_t end) const {
    json::array out;
    out.reserve(end - begin);
    for (std::size_t i = begin; i < end; ++i) {
        columns_.apply(rows[i]);
        out.push_back(std::move(rows[i]));
    }
    return out;
}

}  // namespace lvt::broker
