// ClusterServer's streams: what the cores of this node and its peers tell each other. And what nodes ask each other.
#include "broker/member/cluster_node.h"

#include <algorithm>
#include <set>
#include <utility>

namespace lvt::broker {

/// Before start() has given the hooks: the core may have something to send by then.
void ClusterServer::Node::make_queue_links() {
    QueueLinks::Hooks hooks;
    hooks.streams.on_begin = [this](cluster::NodeId peer, auto stream, const auto& name) {
        hooks_.on_stream_begun(peer, stream, name);
        loop_.post([this, peer] {
            reached_.insert(peer);
            serve();
        });
    };
    hooks.streams.on_end = [this](cluster::NodeId peer, std::uint64_t stream, bool gone) {
        hooks_.on_stream_ended(peer, stream, gone);
        loop_.post([this, peer] { reached_.erase(peer); });
    };
    hooks.streams.on_name = std::ref(hooks_.on_peer_named);
    hooks.streams.on_batch = std::ref(hooks_.on_batch);
    hooks.streams.on_farewell = [this](cluster::NodeId peer) {
        loop_.post([this, peer] {
            formation_->peers().on_farewell(peer);
            if (cluster::Leases* const granted = leases()) granted->release(peer);
            formation_->greet_soon(now_ms());
            publish_status();
        });
    };
    hooks.on_group_message = std::ref(hooks_.on_group_message);
    hooks.on_link_lost = [this] {
        loop_.post([this] {
            formation_->greet_soon(now_ms());
            serve();
        });
    };
    hooks.send_otherwise = [this](GroupMessage message) {
        loop_.post([this, message = std::move(message)]() mutable {
            send(message.to, cluster::FrameType::group, std::move(message.bytes));
        });
    };
    queue_links_.emplace(
        formation_->self(), core_loop_, *transport_, std::move(hooks), clock_, log_);
}

void ClusterServer::Node::serve_streams() {
    std::vector<cluster::Peer> peers;
    for (const cluster::NodeId id : membership_->members()) {
        const auto peer = formation_->peers().peer(id);
        if (peer && !formation_->peers().is_replaced(id)) peers.push_back(*peer);
    }
    // A link to a member whose address another one has taken over would reach that other member and
    // end its stream. The same holds for an ID that a repair has replaced.
    const std::vector<cluster::Peer> all = peers;
    std::erase_if(peers, [&](const cluster::Peer& peer) {
        return std::ranges::any_of(all, [&](const cluster::Peer& other) {
            return other.id != peer.id && other.port == peer.port && other.host == peer.host &&
                   formation_->peers().member_at({"", "", peer.host, peer.port}) == other.id;
        });
    });
    if (peers == stream_peers_) return;
    stream_peers_ = peers;
    core_loop_.post([this, peers = std::move(peers)] { queue_links_->set_peers(peers); });
}

void ClusterServer::Node::tell_caught_up() {
    if (told_caught_up_) return;
    for (const cluster::NodeId id : membership_->members()) {
        const bool awaited = id != formation_->self().id && formation_->peers().is_fresh(id);
        if (awaited && !reached_.contains(id) && now_ms() < streams_by_ms_) return;
    }
    told_caught_up_ = true;
    hooks_.on_caught_up();
}

void ClusterServer::Node::send(std::vector<StreamBatch> batches) {
    for (StreamBatch& one : batches)
        queue_links_->streams().send(one.batch.peer, one.stream, std::move(one.batch.bytes));
}

void ClusterServer::Node::send_to_groups(std::vector<GroupMessage> messages) {
    for (GroupMessage& one : messages) queue_links_->send_to_group(std::move(one));
}

void ClusterServer::Node::end_stream(
    cluster::NodeId peer, std::uint64_t stream, std::string reason) {
    core_loop_.post([this, peer, stream, reason = std::move(reason)] {
        queue_links_->streams().end(peer, stream, reason);
    });
}

namespace {

/// Answers that come one by one.
struct Gathering {
    std::vector<MemberAnswer> answers;
    std::size_t awaited = 0;
    ClusterServer::Answers done;
};

}  // namespace

void ClusterServer::Node::ask(
    std::uint8_t kind, const std::string& text, std::optional<cluster::NodeId> only, Answers done,
    bool may_take_long) {
    auto gathering = std::make_shared<Gathering>();
    gathering->done = std::move(done);
    std::vector<cluster::Peer> running;
    for (const cluster::NodeId id :
         membership_ ? membership_->members() : std::vector<cluster::NodeId>{}) {
        if (id == formation_->self().id || (only && *only != id)) continue;
        const auto peer = formation_->peers().peer(id);
        gathering->answers.push_back({id, peer ? peer->name : to_text(id), {}});
        if (peer && formation_->peers().is_fresh(id)) running.push_back(*peer);
    }
    gathering->awaited = running.size();
    if (running.empty()) return gathering->done(std::move(gathering->answers));
    for (const cluster::Peer& peer : running) {
        const auto gather = [gathering, id = peer.id](auto answer) {
            const auto member = std::ranges::find(gathering->answers, id, &MemberAnswer::id);
            if (answer && answer->status == cluster::AnswerStatus::told)
                member->answer = std::move(answer);
            if (--gathering->awaited == 0) gathering->done(std::move(gathering->answers));
        };
        inquiries_->ask(now_ms(), peer, kind, text, gather, may_take_long);
    }
    // Who is silent is noticed in time.
    serve();
}

void ClusterServer::Node::on_question(cluster::Question question, PeerInquiries::Respond respond) {
    // It may come after the node has let go of everything.
    if (!hooks_.on_question) return;
    hooks_.on_question(
        std::move(question), [this, respond = std::move(respond)](cluster::Answer answer) {
            auto shared = std::make_shared<cluster::Answer>(std::move(answer));
            loop_.post([respond, shared] { respond(std::move(*shared)); });
        });
}

}  // namespace lvt::broker
