// Keeps two processes from acting as one member, which copies of a data directory make possible.
#include "broker/member/cluster_node.h"
#include "broker/net/io/socket_address.h"
#include "broker/node/cluster_recovery.h"
#include "broker/node/set_aside.h"

#include <algorithm>

namespace lvt::broker {
namespace {

/// A start is delayed by this much if the previous address neither answers nor refuses.
constexpr std::uint64_t kProbeTimeoutMs = 3000;

}  // namespace

Result<void> ClusterServer::Node::recall_predecessor(
    const cluster::NodeState& state, cluster::FormationOptions& options) {
    cluster::NodeState last = state;
    if (!state.cluster) {
        LVT_TRY_ASSIGN(options.rejoins, awaited_cluster(config_.data_dir));
        if (options.rejoins != cluster::ClusterId{}) return {};
        LVT_TRY_ASSIGN(std::vector<SetAside> found, list_set_aside(config_.data_dir));
        if (found.empty()) return {};
        last = std::move(found.back().state);
        options.rejoins = last.cluster->cluster;
        options.rejoin_members = last.book;
    }
    const auto own = std::ranges::find(last.book, last.id, &cluster::Peer::id);
    if (own != last.book.end()) predecessor_ = *own;
    return {};
}

void ClusterServer::Node::probe_previous_address() {
    const cluster::Peer& self = formation_->self();
    if (!predecessor_ || (predecessor_->host == self.host && predecessor_->port == self.port))
        return;
    probe_ = now_ms() + kProbeTimeoutMs;
    // The greeting names the previous start, so it is no news to a member that has the address now.
    transport_->send(
        predecessor_->host,
        predecessor_->port,
        cluster::FrameType::formation,
        cluster::encode_formation({*predecessor_, cluster::Hello{}}));
}

bool ClusterServer::Node::awaits_probe() {
    if (probe_ && now_ms() >= *probe_) probe_.reset();
    if (!probe_) return false;
    timer_.arm_at_latest(Milliseconds(static_cast<std::int64_t>(*probe_)), clock_.now().monotonic);
    return true;
}

void ClusterServer::Node::on_probe_frame(std::uint64_t link, const cluster::LinkFrame& frame) {
    if (frame.type != cluster::FrameType::formation) return;
    const auto message = cluster::decode_formation(frame.payload);
    if (message.has_error()) return;
    const cluster::Peer& from = message->from;
    const auto* const hello = std::get_if<cluster::Hello>(&message->body);
    if (from.id == predecessor_->id && hello != nullptr && hello->answer)
        return fail(
            {ErrorKind::invalid,
             fmt::format(
                 "data_dir: {} is a copy of the data of {}, which still runs at {}. Stop that node "
                 "first, or start this one with an empty data directory",
                 config_.data_dir.string(),
                 from.name,
                 host_and_port(predecessor_->host, predecessor_->port))});
    // The probe ends if another node answers at that address, or if the address leads back here.
    if (transport_->dialled(link).first.empty() && from != *predecessor_) return;
    probe_.reset();
    serve();
}

void ClusterServer::Node::on_probe_refused(const std::string& host, std::uint16_t port) {
    if (!probe_ || host != predecessor_->host || port != predecessor_->port) return;
    probe_.reset();
    loop_.post([this] { serve(); });
}

bool ClusterServer::Node::stop_if_superseded(const cluster::FormationMessage& message) {
    const auto* const hello = std::get_if<cluster::Hello>(&message.body);
    if (hello == nullptr || !hello->cluster || hello->cluster != formation_->state().cluster)
        return false;
    const cluster::Peer& self = formation_->self();
    const auto known = std::ranges::find(hello->members, self.id, &cluster::Peer::id);
    if (known == hello->members.end() || known->starts <= self.starts ||
        known->starts == cluster::Membership::kGone)
        return false;
    // The peers ignore this process. The next start gets a higher number and probes that address.
    cluster::NodeState state = formation_->state();
    state.starts = known->starts;
    for (cluster::Peer& member : state.book)
        if (member.id == self.id) member = *known;
    const Result<void> stored = store_state(state.encode());
    const Error superseded{
        ErrorKind::io,
        fmt::format(
            "the cluster knows a later start of this node, at {}: a copy of its data directory has "
            "run, or it was restored while the clock is behind. Start the node again",
            host_and_port(known->host, known->port))};
    fail(stored.has_error() ? stored.error() : superseded);
    return true;
}

}  // namespace lvt::broker
