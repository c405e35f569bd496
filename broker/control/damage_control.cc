// The verb discard_damaged_messages.
#include "broker/control/verb_groups.h"
#include "broker/core/definitions/long_names.h"
#include "broker/core/topology/topology.h"
#include "broker/management/json/json_values.h"

namespace lvt::broker {
namespace {

struct DiscardRun {
    ControlRequest request;
    std::function<void()> on_discarded;
    std::vector<storage::QueueUid> queues = {};
    boost::json::array rows = {};
};

/// Cuts the long names that earlier versions have stored, and ends the run.
void repair_definitions(const std::shared_ptr<DiscardRun>& run) {
    ChangeDefinitions change{cut_long_names(run->request.topology())};
    if (change.commands.empty()) return run->request.reply(std::move(run->rows));
    run->request.administer(std::move(change), [run](const AdminReply& reply) {
        if (reply.outcome == AdminOutcome::done) return run->request.reply(std::move(run->rows));
        run->request.fail(
            "the messages are discarded, but long names remain: " + reply.text, kExitSoftware);
    });
}

/// Checks one queue at a time, which bounds the memory of the reads.
void check_next_queue(const std::shared_ptr<DiscardRun>& run) {
    if (run->queues.empty()) {
        if (run->on_discarded) run->on_discarded();
        return repair_definitions(run);
    }
    const storage::QueueUid uid = run->queues.back();
    run->queues.pop_back();
    run->request.administer(DiscardDamaged{uid}, [run, uid](const AdminReply& reply) {
        if (reply.outcome == AdminOutcome::unavailable)
            return run->request.fail(reply.text, kExitSoftware);
        const QueueEntry* const queue = run->request.topology().find_entry(uid);
        if (queue && reply.count > 0) {
            run->rows.push_back(boost::json::object{
                {"vhost", json_text(queue->vhost->name())},
                {"name", json_text(queue->name)},
                {"discarded", reply.count}});
        }
        run->request.node.thread.loop().post([run] { check_next_queue(run); });
    });
}

void discard_damaged(
    storage::DurableStore* store, const std::function<void()>& on_discarded,
    const ControlRequest& request) {
    if (store == nullptr) return request.reply(boost::json::array());
    const auto run = std::make_shared<DiscardRun>(DiscardRun{request, on_discarded});
    // The store may reply after the verbs are gone. The loop does not run any more by then.
    store->repair([run, &loop = request.node.thread.loop()](const Result<void>& repaired) {
        loop.post([run, repaired] {
            if (repaired.has_error())
                return run->request.fail(repaired.error().message, kExitSoftware);
            run->request.topology().for_each_queue([&](const Queue& queue) {
                if (queue.order.cold().active()) run->queues.push_back(queue.uid);
            });
            check_next_queue(run);
        });
    });
}

}  // namespace

ControlVerbs damage_control_verbs(
    storage::DurableStore* store, std::function<void()> on_discarded) {
    return {
        {"discard_damaged_messages",
         std::bind_front(discard_damaged, store, std::move(on_discarded))}};
}

}  // namespace lvt::broker
