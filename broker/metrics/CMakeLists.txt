# What the broker counts, for its readers: Prometheus' text, and the numbers of the HTTP API.
leveret_library(leveret_metrics COLD CORE_HEADERS
    SOURCES exposition.cc link_metrics.cc object_metrics.cc raft_metrics.cc scrape.cc stats_json.cc
    LIBRARIES leveret_core leveret_config Boost::json)
leveret_optional(leveret_metrics METRICS "scrape|object_metrics|raft_metrics")
