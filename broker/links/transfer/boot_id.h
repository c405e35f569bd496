// The kernel's boot ID tells a machine from all others, until it restarts.
#pragma once

#include <fstream>
#include <string>

namespace lvt::broker {

/// Returns an empty string if /proc is not mounted. The containers of one machine get the same ID.
inline std::string boot_id() {
    std::ifstream file("/proc/sys/kernel/random/boot_id");
    std::string id;
    std::getline(file, id);
    return id;
}

}  // namespace lvt::broker
