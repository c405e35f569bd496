// The options and the output of a Formation, and the state that its parts share.
#pragma once

#include "cluster/discovery/peer_discovery.h"
#include "cluster/node/cluster_mark.h"
#include "cluster/node/formation_message.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/random.h"

namespace lvt::cluster {

struct FormationOptions {
    /// This is the node's name and address. The ID is that of its NodeState.
    Peer self;
    /// The configuration expects this many nodes. A value below 2 means that it expects no number.
    std::uint32_t size_hint = 0;
    /// The node founds a cluster of its own, without asking anybody.
    bool alone = false;
    /// This blank node must join this cluster, unless it is 0. Such a node never founds a cluster or
    /// votes for one, because that cluster has the data.
    ClusterId rejoins;
    /// These are the last known members of that cluster. They are dialled besides discovered nodes.
    std::vector<Peer> rejoin_members;
    /// The discovery service keeps marks, so a cluster exists as soon as its mark is there.
    bool marks = false;
    /// A candidate without a port has this one.
    std::uint16_t default_port = 25672;
    /// This many listings may fail in a row. 0 means any number.
    std::uint64_t list_failures_max = 0;
    std::uint64_t list_interval_ms = 1000;
    std::uint64_t list_interval_max_ms = 10'000;
    std::uint64_t hello_interval_ms = 250;
    /// A member greets this often, to keep the addresses current.
    std::uint64_t member_hello_interval_ms = 1000;
    /// A node that has not answered for this long does not count as present.
    std::uint64_t fresh_ms = 3000;
    /// Nodes that are enough for a cluster wait this long for the other expected ones.
    std::uint64_t patience_ms = 1500;
    /// A proposal may take this long. Each node waits that long for each one before it in line.
    std::uint64_t attempt_ms = 2000;
};

/// A message goes back over `link`, or to the address if the link is 0. A received message has its
/// link, and the address only if this node dialled it.
struct Place {
    std::uint64_t link = 0;
    std::string host;
    std::uint16_t port = 0;

    auto operator<=>(const Place&) const = default;
};

struct FormationOutput {
    /// Unless it is empty, it replaces the record on disk. Call persisted(ticket) when it is durable.
    Bytes record;
    std::uint64_t ticket = 0;
    /// These may be lost, duplicated or delayed.
    std::vector<std::pair<Place, FormationMessage>> messages;
    /// The caller asks the discovery mechanism, and answers with listed() or list_failed().
    bool list = false;
    /// The caller writes it unless there is a mark, and reports the valid one with marked().
    std::optional<ClusterMark> mark;
    /// The node now belongs to a cluster, durably. This is reported once.
    bool settled = false;
    /// These nodes ask to become members. The caller answers with answer_join().
    std::vector<std::pair<std::uint64_t, Peer>> joins;
    /// A node asks for the removal of a member. The caller answers with answer_remove().
    struct Removal {
        std::uint64_t link = 0;
        NodeId asker;
        NodeId node;
    };
    std::vector<Removal> removals;
    /// These answer ask_to_remove().
    std::vector<RemoveAnswer> remove_answers;
    /// The node's removal is durable. This is reported once, and the node then does nothing.
    bool removed = false;
    /// A repair has replaced this ID, and the data of its successor is gone. The node must set its
    /// own data aside and rejoin.
    bool replaced = false;
    /// An address became known or changed.
    bool book_changed = false;
    /// The process must end with this line, and the exit code of a wrong configuration.
    std::optional<std::string> give_up;
    std::vector<std::pair<LogLevel, std::string>> log;
};

class FormationContext {
public:
    using Body = decltype(FormationMessage::body);
    /// A message that waits for the disk. Link 0 stands for this node itself.
    struct Held {
        std::uint64_t ticket = 0;
        std::uint64_t link = 0;
        FormationMessage message;
    };

    FormationContext(FormationOptions given, NodeState stored, Random& numbers)
        : options(std::move(given)), state(std::move(stored)), random(numbers) {}

    void send(Place to, Body body);
    void reply(std::uint64_t link, Body body) { send(Place{link, {}, 0}, std::move(body)); }
    /// Persists the state, and keeps the reply until that is durable.
    void hold(std::uint64_t link, Body body);
    /// Returns the replies that waited for this ticket or an earlier one.
    std::vector<Held> release(std::uint64_t ticket);
    /// Returns the ticket of the record that the next take() will return.
    std::uint64_t persist();
    void log(LogLevel level, std::string text) { output.log.emplace_back(level, std::move(text)); }
    /// Logs what the node waits for. The same text is repeated only after some seconds.
    void status(LogLevel level, std::string text);
    FormationOutput take();

    bool has_address() const { return !options.self.host.empty(); }

    FormationOptions options;
    NodeState state;
    Random& random;
    std::uint64_t now_ms = 0;
    FormationOutput output;

private:
    bool is_dirty_ = false;
    std::uint64_t next_ticket_ = 1;
    std::vector<Held> held_;
    std::string status_;
    std::uint64_t status_ms_ = 0;
};

}  // namespace lvt::cluster
