#include "broker/ctl/boxed_table.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// Between these two sequences a terminal shows letters as line characters.
constexpr const char* kLines = "\033(0";
constexpr const char* kLetters = "\033(B";

/// Returns the number of UTF-8 characters.
std::size_t shown_width(const std::string& text) {
    return static_cast<std::size_t>(
        std::ranges::count_if(text, [](char c) { return (c & 0xc0) != 0x80; }));
}

struct Edge {
    char left;
    char between;
    char right;
};

void print_edge(std::ostream& out, Edge edge, const std::vector<std::size_t>& widths) {
    out << kLines << edge.left;
    for (std::size_t i = 0; i < widths.size(); ++i) {
        if (i > 0) out << edge.between;
        out << std::string(widths[i] + 2, 'q');
    }
    out << edge.right << kLetters << '\n';
}

void print_cells(
    std::ostream& out, const std::vector<std::string>& cells,
    const std::vector<std::size_t>& widths, bool bold) {
    const std::string side = std::string(kLines) + 'x' + kLetters;
    out << side;
    for (std::size_t i = 0; i < cells.size(); ++i) {
        const std::string gap(widths[i] - shown_width(cells[i]) + 1, ' ');
        out << ' ' << (bold ? "\033[1m" : "") << cells[i] << (bold ? "\033[0m" : "") << gap << side;
    }
    out << '\n';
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
    print_edge(out, {'l', 'w', 'k'}, widths);
    print_cells(out, titles, widths, true);
    for (const auto& row : rows) {
        print_edge(out, {'t', 'n', 'u'}, widths);
        print_cells(out, row, widths, false);
    }
    print_edge(out, {'m', 'v', 'j'}, widths);
}

}  // namespace lvt::broker
