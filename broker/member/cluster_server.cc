#include "broker/member/cluster_server.h"

#include "broker/member/cluster_node.h"

namespace lvt::broker {

Result<std::unique_ptr<ClusterServer>> ClusterServer::open(
    const Config& config, EventLoop& core_loop, const Clock& clock, LogSink& log,
    NodeMemory* memory) {
    auto node = std::make_unique<Node>(config, core_loop, clock, log, memory);
    LVT_TRY(node->open());
    return std::unique_ptr<ClusterServer>(new ClusterServer(std::move(node)));
}

ClusterServer::ClusterServer(std::unique_ptr<Node> node) : node_(std::move(node)) {}

ClusterServer::~ClusterServer() { stop(); }

ClusterNode ClusterServer::node() const { return node_->node(); }
bool ClusterServer::may_hold_definitions() const { return node_->may_hold_definitions(); }
Result<void> ClusterServer::restore(std::optional<cluster::LogStore> log, std::uint64_t applied) {
    return node_->restore(std::move(log), applied);
}
void ClusterServer::stored(std::uint64_t ticket) {
    node_->post([node = node_.get(), ticket] { node->stored(ticket); });
}
void ClusterServer::checkpoint() {
    node_->post([node = node_.get()] { node->checkpoint(); });
}
void ClusterServer::start(ClusterHooks hooks, FatalHandler on_fatal) {
    node_->start(std::move(hooks), std::move(on_fatal));
}
void ClusterServer::propose(std::vector<ProposalRequest> proposals) {
    node_->propose(std::move(proposals));
}
void ClusterServer::ask_for_lease(cluster::LeaseRequest request) {
    node_->post([this, request = std::move(request)] { node_->ask_for_lease(request); });
}
void ClusterServer::set_echo(cluster::LeaderTime echo) {
    node_->post([this, echo] { node_->set_echo(echo); });
}
void ClusterServer::set_stream_lease(Milliseconds until) { node_->streams().set_lease(until); }
std::vector<cluster::NodeId> ClusterServer::unreached_for(std::uint64_t ms) {
    return node_->streams().unreached_for(ms);
}
void ClusterServer::send(std::vector<StreamBatch> batches) { node_->send(std::move(batches)); }
void ClusterServer::send_to_groups(std::vector<GroupMessage> messages) {
    node_->send_to_groups(std::move(messages));
}
void ClusterServer::ask(
    std::uint8_t kind, std::string text, std::optional<cluster::NodeId> only, Answers done,
    bool may_take_long) {
    node_->post([=, node = node_.get(), text = std::move(text), done = std::move(done)] {
        node->ask(kind, text, only, done, may_take_long);
    });
}
void ClusterServer::end_stream(cluster::NodeId peer, std::uint64_t stream, std::string reason) {
    node_->end_stream(peer, stream, std::move(reason));
}
void ClusterServer::provide_state(std::uint64_t index, Bytes state) {
    node_->provide_state(index, std::move(state));
}
void ClusterServer::begin_stop() { node_->begin_stop(); }

void ClusterServer::stop() { node_->stop(); }
const std::string& ClusterServer::name() const { return node_->name(); }
ClusterStatus ClusterServer::status() const { return node_->status(); }
std::vector<TlsCertificate> ClusterServer::certificates() const { return node_->certificates(); }
void ClusterServer::forget(std::string node, Done done) {
    node_->post([node = node_.get(), name = std::move(node), done = std::move(done)] {
        node->forget(name, done);
    });
}
void ClusterServer::leave(Done done) {
    node_->post([node = node_.get(), done = std::move(done)] { node->leave(done); });
}
void ClusterServer::join(std::string target, Done done) {
    node_->post([node = node_.get(), target = std::move(target), done = std::move(done)] {
        node->join(target, done);
    });
}
void ClusterServer::discover(Peers done) {
    node_->post([node = node_.get(), done = std::move(done)] { node->discover(done); });
}
void ClusterServer::forget_cluster(std::string id, Done done) {
    node_->post([node = node_.get(), id = std::move(id), done = std::move(done)] {
        node->forget_cluster(id, done);
    });
}
void ClusterServer::dissolve(Done done) {
    node_->post([node = node_.get(), done = std::move(done)] { node->dissolve(done); });
}
void ClusterServer::begin() {
    node_->post([node = node_.get()] { node->begin_formation(); });
}
void ClusterServer::set_facts(std::string facts, bool at_once) {
    node_->post([node = node_.get(), facts = std::move(facts), at_once] {
        node->set_facts(facts, at_once);
    });
}
void ClusterServer::hand_over(cluster::NodeId heir) {
    node_->post([node = node_.get(), heir] { node->hand_leadership_to(heir); });
}
void ClusterServer::resign() {
    node_->post([node = node_.get()] { node->resign(); });
}
void ClusterServer::set_isolated(bool isolated) { node_->set_isolated(isolated); }

}  // namespace lvt::broker
