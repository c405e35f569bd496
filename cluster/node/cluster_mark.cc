#include "cluster/node/cluster_mark.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace lvt::cluster {

ClusterMark ClusterMark::of(const Charter& charter) {
    ClusterMark out{to_text(charter.cluster), {}};
    for (const Peer& one : charter.founders) out.founders.push_back(one.name);
    return out;
}

ClusterMark ClusterMark::parse(std::string_view text) {
    std::vector<std::string> words;
    while (!text.empty()) {
        const std::string_view word = text.substr(0, text.find(' '));
        if (!word.empty()) words.emplace_back(word);
        text.remove_prefix(std::min(text.size(), word.size() + 1));
    }
    if (words.empty()) return {};
    ClusterMark out{std::move(words.front()), {}};
    out.founders.assign(words.begin() + 1, words.end());
    return out;
}

std::string ClusterMark::text() const {
    return founders.empty() ? cluster : fmt::format("{} {}", cluster, fmt::join(founders, " "));
}

}  // namespace lvt::cluster
