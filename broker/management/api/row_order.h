// RowOrder: numbers of rows in the order of a column, without the rows. It is made and read in small steps: each step's rows are sorted by themselves, and
// the runs that come of it are merged as they are read.
#pragma once

#include <boost/json/value.hpp>

#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

namespace lvt::broker {

class RowOrder {
public:
    /// The last comes first; also among equal ones.
    explicit RowOrder(bool reverses) : reverses_(reverses) {}

    /// The next row: the first one has number 0. Those that are equal stay in this order.
    void add(boost::json::value key);
    /// A step is over.
    void end_run();

    /// Behind the last end_run(), until there is nothing more.
    std::optional<std::size_t> next();

private:
    struct Entry {
        boost::json::value key;
        std::size_t row;
    };
    /// The next one to be read stands at the end.
    using Run = std::vector<Entry>;

    bool comes_first(const Entry& a, const Entry& b) const;
    /// For heaps of runs.
    bool comes_later(std::size_t a, std::size_t b) const {
        return comes_first(runs_[b].back(), runs_[a].back());
    }

    bool reverses_;
    std::size_t rows_ = 0;
    Run run_;
    std::vector<Run> runs_;
    /// A heap of runs that are not read to the end; the one with the next row is first.
    std::vector<std::size_t> heap_;
};

}  // namespace lvt::broker
