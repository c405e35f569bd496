// RowOrder sorts row numbers by a key, without holding the rows. It works in small steps: the rows
// of each step are sorted into a run, and the runs are merged as they are read.
#pragma once

#include <boost/json/value.hpp>

#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

namespace lvt::broker {

class RowOrder {
public:
    /// `reverses` reverses the whole order, including that of rows with equal keys.
    explicit RowOrder(bool reverses) : reverses_(reverses) {}

    /// Adds the next row. Rows are numbered from 0, and the sort is stable.
    void add(boost::json::value key);
    /// Ends a step, and sorts its rows.
    void end_run();

    /// Returns the next row, or nothing at the end. Call it only after the last end_run().
    std::optional<std::size_t> next();

private:
    struct Entry {
        boost::json::value key;
        std::size_t row;
    };
    /// The next entry to be read is at the back.
    using Run = std::vector<Entry>;

    bool comes_first(const Entry& a, const Entry& b) const;
    /// Compares two runs for the heap.
    bool comes_later(std::size_t a, std::size_t b) const {
        return comes_first(runs_[b].back(), runs_[a].back());
    }

    bool reverses_;
    std::size_t rows_ = 0;
    Run run_;
    std::vector<Run> runs_;
    /// This heap holds the unfinished runs. The run with the next row is on top.
    std::vector<std::size_t> heap_;
};

}  // namespace lvt::broker
