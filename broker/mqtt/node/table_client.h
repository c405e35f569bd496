// TableClient reads and writes MQTT's tables (core/api/tables.h), and publishes wills, on behalf of
// the node itself. It has one internal session for each virtual host in use.
#pragma once

#include "broker/session/core_client.h"

#include <deque>
#include <functional>
#include <map>
#include <memory>

namespace lvt::broker::mqtt {

/// Only the core's thread uses it. It calls no function from within the call that got it.
class TableClient {
public:
    /// The argument is false if the request was rejected, or its outcome is unknown.
    using Done = std::function<void(bool)>;
    /// It gets each entry, perhaps twice, and returns false to end the read.
    using Visit = std::function<bool(const Message&)>;

    /// The sessions take the slots of their lane from `first_slot` on.
    explicit TableClient(std::uint32_t first_slot) : first_slot_(first_slot) {}

    /// The writes of a virtual host keep their order. `done` may be null.
    void write(const Bytes& vhost, MessagePtr entry, Done done);
    /// Publishes the will, and then writes `retained` unless that is null. No alarm delays them.
    void publish_will(const Bytes& vhost, MessagePtr will, MessagePtr retained, Done done);
    /// See read_table().
    void read(
        const Bytes& vhost, ByteView table, ByteView filter, ByteView owner, Visit visit,
        Done done);

    /// A stopping core opens no more sessions, so that of a virtual host stays open while it is held.
    void hold(const Bytes& vhost);
    void release(const Bytes& vhost);
    bool has_idle_sessions() const;
    void close_idle_sessions();
    bool is_stopping() const { return is_stopping_; }

    void on_effects(EffectBatch& effects);
    /// Returns the commands for the core.
    CommandBatch take_commands();
    MessagePool& pool() { return pool_; }

private:
    /// A read or a publish, which has a channel of its own, because it can close that.
    struct Job {
        std::unique_ptr<amqp::BasicConsume> read;
        Visit visit;
        MessagePtr will;
        MessagePtr retained;
        Done done;
        std::size_t unconfirmed = 0;
        bool is_rejected = false;
    };
    struct Link {
        Link(Bytes name, SessionId id, CommandBatch& commands)
            : vhost(std::move(name)), core(id, commands) {}
        bool is_idle() const { return writes.empty() && jobs.empty(); }

        Bytes vhost;
        CoreClient core;
        std::uint64_t last_seqno = 0;
        std::map<std::uint64_t, Done> writes;
        std::map<ChannelId, Job> jobs;
        std::deque<Job> waiting;
    };

    Link& link_of(const Bytes& vhost);
    static void submit_write(Link& link, ChannelId channel, std::uint64_t seqno, MessagePtr entry);
    void start_jobs(Link& link);
    void finish_job(Link& link, ChannelId channel, bool has_succeeded);
    void on_effect(Link& link, const LaneEffect& effect);
    void on_confirm(Link& link, const Confirm& confirm);
    void close(Link& link);

    const std::uint32_t first_slot_;
    MessagePool pool_;
    CommandBatch commands_;
    /// The key is the slot. A link stays here until the core has closed its session.
    std::map<std::uint32_t, Link> links_;
    std::map<Bytes, Link*> open_links_;
    std::map<Bytes, std::size_t> holds_;
    std::uint32_t last_epoch_ = 0;
    bool is_stopping_ = false;
};

}  // namespace lvt::broker::mqtt
