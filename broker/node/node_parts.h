// NodeParts has what every node consists of: its options, clocks, core and store.
#pragma once

#include "broker/auth/password_rule.h"
#include "broker/config/budgets.h"
#include "broker/net/lanes/core_thread.h"
#include "broker/node/application_options.h"
#include "broker/node/resource_watch.h"
#include "broker/node/storage_watch.h"
#include "protocol/base/random.h"

#include <forward_list>
#include <memory>

namespace lvt::broker {

/// Application fills in the pointers in their order.
struct NodeParts {
    NodeParts(ApplicationOptions given, FatalHandler on_failure)
        : options(std::move(given)), fail(std::move(on_failure)) {}
    NodeParts(const NodeParts&) = delete;
    NodeParts& operator=(const NodeParts&) = delete;

    /// Checks the data directory, finishes an interrupted reset or recovery, and creates the core.
    [[nodiscard]] Result<void> make_core(std::size_t lanes);
    /// Opens the store, if there is one, and returns the last commit that the core has recovered.
    [[nodiscard]] Result<storage::Lsn> recover();
    /// Keeps `object` until the core's loop is destroyed, because the functions that wait in that
    /// loop may refer to it. The last object that was kept is destroyed first.
    template <class T>
    T& keep(std::shared_ptr<T> object) {
        kept.push_front(object);
        return *object;
    }

    ApplicationOptions options;
    Config& config = options.config;
    RecentLog& log = *options.log;
    /// Ends the node for good. Any thread may call it.
    const FatalHandler fail;
    SystemClock clock;
    /// This is the core's clock, whose wall time a test kit controls.
    const Clock& message_clock = options.message_clock ? *options.message_clock : clock;
    const Milliseconds started = clock.now().monotonic;
    /// The node has accepted clients, or is stopping and never will. The core's thread owns this.
    bool has_opened = false;
    SystemRandom random;
    Budgets budgets;
    PasswordRule passwords;
    std::forward_list<std::shared_ptr<void>> kept;
    std::unique_ptr<Core> core;
    std::unique_ptr<CoreThread> thread;
    /// These two are null for a broker in memory.
    std::shared_ptr<storage::DurableStore> store;
    std::unique_ptr<StorageWatch> storage_watch;
    std::unique_ptr<ResourceWatch> watch;
};

}  // namespace lvt::broker
