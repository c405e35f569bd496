#include "broker/management/views/memory_breakdown.h"

#include "broker/core/core.h"
#include "broker/core/topology/topology.h"

#include <boost/json/value.hpp>

#include <algorithm>

namespace lvt::broker {

namespace json = boost::json;

json::object memory_breakdown(std::uint64_t total_bytes, const Core* core) {
    json::object out;
    for (const char* const name :
         {"connection_readers",
          "connection_writers",
          "connection_channels",
          "connection_other",
          "queue_procs",
          "queue_slave_procs",
          "quorum_queue_procs",
          "quorum_queue_dlx_procs",
          "stream_queue_procs",
          "stream_queue_replica_reader_procs",
          "stream_queue_coordinator_procs",
          "plugins",
          "metadata_store",
          "metrics",
          "mgmt_db",
          "mnesia",
          "quorum_ets",
          "metadata_store_ets",
          "other_ets",
          "binary",
          "msg_index",
          "code",
          "atom",
          "other_system",
          "allocated_unused",
          "reserved_unallocated"})
        out[name] = 0;
    const std::uint64_t messages = core ? std::min(core->status().resident_bytes, total_bytes) : 0;
    const std::uint64_t definitions =
        core ? std::min(core->topology().definition_bytes(), total_bytes - messages) : 0;
    out["binary"] = messages;
    out["metadata_store"] = definitions;
    out["other_proc"] = total_bytes - messages - definitions;
    out["strategy"] = "rss";
    out["total"] =
        json::object{{"erlang", total_bytes}, {"rss", total_bytes}, {"allocated", total_bytes}};
    return out;
}

json::object as_percentages(const json::object& breakdown) {
    const std::uint64_t total =
        std::max<std::uint64_t>(1, breakdown.at("total").at("rss").to_number<std::uint64_t>());
    json::object out{{"total", 100}};
    for (const auto& [name, value] : breakdown) {
        if (!value.is_number()) continue;
        const auto bytes = value.to_number<std::uint64_t>();
        out[name] = std::max<std::uint64_t>((100 * bytes + total / 2) / total, bytes > 0 ? 1 : 0);
    }
    return out;
}

}  // namespace lvt::broker
