#include "broker/app/control/broker_control.h"

#include "broker/app/cluster/cluster_listing.h"
#include "broker/app/cluster/stop_check.h"
#include "broker/app/control/admin_control.h"
#include "broker/app/control/backup_control.h"
#include "broker/app/control/cluster_control.h"
#include "broker/app/control/damage_control.h"
#include "broker/app/control/diagnostic_control.h"
#include "broker/app/control/link_control.h"
#include "broker/app/control/list_control.h"
#include "broker/app/control/operate_control.h"
#include "broker/app/control/parameter_control.h"
#include "broker/app/control/queue_operand.h"
#include "broker/app/control/quorum_control.h"
#include "broker/app/control/recovery_control.h"
#include "broker/app/control/replica_control.h"
#include "broker/app/control/stream_control.h"
#include "broker/app/node/node_reset.h"
#include "broker/ctl/control_server.h"
#include "broker/management/json/global_parameters.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/quorum_critical.h"
#include "broker/net/io/event_loop.h"

#include <boost/json.hpp>
#include <unistd.h>

#include <algorithm>
#include <chrono>

namespace lvt::broker {

namespace json = boost::json;

namespace {

/// Exit codes of rabbitmqctl.
constexpr int kUsage = 64;
constexpr int kData = 65;
constexpr int kNotHere = 69;

/// Of set_log_level; nothing: no such level.
std::optional<std::optional<LogLevel>> log_level_of(const json::object& args) {
    static constexpr std::pair<std::string_view, std::optional<LogLevel>> kLevels[] = {
        {"debug", LogLevel::debug},
        {"info", LogLevel::info},
        {"warning", LogLevel::warning},
        {"error", LogLevel::error},
        {"critical", LogLevel::critical},
        {"none", std::nullopt}};
    const json::value* const words = args.if_contains("args");
    if (!words || !words->is_array() || words->get_array().size() != 1) return std::nullopt;
    const json::value& word = words->get_array().front();
    for (const auto& [name, level] : kLevels)
        if (word.is_string() && word.get_string() == name) return level;
    return std::nullopt;
}

/// What members do for each other, each with what is on it alone.
constexpr std::string_view kForMembers[] = {
    "ping",
    "list_queues",
    "list_connections",
    "list_channels",
    "list_consumers",
    "list_deprecated_uses",
    "purge_queue",
    "delete_queue",
    "close_connections",
    "peek_messages",
    "move_messages",
    "retry_messages",
    "pause_queue",
    "resume_queue",
    "message_size_stats",
    "quorum_status",
    "stream_status",
    "stream_replica_status",
    "list_stream_tracking",
    "reset_offset",
    "peek",
    "shard_status",
    "hand_over_shard",
    "shorten_shard_log"};

}  // namespace

class BrokerControl::Handler final : public ControlHandler {
public:
    Handler(
        const Config& config, const Core& core, CoreThread& thread, const Clock& clock,
        ResourceWatch& watch, const std::vector<std::shared_ptr<Listener>>& listeners,
        RecentLog& log, ControlHooks hooks)
        : config_(config),
          core_(core),
          thread_(thread),
          clock_(clock),
          watch_(watch),
          listeners_(listeners),
          on_stop_requested_(std::move(hooks.on_stop_requested)),
          certificates_(std::move(hooks.certificates)),
          cluster_status_(std::move(hooks.cluster_status)),
          node_facts_(std::move(hooks.node_facts)),
          set_log_level_(std::move(hooks.set_log_level)),
          rotate_logs_(std::move(hooks.rotate_logs)),
          is_booting_(std::move(hooks.is_booting)),
          suspend_listeners_(std::move(hooks.suspend_listeners)),
          links_(*hooks.links),
          diagnostics_(core, log, hooks.members),
          pids_(PidNames::of_process(config.node_name, clock.now().wall)),
          lists_(core, thread.loop(), pids_, hooks.members),
          quorum_(core, thread, hooks.members, config.node_name),
          replicas_(core, thread, config.node_name, cluster_status_),
          streams_(core, thread, hooks.members, config.node_name),
          stop_check_(core, thread.loop(), hooks.members, config.replicate),
          recovery_(
              core, thread.loop(), clock, config.data_dir, log,
              {cluster_status_, hooks.restart, hooks.members}),
          operate_(
              core, thread, watch, pids_, hooks.members, config.memory_total_bytes,
              hooks.app_stopped, {std::move(hooks.stop_app), std::move(hooks.start_app)}),
          changes_(
              core, thread, config.node_name,
              {std::move(hooks.cluster),
               [this] { return operate_.app_running(); },
               [this] { return mark_reset(config_.data_dir); },
               std::move(hooks.restart)}),
          damage_(core, thread, hooks.store(), std::move(hooks.on_damage_discarded)),
          backup_(core, thread, hooks.members, config.data_dir, std::move(hooks.store)),
          admin_(
              core, thread, log, config.server.version,
              PasswordRule::make(config.password_demand).value()),
          parameters_(
              core, thread,
              config.server.cluster_name.empty() ? config.node_name : config.server.cluster_name,
              config.server.version) {}

    void control(const std::string& verb, const json::object& args, Done done) override {
        if (lists_.list(verb, args, done) || operate_.operate(verb, args, done) ||
            admin_.administer(verb, args, done) || changes_.operate(verb, args, done) ||
            backup_.operate(verb, args, done) || parameters_.operate(verb, args, done) ||
            quorum_.operate(verb, args, done) || replicas_.operate(verb, args, done))
            return;
        if (streams_.operate(verb, args, done)) return;
        if (recovery_.operate(verb, args, done) || operate_links(links_, verb, args, done)) return;
        if (verb == "quorum_critical") return quorum_critical(std::move(done));
        if (verb == "leaderless_queues") return done(leaderless(args));
        if (diagnostics_.operate(verb, args, done)) return;
        if (damage_.operate(verb, done)) return;
        if (verb == "set_log_level" || verb == "rotate_logs") return done(change_log(verb, args));
        done(answer(verb));
        if (verb == "stop" && on_stop_requested_) on_stop_requested_();
    }

    void answer_member(
        const std::string& question, const std::function<void(unsigned, std::string)>& tell) {
        boost::system::error_code error;
        json::value asked = json::parse(question, error);
        json::object* const request = error ? nullptr : asked.if_object();
        const json::value* const verb = request ? request->if_contains("verb") : nullptr;
        if (!verb || !verb->is_string()) return tell(kData, "the request is malformed");
        const std::string name(verb->get_string());
        if (std::ranges::find(kForMembers, name) == std::end(kForMembers))
            return tell(kUsage, fmt::format("'{}' is not for members", name));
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
        operate_.stop_app([](const ControlAnswer&) {});
    }
    bool under_maintenance() const { return operate_.under_maintenance(); }
    void on_serving() { operate_.on_serving(); }

    /// See ControlThread::Parts.
    bool control_aside(const std::string& verb, const json::object& args, Done& done) {
        return admin_.import(verb, args, done);
    }

private:
    ControlAnswer change_log(const std::string& verb, const json::object& args) const {
        if (!set_log_level_ || !rotate_logs_)
            return ControlAnswer::refusal("the embedding program controls the log", kNotHere);
        if (verb == "rotate_logs") {
            rotate_logs_();
            return {true, {}, 0};
        }
        const auto level = log_level_of(args);
        if (!level) return ControlAnswer::refusal("no such level", kData);
        set_log_level_(*level);
        return {true, {}, 0};
    }

    ControlAnswer answer(const std::string& verb) const {
        if (verb == "ping" || verb == "stop") return {true, {}, 0};
        if (verb == "status") return {detailed_status(), {}, 0};
        if (verb == "cluster_status") return {cluster_status(), {}, 0};
        if (verb == "cluster_size") return {cluster_size(), {}, 0};
        if (verb == "suspend_listeners" || verb == "resume_listeners") {
            const Result<void> changed = suspend_listeners_(verb == "suspend_listeners");
            if (changed.has_value()) return {true, {}, 0};
            return ControlAnswer::refusal(changed.error().message, kNotHere);
        }
        if (verb == "environment") return {environment(), {}, 0};
        return ControlAnswer::refusal(fmt::format("unknown verb '{}'", verb), kUsage);
    }

    json::object cluster_status() const {
        const std::optional<ClusterStatus> cluster = cluster_status_();
        const std::string& named = config_.server.cluster_name;
        return cluster_listing(
            lvt::broker::cluster_name(core_.topology(), named.empty() ? config_.node_name : named),
            cluster_members(cluster, config_.node_name, node_facts_()),
            cluster);
    }

    /// What would stand still without this node.
    void quorum_critical(Done done) {
        const std::vector<MemberFacts> members =
            cluster_members(cluster_status_(), config_.node_name, node_facts_());
        json::object out{{"alone", members.size() < 2}, {"cluster", needs_this_node(members)}};
        stop_check_.run(members, [out, done = std::move(done)](json::array queues) mutable {
            out["queues"] = std::move(queues);
            done({std::move(out), {}, 0});
        });
    }

    ControlAnswer leaderless(const json::object& args) const {
        const Result<QueueChoice> choice = choice_argument(args);
        if (choice.has_error()) return ControlAnswer::refusal(choice.error().message, kData);
        const Bytes name = text_argument(args, "vhost");
        const auto vhost = args.contains("vhost") ? std::optional<ByteView>(name) : std::nullopt;
        if (vhost && core_.topology().find_vhost(name) == nullptr)
            return ControlAnswer::refusal(
                fmt::format("Virtual host '{}' does not exist", name), kData);
        return {leaderless_queues(core_.topology(), vhost, *choice), {}, 0};
    }

    json::object cluster_size() const {
        const auto online = std::ranges::count_if(
            cluster_members(cluster_status_(), config_.node_name, node_facts_()),
            &MemberFacts::running);
        const std::uint32_t target = config_.target_cluster_size;
        return {{"online", online}, {"target", target}, {"reached", online >= target}};
    }

    /// Adds the fields of the status that only single checks read.
    json::object detailed_status() const {
        json::array others;
        for (const ListeningAt& one : node_facts_().listeners)
            if (!one.protocol.starts_with("amqp"))
                others.push_back(json::object{
                    {"host", one.address}, {"port", one.port}, {"protocol", one.protocol}});
        const LogConfig& log = config_.log;
        const std::string console = log.console_to_stdout ? "<stdout>" : "<stderr>";
        json::object out = status();
        out["other_listeners"] = std::move(others);
        out["log_location"] = log.file.empty() ? console : log.file.string();
        out["vhosts"] = core_.topology().vhosts().size();
        out["metadata_initialized"] = !cluster_status_() || core_.topology().applied().seeded;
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
        for (const TlsCertificate& one : certificates_())
            certificates.push_back(json::object{
                {"file", one.file.string()},
                {"subject", one.subject},
                {"not_after_s", one.not_after.count() / 1000},
                {"now_s", clock_.now().wall.count() / 1000}});
        json::array alarms;
        if (core.memory_alarm) alarms.push_back("memory resource limit alarm");
        if (core.disk_alarm) alarms.push_back("free disk space alarm");
        const Result<Volume> volume = volume_of(config_.data_dir);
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
            {"alarms", std::move(alarms)},
            {"memory_bytes", anonymous_memory_bytes()},
            {"memory_limit_bytes", watch_.memory_limit_bytes()},
            {"disk_free_bytes", volume.has_value() ? volume->free_bytes : 0},
            {"disk_free_limit_bytes", watch_.disk_free_limit_bytes()},
            {"app_running", operate_.app_running()},
            {"booting", is_booting_()},
            {"under_maintenance", operate_.under_maintenance()},
            {"cannot_serve", node_facts_().cannot_serve},
            {"storage_problems", json_texts(node_facts_().storage_problems)},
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
    CoreThread& thread_;  // what changes something goes through CoreThread::administer
    const Clock& clock_;
    const ResourceWatch& watch_;
    const std::vector<std::shared_ptr<Listener>>& listeners_;
    std::function<void()> on_stop_requested_;
    std::function<std::vector<TlsCertificate>()> certificates_;
    std::function<std::optional<ClusterStatus>()> cluster_status_;
    std::function<ToldFacts()> node_facts_;
    std::function<void(std::optional<LogLevel>)> set_log_level_;
    std::function<void()> rotate_logs_;
    std::function<bool()> is_booting_;
    std::function<Result<void>(bool)> suspend_listeners_;
    LinkSupervisor& links_;
    DiagnosticControl diagnostics_;
    const PidNames pids_;
    ListControl lists_;
    QuorumControl quorum_;
    ReplicaControl replicas_;
    StreamControl streams_;
    StopCheck stop_check_;
    RecoveryControl recovery_;
    OperateControl operate_;
    ClusterControl changes_;
    DamageControl damage_;
    BackupControl backup_;
    AdminControl admin_;
    ParameterControl parameters_;
    Milliseconds started_ = clock_.now().monotonic;
    /// Another one after every start, also within a process.
    const std::int64_t instance_ = clock_.now().wall.count();
};

BrokerControl::BrokerControl() = default;
BrokerControl::~BrokerControl() = default;

const PidNames& BrokerControl::pids() const { return handler_->pids(); }
void BrokerControl::stop_app() { handler_->stop_app(); }
bool BrokerControl::under_maintenance() const { return handler_->under_maintenance(); }
void BrokerControl::on_serving() { handler_->on_serving(); }
void BrokerControl::answer_member(
    const std::string& question, std::function<void(unsigned code, std::string text)> done) {
    handler_->answer_member(question, done);
}

Result<std::unique_ptr<BrokerControl>> BrokerControl::open(
    const Config& config, const Core& core, CoreThread& thread, const Clock& clock,
    ResourceWatch& watch, const std::vector<std::shared_ptr<Listener>>& listeners, RecentLog& log,
    ControlHooks hooks) {
    std::unique_ptr<BrokerControl> control(new BrokerControl);
    auto speaks_http = std::move(hooks.speaks_http);
    auto speaks_amqp = std::move(hooks.speaks_amqp);
    control->handler_ = std::make_unique<Handler>(
        config, core, thread, clock, watch, listeners, log, std::move(hooks));
    Handler& handler = *control->handler_;
    const auto aside = [&handler](const auto& verb, const auto& args, auto& done) {
        return handler.control_aside(verb, args, done);
    };
    control->thread_ = std::make_unique<ControlThread>(ControlThread::Parts{
        thread.loop(), handler, aside, std::move(speaks_http), std::move(speaks_amqp)});
    if (const Result<void> started = control->thread_->start(config.data_dir, clock, log);
        started.has_error())
        return started.error();
    return control;
}

}  // namespace lvt::broker
