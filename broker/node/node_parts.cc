#include "broker/node/node_parts.h"

#include "broker/core/replication/log_salvage.h"
#include "broker/core/topology/configured_rules.h"
#include "broker/node/cluster_recovery.h"
#include "broker/node/data_directory.h"
#include "broker/node/durable_storage.h"
#include "broker/node/node_memory.h"
#include "broker/node/node_reset.h"
#include "broker/node/standalone.h"
#include "broker/node/store_salvage.h"
#include "storage/posix_fs.h"
#include "storage/store/store_copy.h"

namespace lvt::broker {
namespace {

CoreOptions core_options(
    const ApplicationOptions& node, const Budgets& budgets, const PasswordRule& passwords) {
    const Config& config = node.config;
    CoreOptions options;
    options.durable = !config.data_dir.empty() || node.memory != nullptr;
    options.default_user = config.default_user.name;
    // A user whose password breaks the rule gets none, and cannot log in with one.
    if (passwords.fault_of(config.default_user.password).empty())
        options.default_pass = config.default_user.password;
    else
        options.default_pass.clear();
    // Imported definitions bring their own users and virtual hosts.
    if (config.load_definitions.empty() || config.definitions_are_unnamed ||
        config.keeps_default_user)
        options.default_vhost = config.default_user.vhost;
    else
        options.default_vhost.clear();
    options.default_user_tags = config.default_user.tags;
    options.default_configure = config.default_user.configure;
    options.default_write = config.default_user.write;
    options.default_read = config.default_user.read;
    options.loopback_users = {config.loopback_users.begin(), config.loopback_users.end()};
    options.disk_bytes = budgets.disk_bytes;
    options.rules = config.rules;
    options.rules.node_name = config.node_name;
    options.compatibility = config.compatibility;
    options.features = config.features;
    options.node_name = config.node_name;
    options.consumer_timeout = config.consumer_timeout;
    if (config.management.listener || config.management.tls_listener)
        options.listed_head_bytes_max = std::uint64_t{64} * 1024;
    options.close_barrier = config.close_barrier;
    options.default_prefetch = config.default_prefetch;
    if (config.is_default_prefetch_global)
        options.default_global_prefetch = config.default_prefetch;
    options.slow_start_window = config.slow_start.enabled ? config.slow_start.initial_window : 0;
    options.slow_start_interval = config.slow_start.interval;
    options.poison_returns_max = config.poison_max_returns;
    options.blocked_nack_after = config.blocked_nack_after;
    options.resident_bytes_max = budgets.resident_bytes_max;
    options.unsynced_bytes_max = budgets.unsynced_bytes_max;
    options.unacked_bytes_max = budgets.unacked_bytes_max;
    options.message_bytes_max = budgets.message_bytes_max;
    options.pinned_bytes_max = budgets.pinned_bytes_max;
    options.replicate = config.replicate;
    options.leader_locator =
        config.leader_locator.value_or(config.master_locator.value_or(options.leader_locator));
    options.shard_log_bytes_max = budgets.shard_log_bytes_max;
    return options;
}

/// This cannot be an error, because a whole copy of a data directory may lack these files too.
void warn_of_partial_copy(const std::filesystem::path& directory, LogSink& log) {
    if (directory.empty()) return;
    const auto has = [&](const char* name) {
        std::error_code ignored;
        return std::filesystem::exists(directory / name, ignored);
    };
    if (has("copied") || has("lock") || has("last-commit")) return;
    if (has("FORMAT") || has("store/CURRENT") || has("journal/segment-1"))
        log.log(
            LogLevel::warning,
            "{} has data, but neither the file 'copied' of a backup nor the file 'lock' of a "
            "broker. If it was copied only in part, messages are missing",
            directory.string());
}

Error short_copy_error(
    const std::filesystem::path& directory, storage::Lsn last, storage::Lsn copied) {
    return Error{
        ErrorKind::corrupt,
        fmt::format(
            "{0} is an incomplete copy of a backup: its journal ends with commit {1}, but had {2}. "
            "Empty it and copy the backup again, or create the empty file "
            "{0}/journal/without-{3}-{2} to start without the rest",
            directory.string(),
            last.value(),
            copied.value(),
            last.value() + 1)};
}

}  // namespace

Result<void> NodeParts::make_core(std::size_t lanes) {
    LVT_TRY(check_data_directory(config.data_dir));
    LVT_TRY_ASSIGN(
        passwords, PasswordRule::make(config.password_demand, config.rules.password_hashing));
    if (const std::string fault = passwords.fault_of(config.default_user.password); !fault.empty())
        log.log(
            LogLevel::warning,
            "default_pass: {}: where '{}' is made now, it cannot log in with a password",
            fault,
            config.default_user.name);
    if (Bytes fault = vhost_defaults_error(config.rules.vhost_defaults); !fault.empty())
        return Error{ErrorKind::invalid, std::move(fault)};
    warn_of_partial_copy(config.data_dir, log);
    LVT_TRY(finish_reset(config.data_dir, log));
    LVT_TRY_ASSIGN(budgets, measure_budgets(config));
    budgets.store.starts_small = options.is_embedded;
    LVT_TRY(finish_cluster_recovery(config.data_dir, budgets.store, random, log));
    LVT_TRY(salvage_copy_if_due(budgets.store, log));
    LVT_TRY(pad_short_copy(budgets.store, log));
    if (!wants_cluster(config)) LVT_TRY(become_standalone(config.data_dir, budgets.store, log));
    core = Core::create(core_options(options, budgets, passwords), lanes, random, log);
    thread = std::make_unique<CoreThread>(*core, message_clock, fail);
    return {};
}

Result<storage::Lsn> NodeParts::recover() {
    storage::Lsn foreign;
    if (options.memory) {
        store = options.memory->store;
    } else if (!config.data_dir.empty()) {
        store = make_durable_store(budgets.store, log);
        storage::PosixFs fs;
        LVT_TRY_ASSIGN(const auto copied, storage::StoreCopy::copied_up_to(fs, config.data_dir));
        foreign = copied.value_or(storage::Lsn{});
    }
    storage::Lsn last;
    if (store) {
        thread->set_store(*store);
        LVT_TRY_ASSIGN(last, store->recover(core->recovery(foreign)));
        if (last < foreign && foreign != kAllCommits)
            return short_copy_error(config.data_dir, last, foreign);
        if (const auto unreserved = store->check_space(0)) core->renew_disk_credit(*unreserved);
        storage_watch = std::make_unique<StorageWatch>(*core, *store, log);
    }
    LVT_TRY(core->finish_recovery(last, message_clock.now()));
    core->set_refuses_clients(true, message_clock.now());
    return last;
}

}  // namespace lvt::broker
