// A verb of the control socket is a row with a handler, which gets a ControlRequest. A part of the
// node that has verbs of its own adds its rows to ControlHooks::verbs.
#pragma once

#include "broker/core/core.h"
#include "broker/ctl/control_server.h"
#include "broker/ctl/exit_codes.h"
#include "broker/management/views/members.h"
#include "broker/member/cluster_server.h"
#include "broker/net/lanes/core_thread.h"
#include "protocol/base/json_fields.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

/// The parts of the node that every handler may use, on the core's thread.
struct ControlNode {
    const Core& core;
    CoreThread& thread;
    Members members;
    std::string name;
    /// Returns nothing on a standalone broker.
    std::function<std::optional<ClusterStatus>()> cluster_status;
};

/// A handler replies once, at once or later. A callback that replies captures a copy of this.
struct ControlRequest {
    const ControlNode& node;
    std::string verb;
    boost::json::object args;
    ControlHandler::Done done;

    // An argument of another type counts as absent.
    Bytes text(std::string_view key, ByteView fallback = {}) const {
        return string_field(args, key, fallback);
    }
    bool flag(std::string_view key) const { return is_true_field(args, key); }
    std::uint64_t count(std::string_view key, std::uint64_t fallback) const {
        return count_field(args, key, fallback);
    }
    Bytes vhost() const { return text("vhost", "/"); }
    /// Returns the operands of the command line ("args"), starting at an index.
    std::vector<Bytes> words(std::size_t from) const;
    ByteView word_view(std::size_t index) const;
    Bytes word(std::size_t index) const { return Bytes(word_view(index)); }
    /// Returns an option of the command line ("given").
    std::optional<Bytes> option(std::string_view name) const;

    const Topology& topology() const { return node.core.topology(); }
    /// Returns the queue that "vhost" and "queue" name, or null.
    const QueueEntry* queue() const;
    /// Fails the request and returns false if vhost() does not exist.
    bool require_vhost() const;
    void administer(AdminRequest operation, std::function<void(const AdminReply&)> then) const {
        node.thread.administer(std::move(operation), std::move(then));
    }

    void reply(boost::json::value value = true) const { done({std::move(value), {}, 0}); }
    /// Replies with rows. A table has no room for the JSON in `column`, so that becomes text.
    void reply_rows(std::vector<boost::json::object> rows, std::string_view column = {}) const;
    void fail(std::string error, int exit_code = kExitUnavailable) const {
        done(ControlAnswer::refusal(std::move(error), exit_code));
    }
    void fail_for_vhost(ByteView name, int exit_code = kExitData) const;

    /// Sends a verb to all other members. Requires a cluster.
    void ask_members(
        std::string_view asked, const boost::json::object& arguments, Members::Done then) const;
    /// Lets the leader or owner of queue() reply. Returns false if the queue is here or unknown, or
    /// if another member has forwarded the request. If the queue's node is down, `otherwise` is
    /// called; if it is null, the request fails.
    bool forward_to_owner(
        std::function<void()> otherwise = nullptr, bool may_take_long = false) const;
};

struct ControlVerb {
    enum Trait : std::uint8_t {
        /// Other members may send the verb. It then has the argument "local".
        for_members = 1,
        /// The leader or owner of the request's queue handles the verb.
        at_owner = 2 | for_members,
        /// That node may need any time for it.
        long_at_owner = 32 | at_owner,
        /// The verb needs a data directory.
        not_for_test_brokers = 4,
        /// The verb may end or restart the node, which an embedded broker leaves to its program.
        for_own_process = 16 | not_for_test_brokers,
        /// The handler runs on the control socket's thread, because it would block the core.
        off_core = 8,
    };

    std::string_view name;
    std::function<void(const ControlRequest&)> handler;
    std::uint8_t traits = 0;
};
using ControlVerbs = std::vector<ControlVerb>;

class VerbTable {
public:
    explicit VerbTable(ControlNode node) : node_(std::move(node)) {}

    const ControlNode& node() const { return node_; }
    /// Requires that no request has arrived yet, and that the names are new.
    void add(ControlVerbs verbs);
    /// Returns false for an unknown verb.
    bool has(std::string_view verb, ControlVerb::Trait trait) const;
    /// Calls `done` once, with an error if the verb is unknown.
    void run(std::string verb, boost::json::object args, ControlHandler::Done done) const;

private:
    const ControlNode node_;
    std::map<std::string_view, ControlVerb> verbs_;
};

}  // namespace lvt::broker
