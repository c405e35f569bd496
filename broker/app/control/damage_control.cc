#include "broker/app/control/damage_control.h"

#include "broker/core/queue/queue.h"
#include "broker/core/topology/topology.h"
#include "broker/management/json/json_values.h"

namespace lvt::broker {
namespace {

constexpr int kDiscardFailed = 70;

}  // namespace

bool DamageControl::operate(const std::string& verb, const ControlHandler::Done& done) {
    if (verb != "discard_damaged_messages") return false;
    if (store_ == nullptr) {
        done({boost::json::array(), {}, 0});
        return true;
    }
    // The store may reply after this object is gone. The loop does not run any more by then.
    store_->repair([this, &loop = thread_.loop(), done](const Result<void>& repaired) {
        loop.post([this, repaired, done] {
            if (repaired.has_value()) return check_queues(done);
            done(ControlAnswer::refusal(repaired.error().message, kDiscardFailed));
        });
    });
    return true;
}

void DamageControl::check_queues(const ControlHandler::Done& done) {
    const auto run = std::make_shared<Run>();
    run->done = done;
    core_.topology().for_each_queue([&](const Queue& queue) {
        if (queue.order.cold().active()) run->queues.push_back(queue.uid);
    });
    check_next(run);
}

void DamageControl::check_next(const std::shared_ptr<Run>& run) {
    if (run->queues.empty()) {
        if (on_discarded_) on_discarded_();
        return run->done({std::move(run->rows), {}, 0});
    }
    const storage::QueueUid uid = run->queues.back();
    run->queues.pop_back();
    thread_.administer(DiscardDamaged{uid}, [this, run, uid](const AdminReply& reply) {
        if (reply.outcome == AdminOutcome::unavailable)
            return run->done(ControlAnswer::refusal(reply.text, kDiscardFailed));
        const QueueEntry* const queue = core_.topology().find_entry(uid);
        if (queue && reply.count > 0) {
            run->rows.push_back(boost::json::object{
                {"vhost", json_text(queue->vhost->name())},
                {"name", json_text(queue->name)},
                {"discarded", reply.count}});
        }
        thread_.loop().post([this, run] { check_next(run); });
    });
}

}  // namespace lvt::broker
