// The embedding API over Application.
#include "leveret/broker.h"

#include "broker/app/feature_list.h"
#include "broker/app/running_broker.h"
#include "broker/client/host_process.h"
#include "broker/config/load/load_config.h"
#include "leveret/client.h"
#include "storage/descriptors.h"
#include "storage/rocksdb/process_exit.h"

#include <algorithm>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

namespace leveret {

namespace {

/// What start() waits for: that clients can connect, or never will.
class Decision {
public:
    void ready() { decide(std::nullopt); }
    void failed(std::string why) { decide(std::move(why)); }
    /// Nothing: it is ready.
    std::optional<std::string> wait() {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [this] { return decided_; });
        return why_;
    }

private:
    void decide(std::optional<std::string> why) {
        const std::lock_guard lock(mutex_);
        if (std::exchange(decided_, true)) return;
        why_ = std::move(why);
        changed_.notify_all();
    }

    std::mutex mutex_;
    std::condition_variable changed_;
    bool decided_ = false;            // guarded by mutex_
    std::optional<std::string> why_;  // guarded by mutex_
};

/// Sets the watermark. The store's caches and the other budgets follow it, as on a machine where it
/// is the default share of the memory.
void limit_memory(lvt::broker::ConfigSources& sources, std::uint64_t bytes) {
    std::uint64_t& total = sources.machine.memory_bytes;
    bytes = std::min(bytes, total);
    total = std::min(total, 2 * bytes + bytes / 2);
    sources.set.emplace_back("vm_memory_high_watermark.absolute", std::to_string(bytes));
}

template <class... Arguments>
std::function<void(Arguments...)> marked_as_callback(std::function<void(Arguments...)> callback) {
    if (!callback) return nullptr;
    return [callback = std::move(callback)](Arguments... arguments) {
        struct Mark {
            const bool outer = std::exchange(lvt::api::is_in_host_callback(), true);
            ~Mark() { lvt::api::is_in_host_callback() = outer; }
        } const mark;
        try {
            callback(std::move(arguments)...);
        } catch (...) {
            // Nothing else could report the exception. But the cancellation of a thread must go on.
            if (!std::current_exception()) throw;
        }
    };
}

/// Lists the brokers that have a data directory, so that exit() can stop them in time.
class DurableBrokers {
public:
    /// The object is never destroyed, since a global Broker may outlive any other static.
    static DurableBrokers& instance() {
        static auto* const brokers = new DurableBrokers;
        return *brokers;
    }

    void add(const void* broker, std::function<void()> stop) {
        lvt::storage::set_exit_closer([] { instance().stop_all(); });
        const std::lock_guard lock(mutex_);
        stops_.emplace(broker, std::move(stop));
    }
    void remove(const void* broker) {
        const std::lock_guard lock(mutex_);
        stops_.erase(broker);
    }

private:
    void stop_all() {
        // A broker's thread cannot wait for itself.
        if (lvt::api::is_in_host_callback()) return;
        const std::lock_guard lock(mutex_);
        for (const auto& [broker, stop] : stops_) stop();
    }

    std::mutex mutex_;
    std::map<const void*, std::function<void()>> stops_;  // guarded by mutex_
};

/// The host may change its working directory while the broker runs, and reads these files again.
Result<void> make_paths_absolute(std::vector<std::pair<std::string, std::string>>& settings) {
    for (auto& [key, value] : settings) {
        const bool is_path =
            key == "data_dir" || key.ends_with("certfile") || key.ends_with("keyfile");
        std::error_code error;
        if (!is_path || value.empty() ||
            !(key == "data_dir" || std::filesystem::exists(value, error)))
            continue;
        value = std::filesystem::absolute(value, error);
        if (error) return Error{key + ": " + error.message(), ErrorCode::invalid};
    }
    return {};
}

}  // namespace

Broker::Running::~Running() {
    stop();
    if (owner.is_current()) DurableBrokers::instance().remove(this);
    owner.abandon_in_child(application);
}

void Broker::Running::stop() {
    if (!application || !owner.is_current()) return;
    const std::lock_guard lock(stop_mutex);
    application->stop();
}

Result<void> Broker::Running::check_may_wait() const {
    if (!owner.is_current())
        return Error{"the broker belongs to the parent process", ErrorCode::closed};
    if (lvt::api::is_in_host_callback())
        return Error{
            "a call that waits is not allowed on the broker's own thread", ErrorCode::invalid};
    return {};
}

Result<Broker> Broker::start(BrokerOptions options) {
    lvt::api::keep_openssl_at_exit();
    lvt::broker::install_built_in_features();
    lvt::broker::ConfigSources sources;
    sources.machine = lvt::broker::measure_machine();
    sources.ephemeral = true;  // loopback and a free port, unless the settings say otherwise
    if (options.memory_limit_bytes != 0) limit_memory(sources, options.memory_limit_bytes);
    for (const auto& [key, value] : options.settings) sources.set.emplace_back(key, value);
    if (!options.listen) sources.set.emplace_back("listeners.tcp", "none");
    if (options.data_dir) sources.set.emplace_back("data_dir", options.data_dir->string());
    if (const Result<void> made = make_paths_absolute(sources.set); !made) return made.error();
    lvt::Result<lvt::broker::Config> config = lvt::broker::load_config(sources);
    if (config.has_error()) return Error{config.error().message};
    const bool is_durable = !config->data_dir.empty();

    lvt::storage::occupy_standard_descriptors();
    auto running = std::make_unique<Running>();
    running->host_log =
        std::make_unique<lvt::broker::HostLogSink>(marked_as_callback(std::move(options.log)));
    running->log = std::make_unique<lvt::broker::RecentLog>(*running->host_log, running->clock);
    for (const std::string& line : config->warnings)
        running->log->write(lvt::LogLevel::warning, line);
    lvt::broker::ApplicationOptions application;
    application.config = std::move(*config);
    application.log = running->log.get();
    application.is_embedded = true;
    application.control_socket = options.control_socket && is_durable;
    const auto decision = std::make_shared<Decision>();
    application.on_ready = [decision] { decision->ready(); };
    application.on_fatal =
        [decision, on_fatal = marked_as_callback(std::move(options.on_fatal))](lvt::Error error) {
            decision->failed(error.message);
            if (on_fatal) on_fatal(Error{std::move(error.message)});
        };
    auto started = lvt::broker::Application::start(application);
    if (started.has_error()) return Error{started.error().message};
    running->application = std::move(*started);
    if (is_durable)
        DurableBrokers::instance().add(running.get(), [&one = *running] { one.stop(); });
    // A node of a cluster takes its time.
    if (const auto why = decision->wait()) return Error{*why};
    return Broker(std::move(running));
}

Broker::Broker(std::unique_ptr<Running> running) : running_(std::move(running)) {}
Broker::Broker(Broker&&) noexcept = default;
Broker& Broker::operator=(Broker&&) noexcept = default;
Broker::~Broker() = default;

std::string Broker::amqp_uri() const { return lvt::broker::local_amqp_url(*running_->application); }

std::uint16_t Broker::port() const {
    const auto& listeners = running_->application->listeners();
    return listeners.empty() ? 0 : listeners.front()->port();
}

bool Broker::is_durable() const { return !running_->application->config().data_dir.empty(); }

Result<Client> Broker::connect() { return connect({}); }

Result<Client> Broker::connect(const ClientOptions& options) {
    if (!running_->owner.is_current())
        return Error{"the broker belongs to the parent process", ErrorCode::closed};
    return lvt::broker::connect_in_process(*running_->application, options);
}

void Broker::stop() {
    if (running_) running_->stop();
}

}  // namespace leveret
