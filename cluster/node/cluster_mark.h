// ClusterMark: the record that a discovery service keeps of the cluster that was founded through
// it. It prevents a second cluster while all registrations have lapsed. Its text has the cluster's
// id and its founders: "0123456789abcdef rabbit@a rabbit@b".
#pragma once

#include "cluster/node/peer.h"

#include <string>
#include <string_view>
#include <vector>

namespace lvt::cluster {

struct ClusterMark {
    /// The id in the form of to_text(). A text that another program wrote matches no cluster.
    std::string cluster;
    std::vector<std::string> founders;

    [[nodiscard]] static ClusterMark of(const Charter& charter);
    [[nodiscard]] static ClusterMark parse(std::string_view text);
    [[nodiscard]] std::string text() const;
    [[nodiscard]] bool is_of(const Charter& charter) const {
        return cluster == to_text(charter.cluster);
    }

    bool operator==(const ClusterMark&) const = default;
};

}  // namespace lvt::cluster
