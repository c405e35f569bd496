#include "broker/ctl/boxed_table.h"

#include <boost/json/object.hpp>

#include <algorithm>

namespace lvt::broker {

namespace {

/// Returns the number of UTF-8 characters.
std::size_t shown_width(const std::string& text) {
    return static_cast<std::size_t>(
        std::ranges::count_if(text, [](char c) { return (c & 0xc0) != 0x80; }));
}

struct Edge {
    const char* left;
    const char* between;
    const char* right;
};

void print_edge(std::ostream& out, Edge edge, const std::vector<std::size_t>& widths) {
    for (std::size_t i = 0; i < widths.size(); ++i) {
        out << (i == 0 ? edge.left : edge.between);
        for (std::size_t column = 0; column < widths[i] + 2; ++column) out << "─";
    }
    out << edge.right << '\n';
}

void print_cells(
    std::ostream& out, const std::vector<std::string>& cells,
    const std::vector<std::size_t>& widths) {
    for (std::size_t i = 0; i < cells.size(); ++i)
        out << "│ " << cells[i] << std::string(widths[i] - shown_width(cells[i]) + 1, ' ');
    out << "│\n";
}

std::string term_text(const boost::json::value& value) {
    const boost::json::array* const parts = value.if_array();
    if (!parts) return shown_text(value);
    std::string out;
    for (const boost::json::value& part : *parts)
        out.append(out.empty() ? "{" : ",").append(shown_text(part));
    return out + "}";
}

}  // namespace

void print_boxed(
    std::ostream& out, const std::vector<std::string>& titles,
    const std::vector<std::vector<std::string>>& rows) {
    if (rows.empty()) return;
    std::vector<std::size_t> widths;
    for (std::size_t i = 0; i < titles.size(); ++i) {
        widths.push_back(shown_width(titles[i]));
        for (const auto& row : rows) widths[i] = std::max(widths[i], shown_width(row[i]));
    }
    print_edge(out, {"┌", "┬", "┐"}, widths);
    print_cells(out, titles, widths);
    for (const auto& row : rows) {
        print_edge(out, {"├", "┼", "┤"}, widths);
        print_cells(out, row, widths);
    }
    print_edge(out, {"└", "┴", "┘"}, widths);
}

void print_boxed_rows(
    std::ostream& out, const boost::json::array& rows, const std::vector<std::string>& titles,
    const CtlOptions& options) {
    if (options.formatter != Formatter::table) return print_rows(out, rows, titles, options);
    std::vector<std::vector<std::string>> cells;
    for (const boost::json::value& row : rows) {
        std::vector<std::string>& line = cells.emplace_back();
        for (const std::string& title : titles) {
            const auto* const cell =
                row.is_object() ? row.get_object().if_contains(title) : nullptr;
            line.push_back(cell ? term_text(*cell) : "");
        }
    }
    print_boxed(out, titles, cells);
}

}  // namespace lvt::broker
