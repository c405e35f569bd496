// StorageWatch notices a disk that hangs, and describes what is wrong with the node's stored data.
#pragma once

#include "broker/core/core.h"
#include "protocol/base/clock.h"
#include "protocol/base/log_sink.h"
#include "storage/durable_store.h"

#include <string>
#include <vector>

namespace lvt::broker {

/// All calls are made on the core's thread.
class StorageWatch {
public:
    /// The references must outlive it.
    StorageWatch(const Core& core, const storage::DurableStore& store, LogSink& log)
        : core_(core), store_(store), log_(log) {}

    /// Must be called about once per second. More frequent calls are ignored.
    void check(Milliseconds now);
    /// Returns true if commits have been waiting for the disk for three seconds without progress.
    bool is_stalled() const;
    /// Returns one sentence for each problem that needs an operator's attention.
    std::vector<std::string> problems() const;

private:
    const Core& core_;
    const storage::DurableStore& store_;
    LogSink& log_;
    Milliseconds next_check_{0};
    storage::Lsn durable_;
    /// Counts the checks that have found commits waiting since the last progress. Checks are
    /// counted instead of time, so that a suspended process does not blame its disk.
    int waiting_checks_ = 0;
};

}  // namespace lvt::broker
