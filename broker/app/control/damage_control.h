// DamageControl carries out `leveret ctl discard_damaged_messages`.
#pragma once

#include "broker/core/core.h"
#include "broker/ctl/control_server.h"
#include "broker/net/amqp/core_thread.h"

#include <boost/json/array.hpp>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace lvt::broker {

/// All calls are made on the core's thread.
class DamageControl {
public:
    /// `store` is null for a broker in memory. `on_discarded` is called after a successful run.
    DamageControl(
        const Core& core, CoreThread& thread, storage::DurableStore* store,
        std::function<void()> on_discarded)
        : core_(core), thread_(thread), store_(store), on_discarded_(std::move(on_discarded)) {}

    /// Returns false if the verb is another one.
    bool operate(const std::string& verb, const ControlHandler::Done& done);

private:
    struct Run {
        std::vector<storage::QueueUid> queues;
        boost::json::array rows;
        ControlHandler::Done done;
    };

    void check_queues(const ControlHandler::Done& done);
    /// Checks one queue at a time, which bounds the memory of the reads.
    void check_next(const std::shared_ptr<Run>& run);

    const Core& core_;
    CoreThread& thread_;
    storage::DurableStore* const store_;
    std::function<void()> on_discarded_;
};

}  // namespace lvt::broker
