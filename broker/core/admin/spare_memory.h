// Frees the caches and spare capacity that the core keeps only for speed.
#pragma once

namespace lvt::broker {

class Sessions;
class Topology;

/// Visits every queue, exchange, channel and consumer. Must be called between two commands.
void release_spare_memory(const Topology& topology, Sessions& sessions);

}  // namespace lvt::broker
