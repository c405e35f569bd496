// Every node has all exchanges, but counts only the messages that pass it. ExchangeParts holds the
// other members' rows of the exchanges, so that a listing can add their counts.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/json_fields.h"

#include <boost/json/object.hpp>

#include <map>
#include <span>
#include <utility>
#include <vector>

namespace lvt::broker {

class ExchangeParts {
public:
    /// Keeps the rows that count something. A row without the field `vhost` belongs to `vhost`.
    void add(std::vector<boost::json::object> rows, ByteView vhost) {
        for (boost::json::object& row : rows) {
            if (!row.contains("message_stats") && count_field(row, "messages_delayed") == 0)
                continue;
            auto& parts = rows_[{string_field(row, "vhost", vhost), string_field(row, "name")}];
            parts.push_back(std::move(row));
        }
    }

    std::span<const boost::json::object> of(ByteView vhost, ByteView name) const {
        const auto found = rows_.find({Bytes(vhost), Bytes(name)});
        if (found == rows_.end()) return {};
        return found->second;
    }

private:
    std::map<std::pair<Bytes, Bytes>, std::vector<boost::json::object>> rows_;
};

}  // namespace lvt::broker
