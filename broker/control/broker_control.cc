#include "broker/control/broker_control.h"

#include "broker/config/budgets.h"
#include "broker/config/feature.h"
#include "broker/control/operate_control.h"
#include "broker/control/verb_groups.h"
#include "broker/ctl/control_server.h"
#include "broker/management/json/global_parameters.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/quorum_critical.h"
#include "broker/member/cluster_listing.h"
#include "broker/member/stop_check.h"
#include "broker/net/io/event_loop.h"

#include <boost/json.hpp>
#include <unistd.h>

#include <algorithm>
#include <chrono>

namespace lvt::broker {

namespace json = boost::json;

namespace {

/// Of set_log_level; nothing: no such level.
std::optional<std::optional<LogLevel>> log_level_of(const std::vector<Bytes>& words) {
    static constexpr std::pair<std::string_view, std::optional<LogLevel>> kLevels[] = {
        {"debug", LogLevel::debug},
        {"info", LogLevel::info},
        {"warning", LogLevel::warning},
        {"error", LogLevel::error},
        {"critical", LogLevel::critical},
        {"none", std::nullopt}};
    for (const auto& [name, level] : kLevels)
        if (words.size() == 1 && words.front() == name) return level;
    return std::nullopt;
}

void show_leaderless_queues(const ControlRequest& request) {
    const std::optional<QueueChoice> choice = chosen_queues(request);
    const Bytes name = request.text("vhost");
    const bool of_vhost = request.args.contains("vhost");
    if (!choice || (of_vhost && !request.require_vhost())) return;
    const auto vhost = of_vhost ? std::optional<ByteView>(name) : std::nullopt;
    request.reply(leaderless_queues(request.topology(), vhost, *choice));
}

}  // namespace

class BrokerControl::Handler final : public ControlHandler {
public:
    Handler(
        const Config& config, const Core& core, CoreThread& thread, const Clock& clock,
        ResourceWatch& watch, const std::vector<std::shared_ptr<Listener>>& listeners,
        RecentLog& log, ControlHooks hooks)
        : config_(config),
          core_(core),
          clock_(clock),
          watch_(watch),
          listeners_(listeners),
          hooks_(std::move(hooks)),
          pids_(PidNames::of_process(config.node_name, clock.now().wall)),
          stop_check_(core, thread.loop(), hooks_.members, config.replicate),
          operate_(hooks_.app_stopped, {hooks_.stop_app, hooks_.start_app}),
          table_({core, thread, hooks_.members, config.node_name, hooks_.cluster_status}) {
        const auto app_running = [this] { return operate_.app_running(); };
        const std::filesystem::path& data_dir = config.data_dir;
        table_.add(own_verbs());
        table_.add(operate_.verbs(watch, pids_, config.memory_total_bytes));
        table_.add(admin_control_verbs(config, log));
        table_.add(backup_control_verbs(table_.node(), data_dir, hooks_.store, log));
        table_.add(cluster_control_verbs(
            table_.node(), data_dir, {hooks_.cluster, app_running, hooks_.restart}));
        table_.add(damage_control_verbs(hooks_.store(), hooks_.on_damage_discarded));
        table_.add(diagnostic_control_verbs(log));
        table_.add(list_control_verbs(pids_));
        table_.add(message_control_verbs());
        table_.add(parameter_control_verbs(config));
        table_.add(quorum_control_verbs(thread.loop()));
        table_.add(recovery_control_verbs(thread.loop(), clock, data_dir, log, hooks_.restart));
        table_.add(replica_control_verbs(thread.loop()));
        table_.add(stream_control_verbs());
        for (const Feature* const one : features())
            if (one->control_verbs) table_.add(one->control_verbs());
        table_.add(std::move(hooks_.verbs));
    }

    void control(const std::string& verb, const json::object& args, Done done) override {
        if (config_.data_dir.empty() && table_.has(verb, ControlVerb::not_for_test_brokers))
            return done(ControlAnswer::refusal(
                "a test broker has no data directory, and only the test kit stops or resets it",
                kExitUnavailable));
        if (!hooks_.restart && table_.has(verb, ControlVerb::for_own_process))
            return done(ControlAnswer::refusal(
                "only the program that embeds this broker stops it or changes its membership",
                kExitUnavailable));
        table_.run(verb, args, std::move(done));
    }

    void answer_member(
        const std::string& question, const std::function<void(unsigned, std::string)>& tell) {
        boost::system::error_code error;
        json::value asked = json::parse(question, error);
        json::object* const request = error ? nullptr : asked.if_object();
        const json::value* const verb = request ? request->if_contains("verb") : nullptr;
        if (!verb || !verb->is_string()) return tell(kExitData, "the request is malformed");
        const std::string name(verb->get_string());
        if (!table_.has(name, ControlVerb::for_members))
            return tell(kExitUsage, fmt::format("'{}' is not for members", name));
        const json::value* const given = request->if_contains("args");
        json::object args = given && given->is_object() ? given->get_object() : json::object{};
        args["local"] = true;
        control(name, args, [tell](const ControlAnswer& answer) {
            if (!answer.error.empty())
                return tell(static_cast<unsigned>(answer.exit_code), answer.error);
            tell(0, answer.serialized.empty() ? json::serialize(answer.value) : answer.serialized);
        });
    }

    const PidNames& pids() const { return pids_; }
    void stop_app() {
        table_.run("stop_app", {}, [](const ControlAnswer&) {});
    }
    bool under_maintenance() const { return operate_.under_maintenance(); }
    void on_serving() { operate_.on_serving(); }

    /// See ControlThread::Parts.
    bool control_aside(const std::string& verb, const json::object& args, Done& done) {
        if (!table_.has(verb, ControlVerb::off_core)) return false;
        table_.run(verb, args, std::move(done));
        return true;
    }

private:
    ControlVerbs own_verbs() {
        const auto showing = [this](auto make) {
            return [this, make](const ControlRequest& request) { request.reply((this->*make)()); };
        };
        const auto stop = [this](const ControlRequest& request) {
            request.reply();
            if (hooks_.on_stop_requested) hooks_.on_stop_requested();
        };
        const auto suspend = [this](bool suspended, const ControlRequest& request) {
            const Result<void> changed = hooks_.suspend_listeners(suspended);
            changed.has_value() ? request.reply() : request.fail(changed.error().message);
        };
        return {
            {"ping", [](const auto& request) { request.reply(); }, ControlVerb::for_members},
            {"stop", stop, ControlVerb::for_own_process},
            {"status", showing(&Handler::detailed_status)},
            {"cluster_status", showing(&Handler::cluster_status)},
            {"cluster_size", showing(&Handler::cluster_size)},
            {"environment", showing(&Handler::environment)},
            {"suspend_listeners", std::bind_front(suspend, true)},
            {"resume_listeners", std::bind_front(suspend, false)},
            {"quorum_critical", std::bind_front(&Handler::quorum_critical, this)},
            {"leaderless_queues", show_leaderless_queues},
            {"set_log_level", std::bind_front(&Handler::change_log, this, false)},
            {"rotate_logs", std::bind_front(&Handler::change_log, this, true)}};
    }

    void change_log(bool rotates, const ControlRequest& request) const {
        if (!hooks_.set_log_level || !hooks_.rotate_logs)
            return request.fail("the embedding program controls the log");
        const auto level = log_level_of(request.words(0));
        if (!rotates && !level) return request.fail("no such level", kExitData);
        rotates ? hooks_.rotate_logs() : hooks_.set_log_level(*level);
        request.reply();
    }

    json::object cluster_status() const {
        const std::optional<ClusterStatus> cluster = hooks_.cluster_status();
        const std::string& named = config_.server.cluster_name;
        return cluster_listing(
            lvt::broker::cluster_name(core_.topology(), named.empty() ? config_.node_name : named),
            cluster_members(cluster, config_.node_name, hooks_.node_facts()),
            cluster);
    }

    /// What would stand still without this node.
    void quorum_critical(const ControlRequest& request) {
        const std::vector<MemberFacts> members =
            cluster_members(hooks_.cluster_status(), config_.node_name, hooks_.node_facts());
        json::object out{{"alone", members.size() < 2}, {"cluster", needs_this_node(members)}};
        stop_check_.run(members, [out, request](json::array queues) mutable {
            out["queues"] = std::move(queues);
            request.reply(std::move(out));
        });
    }

    json::object cluster_size() const {
        const auto online = std::ranges::count_if(
            cluster_members(hooks_.cluster_status(), config_.node_name, hooks_.node_facts()),
            &MemberFacts::running);
        const std::uint32_t target = config_.target_cluster_size;
        return {{"online", online}, {"target", target}, {"reached", online >= target}};
    }

    /// Adds the fields of the status that only single checks read.
    json::object detailed_status() const {
        json::array others;
        for (const ListeningAt& one : hooks_.node_facts().listeners)
            if (!one.protocol.starts_with("amqp"))
                others.push_back(json::object{
                    {"host", one.address}, {"port", one.port}, {"protocol", one.protocol}});
        const LogConfig& log = config_.log;
        const std::string console = log.console_to_stdout ? "<stdout>" : "<stderr>";
        json::object out = status();
        out["node_alarms"] = alarm_rows(
            cluster_members(hooks_.cluster_status(), config_.node_name, hooks_.node_facts()));
        out["leveret_version"] = LEVERET_VERSION;
        out["other_listeners"] = std::move(others);
        out["log_location"] = log.file.empty() ? console : log.file.string();
        out["vhosts"] = core_.topology().vhosts().size();
        out["metadata_initialized"] = !hooks_.cluster_status() || core_.topology().applied().seeded;
        return out;
    }

    json::array environment() const {
        json::array all;
        for (const Setting& setting : config_.settings)
            all.push_back(json::object{
                {"key", setting.key}, {"value", setting.value}, {"source", setting.source}});
        return all;
    }

    json::object status() const {
        const CoreStatus core = core_.status();
        json::array listeners;
        for (const auto& listener : listeners_) {
            const std::string host = listener->name().substr(0, listener->name().rfind(':'));
            listeners.push_back(json::object{
                {"host", host},
                {"port", listener->port()},
                {"protocol", listener->tls() ? "amqp/ssl" : "amqp"}});
        }
        json::array certificates;
        for (const TlsCertificate& one : hooks_.certificates())
            certificates.push_back(json::object{
                {"file", one.file.string()},
                {"subject", one.subject},
                {"not_after_s", one.not_after.count() / 1000},
                {"now_s", clock_.now().wall.count() / 1000}});
        const auto alarms = [](bool memory, bool disk) {
            json::array names;
            if (memory) names.emplace_back("memory resource limit alarm");
            if (disk) names.emplace_back("free disk space alarm");
            return names;
        };
        const Result<Volume> volume = data_volume_of(config_);
        const Milliseconds uptime = clock_.now().monotonic - started_;
        return {
            {"node", config_.node_name},
            {"cluster_name", config_.server.cluster_name},
            {"product", config_.server.product},
            {"version", config_.server.version},
            {"pid", ::getpid()},
            {"uptime_s", std::chrono::duration_cast<std::chrono::seconds>(uptime).count()},
            {"data_dir", config_.data_dir.string()},
            {"listeners", std::move(listeners)},
            {"certificates", std::move(certificates)},
            {"alarms", alarms(core.memory_alarm, core.disk_alarm)},
            {"local_alarms", alarms(watch_.alarm().memory, watch_.alarm().disk)},
            {"memory_bytes", watch_.memory_used_bytes()},
            {"memory_limit_bytes", watch_.memory_limit_bytes()},
            {"disk_free_bytes", volume.has_value() ? volume->free_bytes : 0},
            {"disk_free_limit_bytes", watch_.disk_free_limit_bytes()},
            {"app_running", operate_.app_running()},
            {"booting", hooks_.is_booting()},
            {"under_maintenance", operate_.under_maintenance()},
            {"cannot_serve", hooks_.node_facts().cannot_serve},
            {"storage_problems", json_texts(hooks_.node_facts().storage_problems)},
            {"login_problems", json_texts(hooks_.node_facts().login_problems)},
            {"instance", instance_},
            {"connections", core.connections},
            {"channels", core.channels},
            {"consumers", core.consumers},
            {"queues", core.queues},
            {"exchanges", core.exchanges},
            {"messages", core.messages_ready + core.messages_unacknowledged},
            {"messages_ready", core.messages_ready},
            {"messages_unacknowledged", core.messages_unacknowledged},
            {"messages_published", core.messages_published},
            {"messages_delivered", core.messages_delivered},
            {"resident_bytes", core.resident_bytes},
        };
    }

    const Config& config_;
    const Core& core_;
    const Clock& clock_;
    const ResourceWatch& watch_;
    const std::vector<std::shared_ptr<Listener>>& listeners_;
    ControlHooks hooks_;
    const PidNames pids_;
    StopCheck stop_check_;
    OperateControl operate_;
    VerbTable table_;
    Milliseconds started_ = clock_.now().monotonic;
    /// Another one after every start, also within a process.
    const std::int64_t instance_ = clock_.now().wall.count();
};

BrokerControl::BrokerControl() = default;
BrokerControl::~BrokerControl() = default;

const PidNames& BrokerControl::pids() const { return handler_->pids(); }
void BrokerControl::run(
    const std::string& verb, const json::object& args, ControlHandler::Done done) {
    handler_->control(verb, args, std::move(done));
}
void BrokerControl::stop_app() { handler_->stop_app(); }
bool BrokerControl::under_maintenance() const { return handler_->under_maintenance(); }
void BrokerControl::on_serving() { handler_->on_serving(); }
void BrokerControl::answer_member(
    const std::string& question, std::function<void(unsigned code, std::string text)> done) {
    handler_->answer_member(question, done);
}

Result<std::unique_ptr<BrokerControl>> BrokerControl::open(
    const std::filesystem::path& directory, const Config& config, const Core& core,
    CoreThread& thread, const Clock& clock, ResourceWatch& watch,
    const std::vector<std::shared_ptr<Listener>>& listeners, RecentLog& log, ControlHooks hooks) {
    std::unique_ptr<BrokerControl> control(new BrokerControl);
    auto speaks_http = std::move(hooks.speaks_http);
    auto speaks_amqp = std::move(hooks.speaks_amqp);
    control->handler_ = std::make_unique<Handler>(
        config, core, thread, clock, watch, listeners, log, std::move(hooks));
    if (directory.empty()) return control;
    Handler& handler = *control->handler_;
    const auto aside = [&handler](const auto& verb, const auto& args, auto& done) {
        return handler.control_aside(verb, args, done);
    };
    control->thread_ = std::make_unique<ControlThread>(ControlThread::Parts{
        thread.loop(), handler, aside, std::move(speaks_http), std::move(speaks_amqp)});
    if (const Result<void> started = control->thread_->start(directory, clock, log);
        started.has_error())
        return started.error();
    return control;
}

}  // namespace lvt::broker
