// FaultInjector stands between a node's lanes and its core. It applies the fault rules to AMQP
// connections, and shows the recorder what passes.
#pragma once

#include "broker/net/lanes/lane.h"
#include "broker/net/lanes/turn_tap.h"
#include "broker/testkit/faults/fault_rules.h"
#include "broker/testkit/recorder.h"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace lvt::testkit {

/// Only the core's thread may use it.
class FaultInjector final : public broker::TurnTap {
public:
    /// All must outlive it.
    FaultInjector(
        broker::Core& core, broker::CoreThread& thread, broker::Lane& lane, Recorder& recorder,
        FaultRules& rules)
        : core_(core), thread_(thread), lane_(lane), recorder_(recorder), rules_(rules) {}

    // The following three functions must be called within a turn.

    /// Applies a rule for `now` to the open connections.
    void fire_now(const Fault& fault);
    void release(std::uint64_t rule, Time now);
    /// Drops the deliveries that rules hold back, before a reset releases the rules. The publishes
    /// of blocked and silenced connections are dropped too, until accept_publishes().
    void drop_held(Time now);
    void accept_publishes();
    /// Adds a sentence for each connection of which a rule holds something back.
    void list_held(std::vector<Bytes>& out);

    // TurnTap
    void on_accepted(broker::SessionId session) override;
    void apply(broker::LaneIndex lane, broker::CommandBatch& batch, Time now) override;
    void on_output(broker::TurnOutput& output) override;

private:
    /// This is what the rules have done to one connection. The numbers are those of rules.
    struct Victim {
        broker::SessionId id;
        /// The connection is about to end, so its commands are dropped.
        bool is_doomed = false;
        /// Its effects are dropped too.
        bool is_deaf = false;
        /// Its publishes are confirmed and dropped, because they precede a reset.
        bool drops_publishes = false;
        std::set<broker::ChannelId> doomed_channels;
        std::set<std::uint64_t> blocked_by;
        std::set<std::uint64_t> silenced_by;
        /// All effects of these channels wait, so that they keep their order.
        std::map<broker::ChannelId, std::uint64_t> held_by;
        /// These faults happen when the core confirms the publish of that channel and number.
        std::map<std::pair<broker::ChannelId, std::uint64_t>, Fault> confirms;
        broker::CommandBatch held_commands;
        std::vector<std::pair<std::uint64_t, broker::LaneEffect>> held_effects;
        bool is_throttled_by_core = false;
        bool is_throttled = false;

        bool holds_back(const broker::LaneCommand& command) const;
    };
    /// This says what a fault concerns within its connection. The parts are 0 or null if unknown.
    struct Target {
        broker::ChannelId channel = {};
        broker::ConsumerSlot slot = 0;
        broker::MessagePtr message = {};
    };

    Victim* find(broker::SessionId id);
    void take(Victim& victim, broker::LaneCommand& command, Time now);
    /// Carries the fault out, and returns false if its command must be dropped.
    bool affect(
        Victim& victim, const Fault& fault, const Target& target,
        const broker::LaneCommand& command);
    void pass(broker::LaneIndex lane, broker::LaneCommand& command, Time now);
    void replay(Victim& victim, Time now);
    bool is_closed_by_client(const broker::LaneCommand& command);
    void filter(Victim& victim, broker::LaneEffect& effect, broker::EffectBatch& out);
    void filter_confirm(Victim& victim, broker::Confirm confirm, broker::EffectBatch& out);
    /// Carries out the actions that do not depend on their trigger.
    void act(Victim& victim, const Fault& fault, const Target& target);
    void cut(Victim& victim);
    void update_throttle(Victim& victim);
    /// Frees the effects of the channels and rules for which `is_freed` returns true.
    void free_effects(
        Victim& victim, const std::function<bool(broker::ChannelId, std::uint64_t)>& is_freed);
    /// Runs `action` in a later turn, when the lane has sent what this one has produced.
    void later(broker::SessionId id, std::function<void(broker::ConnectionDriver&, Time)> action);

    // Which rule fires, and for which client.
    /// These two set `target` if a rule fires.
    std::optional<Fault> fire(
        const broker::LaneCommand& command, broker::SessionId id, Target& target);
    std::optional<Fault> fire(const broker::Deliver& deliver, Target& target);
    std::optional<Fault> fire(Trigger trigger, Client* client, const Target& target);
    void describe(
        const Client& client, const ClientChannel& channel, const broker::LaneCommand& command,
        Trigger& trigger, Target& target) const;
    /// Applies this rule for `now`. With an ID of 0, it applies those that block new connections.
    void fire_now(Client& client, const Fault& fault);

    broker::Core& core_;
    broker::CoreThread& thread_;
    broker::Lane& lane_;
    Recorder& recorder_;
    FaultRules& rules_;
    /// The key is the slot of the session.
    std::map<std::uint32_t, Victim> victims_;
    /// These effects were held back. They precede the next turn's, and pass the rules again.
    broker::EffectBatch freed_;
    /// The rules have made these effects, which follow the turn's.
    broker::EffectBatch injected_;
    broker::CommandBatch single_;
};

}  // namespace lvt::testkit
