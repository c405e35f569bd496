// The application as a node of a cluster: what core and metadata group tell each other, and when clients are let in.
#include "broker/app/application.h"
#include "broker/app/cluster/cluster_server.h"
#include "broker/app/cluster/failure_response.h"
#include "broker/app/cluster/member_replacement.h"
#include "broker/app/cluster/shard_founding.h"
#include "broker/app/control/broker_control.h"
#include "broker/app/http/management_server.h"
#include "broker/core/topology/topology.h"
#include "broker/management/api/node_facts.h"
#include "broker/transfer/links/link_supervisor.h"
#include "cluster/node/peer.h"

#include <algorithm>
#include <set>

namespace lvt::broker {

Result<void> Application::check_definitions() const {
    if (!cluster_ || core_->topology().vhosts().empty() || cluster_->may_hold_definitions())
        return {};
    return Error{
        ErrorKind::invalid,
        "cluster.listener: this node has definitions of its own, and only a blank one can join "
        "others (without a peer discovery backend it founds a cluster that others can join)"};
}

void Application::call_core(std::function<void(Core&, Time)> action) {
    core_thread_->call([this, action = std::move(action)](Core& core, Time now) {
        action(core, now);
        if (!clock_is_set_) check_message_clock();
        if (core.topology().supports(kFeatureLevel)) cluster_->require_level(kFeatureLevel);
        open_if_ready();
    });
}

void Application::connect_core() {
    replacement_ = std::make_unique<MemberReplacement>(
        options_.config.data_dir, *core_, *core_thread_, *cluster_, log_);
    failures_ = std::make_unique<FailureResponse>(*core_, *core_thread_, *cluster_, clock_, log_);
    // No thread runs yet, so the first greetings already meet the recovered level.
    if (core_->topology().supports(kFeatureLevel)) cluster_->require_level(kFeatureLevel);
    core_thread_->set_cluster(
        {[this](std::vector<PeerBatch>& batches) { send_batches(batches); },
         [this](std::vector<ProposalRequest>& proposals) {
             cluster_->propose(std::move(proposals));
         },
         [this](std::uint64_t ticket) { cluster_->stored(ticket); },
         [this] { cluster_->checkpoint(); },
         [this](std::vector<GroupMessage>& messages) {
             cluster_->send_to_groups(std::move(messages));
         }});
}

void Application::start_cluster() {
    ClusterHooks hooks;
    hooks.store = [this](GroupRecord record) {
        // What a loop takes must be copyable.
        auto shared = std::make_shared<GroupRecord>(std::move(record));
        core_thread_->call(
            [shared](Core& core, Time now) { core.store_group(std::move(*shared), now); });
    };
    hooks.on_committed = [this](std::vector<ClusterEntry> entries) {
        call_core([entries = std::move(entries)](Core& core, Time now) {
            core.on_committed(entries, now);
        });
    };
    hooks.on_installed = [this](std::uint64_t index, Bytes state) {
        call_core([this, index, state = std::move(state)](Core& core, Time now) {
            const Result<void> installed = core.on_installed(index, state, now);
            if (installed.has_error()) fail(installed.error());
        });
    };
    hooks.on_want_state = [this](std::uint64_t index) {
        call_core([this, index](Core& core, Time) {
            cluster_->provide_state(index, core.cluster_state().bytes);
        });
    };
    hooks.on_leading = [this](std::vector<cluster::NodeId> members) {
        call_core([this, members = std::move(members)](Core& core, Time now) {
            founding_->note_versions();
            core.on_leading(now);
            forget_others(members);
            founding_->on_leading(members);
        });
    };
    hooks.on_caught_up = [this](std::vector<ClusterNode> alive) {
        call_core([this, alive = std::move(alive)](Core& core, Time now) {
            core.on_joined(now);
            begin_run(alive);
        });
    };
    hooks.on_members_lost = [this](std::vector<ClusterNode> lost) {
        core_thread_->loop().post(
            [this, lost = std::move(lost)] { failures_->delete_queues_of(lost); });
    };
    hooks.on_removed = [this] {
        // Its clients are told to go, and nobody else comes.
        core_thread_->loop().post([this] {
            if (control_) control_->stop_app();
        });
    };
    hooks.on_question = [this](cluster::Question question, auto respond) {
        on_question(std::move(question), std::move(respond));
    };
    hooks.wants_facts = [this] {
        core_thread_->loop().post([this] {
            check_member();
            // A new cluster opens when it knows its members' versions.
            broadcast_facts(!opened_);
            founding_->look();
            failures_->check_links();
            links_->check();
            if (joined_) replacement_->check();
            open_if_ready();
        });
    };
    hooks.make_room = [this] { return store_->release_reserve(); };
    hooks.idle = options_.app_stopped;
    add_queue_link_hooks(hooks);
    cluster_->start(std::move(hooks), [this](Error error) { fail(std::move(error)); });
}

void Application::broadcast_facts(bool at_once) {
    if (!cluster_ || !management_) return;
    ToldFacts facts = management_->told_facts();
    const ClusterStatus status = cluster_->status();
    for (const cluster::NodeId id : status.links) facts.links.push_back(id.value());
    add_storage_facts(facts);
    cluster_->set_facts(encode_node_facts(facts), at_once);
}

void Application::add_queue_link_hooks(ClusterHooks& hooks) {
    hooks.on_group_message = [this](cluster::Message message) {
        call_core([message = std::move(message)](Core& core, Time now) mutable {
            core.on_group_message(std::move(message), now);
        });
    };
    hooks.on_peer_named = [this](cluster::NodeId peer, const std::string& name) {
        call_core([peer, name](Core& core, Time) { core.name_peer(peer, name); });
    };
    hooks.on_stream_begun =
        [this](cluster::NodeId peer, std::uint64_t stream, const std::string& name) {
            call_core([this, peer, stream, name](Core& core, Time now) {
                streams_[peer] = stream;
                core.on_peer_up(peer, name, now);
            });
        };
    hooks.on_stream_ended = [this](cluster::NodeId peer, std::uint64_t stream, bool gone) {
        call_core([this, peer, stream, gone](Core& core, Time now) {
            if (streams_[peer] == stream) core.on_peer_down(peer, gone, now);
        });
    };
    hooks.on_batch = [this](cluster::NodeId peer, std::uint64_t stream, SharedBytes batch) {
        call_core([this, peer, stream, batch = std::move(batch)](Core& core, Time now) {
            if (streams_[peer] != stream) return;
            const Result<void> taken = core.on_peer_batch(peer, batch, now);
            if (taken.has_error()) cluster_->end_stream(peer, stream, taken.error().message);
        });
    };
}

/// Clients are let in when what an earlier process left behind has gone.
void Application::begin_run(std::vector<ClusterNode> alive) {
    ChangeDefinitions begin;
    begin.commands.push_back(BeginRun{std::move(alive)});
    // It comes back after all that was proposed before it; without a majority clients need not wait.
    core_thread_->administer(std::move(begin), [this](const AdminReply&) {
        joined_ = true;
        open_if_ready();
    });
}

/// Queues of nodes that were removed go: nobody else has their messages, and their names shall be free.
void Application::forget_others(const std::vector<cluster::NodeId>& members) {
    std::set<cluster::NodeId> gone;
    core_->topology().for_each_entry([&](const QueueEntry& queue) {
        if (queue.home.value() != 0 && !queue.replicated &&
            !std::ranges::binary_search(members, queue.home))
            gone.insert(queue.home);
    });
    for (const cluster::NodeId node : gone) {
        log_.log(
            LogLevel::info,
            "cluster: the queues of the removed node {} are deleted",
            to_text(node));
        core_thread_->administer(
            ChangeDefinitions{{ForgetNode{node}}, {}}, [](const AdminReply&) {});
    }
}

void Application::send_batches(std::vector<PeerBatch>& batches) {
    std::vector<StreamBatch> out;
    for (PeerBatch& batch : batches) {
        const std::uint64_t stream = streams_[batch.peer];
        out.push_back({stream, std::move(batch)});
    }
    cluster_->send(std::move(out));
}

}  // namespace lvt::broker
