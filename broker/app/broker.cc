// The embedding API over Application.
#include "leveret/broker.h"

#include "broker/app/application.h"
#include "broker/app/embedding.h"
#include "broker/app/feature_list.h"
#include "broker/config/load/load_config.h"
#include "leveret/client.h"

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

}  // namespace

struct Broker::Running {
    Running() = default;
    ~Running() { owner.abandon_in_child(application); }
    Running(const Running&) = delete;
    Running& operator=(const Running&) = delete;

    lvt::broker::OwningProcess owner;
    std::unique_ptr<lvt::broker::HostLogSink> host_log;
    lvt::SystemClock clock;
    std::unique_ptr<lvt::broker::RecentLog> log;
    std::unique_ptr<lvt::broker::Application> application;
};

Result<Broker> Broker::start(BrokerOptions options) {
    lvt::broker::install_built_in_features();
    lvt::broker::ConfigSources sources;
    sources.machine = lvt::broker::measure_machine();
    sources.ephemeral = true;  // loopback and a free port, unless the settings say otherwise
    if (options.memory_limit_bytes != 0) limit_memory(sources, options.memory_limit_bytes);
    for (const auto& [key, value] : options.settings) sources.set.emplace_back(key, value);
    if (!options.listen) sources.set.emplace_back("listeners.tcp", "none");
    if (options.data_dir) sources.set.emplace_back("data_dir", options.data_dir->string());
    lvt::Result<lvt::broker::Config> config = lvt::broker::load_config(sources);
    if (config.has_error()) return Error{config.error().message};

    auto running = std::make_unique<Running>();
    running->host_log = std::make_unique<lvt::broker::HostLogSink>(std::move(options.log));
    running->log = std::make_unique<lvt::broker::RecentLog>(*running->host_log, running->clock);
    lvt::broker::ApplicationOptions application;
    application.config = std::move(*config);
    application.log = running->log.get();
    application.is_embedded = true;
    const auto decision = std::make_shared<Decision>();
    application.on_ready = [decision] { decision->ready(); };
    application.on_fatal = [decision, on_fatal = std::move(options.on_fatal)](lvt::Error error) {
        decision->failed(error.message);
        if (on_fatal) on_fatal(Error{std::move(error.message)});
    };
    auto started = lvt::broker::Application::start(application);
    if (started.has_error()) return Error{started.error().message};
    running->application = std::move(*started);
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

Result<Client> Broker::connect() { return connect({}); }

Result<Client> Broker::connect(const ClientOptions& options) {
    if (!running_->owner.is_current())
        return Error{"the broker belongs to the parent process", ErrorCode::closed};
    return lvt::broker::connect_in_process(*running_->application, options);
}

void Broker::stop() {
    if (running_ && running_->owner.is_current()) running_->application->stop();
}

}  // namespace leveret
