// What the HTTP API and `leveret ctl` show of a stream. The stream's owner or leader has the data.
#pragma once

#include "broker/core/queue/queue.h"
#include "broker/core/queue/stream_log.h"
#include "broker/management/json/json_values.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include <algorithm>

namespace lvt::broker {

/// Returns {"name", "offset", "offset_lag"} for each offset that the stream remembers.
inline boost::json::array stored_offsets(const StreamLog& log) {
    boost::json::array out;
    for (const auto& [name, stored] : log.record().offsets()) {
        const std::uint64_t offset = log.offset_of(stored + 1);
        const std::uint64_t start = std::clamp(offset, log.first_offset(), log.next_offset());
        out.push_back(
            boost::json::object{
                {"name", json_text(name)},
                {"offset", offset},
                {"offset_lag", log.next_offset() - start}});
    }
    return out;
}

}  // namespace lvt::broker
