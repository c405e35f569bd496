#include "tests/simulation/node.h"

#include "broker/app/feature_list.h"
#include "broker/config/load/load_config.h"
#include "broker/core/topology/topology.h"

#include <fmt/ranges.h>

namespace lvt::broker::sim {
namespace {

/// Application::stop() waits about this long for clients and other nodes.
constexpr Milliseconds kOrderlyStopMax{1500};

}  // namespace

ApplicationOptions Node::options() {
    install_built_in_features();
    ConfigSources sources;
    sources.machine = {1, std::uint64_t{1} << 30, "host"};
    sources.ephemeral = true;
    sources.set = {
        {"data_dir", host.disk.directory().string()},
        {"listeners.tcp", "none"},
        {"stomp.listeners.tcp.1", fmt::format("127.0.0.1:{}", host.port(kStompService))},
        {"cluster.listener", fmt::format("127.0.0.1:{}", host.port(kPeerService))},
        {"cluster.secret", "the secret of a simulated cluster"},
        {"cluster.replicate", "quorum"},
        {"queue_leader_locator", "client-local"},
        // A shard then keeps only some dozens of messages in its log.
        {"vm_memory_high_watermark.absolute", "32MiB"}};
    Result<Config> config = load_config(sources);
    require(config.has_value(), config.has_error() ? config.error().message : "");
    ApplicationOptions out;
    out.config = std::move(*config);
    out.log = &log_;
    out.is_embedded = true;
    out.on_rejoin_requested = [this] { wants_restart_ = true; };
    out.on_fatal = [this](const Error& error) {
        require(error.message.ends_with("Start the node again"), "no node fails");
        wants_restart_ = true;
    };
    return out;
}

void Node::start(const Node* member) {
    story_.note(host, "STARTS");
    ++starts_;
    platform_.start_process(host, [&] {
        ApplicationOptions chosen = options();
        chosen.app_stopped = member != nullptr;
        auto started = Application::start(chosen);
        if (started.has_error()) story_.note(host, started.error().message);
        if (started.has_value()) application_ = std::move(*started);
        return is_running();
    });
    require(is_running(), "a node starts");
    if (member == nullptr) return;
    const std::string address = fmt::format("127.0.0.1:{}", member->host.port(kPeerService));
    parts().member->server().join(address, [this](const ClusterOutcome& outcome) {
        if (outcome.kind != ClusterOutcome::Kind::done) return;
        application_->call_route(http::Verb::put, "/ctl/app", {}, [](const auto&) {});
    });
}

void Node::kill() {
    if (!is_running()) return;
    story_.note(host, "ENDS");
    platform_.running = &host;
    platform_.end_process(host);
    application_->crash();
    application_.reset();
    platform_.running = nullptr;
    host.paused_until = {};
    wants_restart_ = false;
    ends_at_.reset();
}

void Node::begin_stop() {
    story_.note(host, "BEGINS TO STOP");
    ends_at_ = platform_.now + kOrderlyStopMax;
    post([this] {
        application_->clients().refuse_clients();
        parts().member->broadcast_facts(true);
        application_->clients().close_listeners();
    });
    parts().thread->begin_stop([this] { ends_at_ = platform_.now; });
}

void Node::supervise() {
    if (ends_at_ && platform_.now >= *ends_at_) return kill();
    if (!wants_restart_) return;
    kill();
    start();
}

const QueueEntry* Node::find_queue(ByteView name) const {
    const VirtualHost* const vhost = topology().find_vhost("/");
    return vhost != nullptr ? vhost->find_queue(name) : nullptr;
}

std::vector<std::string> Node::problems() const {
    NodeFacts facts;
    parts().member->describe(facts);
    return facts.storage_problems;
}

std::string Node::describe() const {
    const ClusterStatus cluster = status();
    std::string text = fmt::format(
        "{} is {}, has {} of {} MiB, follows '{}'; {}\n    members:",
        cluster.self_id,
        is_open() ? "open" : "closed",
        host.disk.used_bytes() >> 20,
        host.disk.capacity_bytes >> 20,
        cluster.leader,
        fmt::join(problems(), "; "));
    for (const ClusterStatus::Node& member : cluster.nodes)
        text += fmt::format(" {}{}", member.id, member.voter ? "" : " (standby)");
    for (const ShardStatus& shard : parts().core->shard_status()) {
        const ShardPlace& place = topology().shards().at(shard.shard);
        text += fmt::format(
            "\n    shard {}: {} queues, leader {}, log {} to {}{}{}:",
            to_text(shard.shard),
            place.queues,
            to_text(place.server),
            shard.snapshot.value(),
            shard.last.value(),
            shard.is_behind ? ", behind" : "",
            shard.has_diverged ? ", diverged" : "");
        for (const ShardPlace::Member& one : place.members) {
            if (one.part == ShardPart::left) continue;
            text += fmt::format(
                " {}{}{}",
                to_text(one.id),
                one.part == ShardPart::leaves ? " (leaves)" : "",
                one.votes ? "" : " (standby)");
        }
    }
    return text;
}

void Node::write(LogLevel, std::string_view line) {
    if (!line.ends_with("opens vhost '/'")) story_.note(host, line);
}

}  // namespace lvt::broker::sim
