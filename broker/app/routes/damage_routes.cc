// The route that discards the messages that this node cannot read.
#include "broker/app/routes/node_operations.h"
#include "broker/core/definitions/long_names.h"
#include "broker/core/topology/topology.h"
#include "broker/management/json/json_values.h"

namespace lvt::broker {
namespace {

struct DiscardRun {
    CallPtr call;

    std::vector<storage::QueueUid> queues = {};
    boost::json::array rows = {};
};

/// Cuts the long names that earlier versions have stored, and ends the run.
void repair_definitions(const std::shared_ptr<DiscardRun>& run) {
    ChangeDefinitions change{cut_long_names(run->call->topology())};
    if (change.commands.empty()) return run->call->value(std::move(run->rows));
    run->call->api.administer(std::move(change), [run](const AdminReply& reply) {
        if (reply.outcome == AdminOutcome::done) return run->call->value(std::move(run->rows));
        run->call->internal_error(
            "the messages are discarded, but long names remain: " + reply.text);
    });
}

/// Checks one queue at a time, which bounds the memory of the reads.
void check_next_queue(const std::shared_ptr<DiscardRun>& run) {
    if (run->queues.empty()) {
        if (const auto& member = node_of(run->call).member) member->accept_lost_messages();
        return repair_definitions(run);
    }
    const storage::QueueUid uid = run->queues.back();
    run->queues.pop_back();
    run->call->api.administer(DiscardDamaged{uid}, [run, uid](const AdminReply& reply) {
        if (reply.outcome == AdminOutcome::unavailable)
            return run->call->internal_error(reply.text);
        const QueueEntry* const queue = run->call->topology().find_entry(uid);
        if (queue && reply.count > 0) {
            run->rows.push_back(
                boost::json::object{
                    {"vhost", json_text(queue->vhost->name())},
                    {"name", json_text(queue->name)},
                    {"discarded", reply.count}});
        }
        node_of(run->call).thread->loop().post([run] { check_next_queue(run); });
    });
}

void discard_damaged(const CallPtr& call) {
    storage::DurableStore* const store = node_of(call).store.get();
    if (store == nullptr) return call->value(boost::json::array());
    const auto run = std::make_shared<DiscardRun>(DiscardRun{call});
    // The store may reply after the routes are gone. The loop does not run any more by then.
    store->repair([run, &loop = node_of(call).thread->loop()](const Result<void>& repaired) {
        loop.post([run, repaired] {
            if (repaired.has_error()) return run->call->internal_error(repaired.error().message);
            run->call->topology().for_each_queue([&](const Queue& queue) {
                if (queue.order.cold().active() || queue.is_damaged())
                    run->queues.push_back(queue.uid);
            });
            check_next_queue(run);
        });
    });
}

constexpr Endpoint kDamageRoutes[] = {
    {Verb::del, "/ctl/damaged-messages", Access::socket, discard_damaged},
};

}  // namespace

std::span<const Endpoint> damage_routes() { return kDamageRoutes; }

}  // namespace lvt::broker
