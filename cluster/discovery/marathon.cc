// marathon: the candidates are the running tasks of this node's own app, as Marathon (of Mesos or DC/OS) knows them.
#include "cluster/discovery/dcos_login.h"
#include "cluster/discovery/endpoint_list.h"
#include "cluster/discovery/json_access.h"
#include "cluster/discovery/node_name.h"
#include "cluster/discovery/registry.h"
#include "cluster/outbound/uri_secrets.h"
#include "cluster/outbound/url.h"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <iterator>

namespace lvt::discovery {
namespace {

namespace json = boost::json;

constexpr std::string_view kMarathonAliases[] = {"dcos"};
constexpr std::string_view kMarathonTlsWord = "tls";
constexpr const char* kDefaultEndpoint = "http://marathon.mesos:8080";

constexpr SettingSpec kMarathonSettings[] = {
    {.name = "endpoints", .kind = SettingKind::list, .environment = "MARATHON_ENDPOINTS"},
    {.name = "path_prefix"},
    {.name = "app_id", .environment = "MARATHON_APP_ID"},
    {.name = "address_source",
     .kind = SettingKind::choice,
     .fallback = "host",
     .choices = "host|container_ip|autoip"},
    {.name = "port_name"},
    {.name = "port_index", .kind = SettingKind::integer, .max = 1000},
    {.name = "static_port", .kind = SettingKind::port},
    {.name = "include_unhealthy", .kind = SettingKind::boolean, .fallback = "true"},
    {.name = "username"},
    {.name = "password", .secret = true},
    {.name = "dcos_credential", .environment = "DCOS_SERVICE_ACCOUNT_CREDENTIAL", .secret = true},
    {.name = "dcos_credential_file"},
};

/// The peers' port of every task, as the app describes it.
struct PeerPort {
    /// Its place among a task's ports, which are those of its agent; nothing: the agent has none for it.
    std::optional<std::size_t> host_index;
    /// Inside the container; 0: the same as outside.
    std::uint16_t inside = 0;
    /// Peers reach a task at its agent, and not at its container.
    bool at_agent = true;
};

/// What the app says of its ports, in the order in which Marathon numbers them: mappings count where there are any.
const json::array& port_specs(const json::value& app) {
    const json::value* const container = json_field(app, "container");
    const json::value* const docker = container ? json_field(*container, "docker") : nullptr;
    for (const json::value* const place : {container, docker})
        if (place && !array_field(*place, "portMappings").empty())
            return array_field(*place, "portMappings");
    return array_field(app, "portDefinitions");
}

class Marathon final : public PeerDiscovery {
public:
    Marathon(
        Context context, std::vector<std::string> endpoints, std::optional<DcosAccount> account,
        HttpOptions http)
        : self_(context.self),
          settings_(context.settings),
          log_(context.log),
          clock_(context.clock),
          endpoints_(std::move(endpoints)),
          account_(std::move(account)),
          http_(std::move(http), context.log),
          app_id_(settings_.text("app_id")),
          task_id_(context.environment["MESOS_TASK_ID"]) {
        while (app_id_.starts_with('/')) app_id_.erase(0, 1);
        while (app_id_.ends_with('/')) app_id_.pop_back();
    }

    std::string_view name() const override { return "marathon"; }

    /// The variables of a task name only its agent.
    bool lists_own_address() const override {
        return !task_id_.empty() && settings_.text("address_source") != "host";
    }

    DiscoveryResult<PeerList> list() override {
        return endpoints_.ask_each([this](const std::string& url) { return list_at(url); });
    }

    void cancel() override { http_.cancel(); }

private:
    /// Each Marathon hands over to its leader.
    DiscoveryResult<PeerList> list_at(const std::string& endpoint) {
        LVT_TRY_ASSIGN(json::value answer, ask(endpoint, ""));
        const json::value* const app = json_field(answer, "app");
        const std::optional<std::int64_t> instances =
            app ? number_of(*app, "instances") : std::nullopt;
        if (!instances) return transient("marathon: the response describes no app");
        LVT_TRY_ASSIGN(PeerPort port, peer_port(*app));
        LVT_TRY_ASSIGN(json::value tasks, ask(endpoint, "/tasks"));
        if (!json_field(tasks, "tasks")) return transient("marathon: the response lists no tasks");
        PeerList out;
        for (const json::value& task : array_field(tasks, "tasks")) add(task, port, out);
        std::ranges::sort(
            out.candidates, {}, [](const Candidate& one) { return std::tie(one.host, one.port); });
        // While a version replaces another, both run; the app's size is what is wanted of it all the same.
        if (*instances > 0) out.expected_size = static_cast<std::uint32_t>(*instances);
        return out;
    }

    DiscoveryResult<json::value> ask(const std::string& endpoint, std::string_view below) {
        DiscoveryResult<HttpResponse> response = get(endpoint, below);
        if (response.has_value() && response->status == 401 && account_) {
            token_.clear();
            response = get(endpoint, below);
        }
        if (response.has_error()) return std::move(response).error();
        const std::string what = fmt::format("marathon: app /{}{}", app_id_, below);
        if (!response->ok()) return fault_of(what, *response);
        std::optional<json::value> body = response->json();
        if (!body) return nonsense(what, *response);
        return *std::move(body);
    }

    DiscoveryResult<HttpResponse> get(const std::string& endpoint, std::string_view below) {
        if (account_ && token_.empty()) {
            DiscoveryResult<std::string> token = dcos_login(*account_, http_, clock_);
            if (token.has_error()) return std::move(token).error();
            token_ = std::move(token).value();
        }
        HttpRequest request{
            .url = fmt::format(
                "{}{}/v2/apps/{}{}", endpoint, settings_.text("path_prefix"), app_id_, below),
            .headers = {{"Accept", "application/json"}},
            .user = settings_.text("username"),
            .password = settings_.text("password")};
        if (!token_.empty()) request.headers.emplace_back("Authorization", "token=" + token_);
        return http_.perform(request);
    }

    /// Like DC/OS' names of that kind, `autoip` avoids only the addresses of a bridge network.
    bool is_at_agent(const json::value& app) const {
        const std::string source = settings_.text("address_source");
        if (source != "autoip") return source == "host";
        const json::value* const container = json_field(app, "container");
        const json::value* const docker = container ? json_field(*container, "docker") : nullptr;
        return (docker && string_field(*docker, "network") == "BRIDGE") ||
               std::ranges::any_of(array_field(app, "networks"), [](const json::value& one) {
                   return string_field(one, "mode") == "container/bridge";
               });
    }

    /// Which of a task's ports is the peers': by name, by number, else the first.
    DiscoveryResult<PeerPort> peer_port(const json::value& app) const {
        const json::array& specs = port_specs(app);
        const std::string wanted = settings_.text("port_name");
        auto place = static_cast<std::size_t>(settings_.integer("port_index"));
        if (!wanted.empty()) {
            const auto* const named = std::ranges::find(
                specs, wanted, [](const json::value& one) { return string_field(one, "name"); });
            if (named == specs.end())
                return transient(fmt::format(
                    "marathon: {}: app /{} has no port named '{}'",
                    settings_.key("port_name"),
                    app_id_,
                    wanted));
            place = static_cast<std::size_t>(named - specs.begin());
        }
        // An app of which Marathon tells no ports may have some all the same.
        if (place >= specs.size()) return PeerPort{place, 0, is_at_agent(app)};
        // Only what has a port of the agent is among the task's.
        const auto has_host_port = [](const json::value& one) {
            return !json_field(one, "containerPort") || number_of(one, "hostPort").has_value();
        };
        PeerPort out{.host_index = {}, .at_agent = is_at_agent(app)};
        const auto* const spec = specs.begin() + static_cast<std::ptrdiff_t>(place);
        if (has_host_port(*spec))
            out.host_index =
                static_cast<std::size_t>(std::count_if(specs.begin(), spec, has_host_port));
        out.inside = static_cast<std::uint16_t>(number_of(*spec, "containerPort").value_or(0));
        if (out.host_index || settings_.has("static_port") || !out.at_agent) return out;
        return transient(fmt::format(
            "marathon: port {} of app /{} has no hostPort, so peers are found at their "
            "containers only: set {} = container_ip",
            place,
            app_id_,
            settings_.key("address_source")));
    }

    static bool is_alive(const json::value& task) {
        return std::ranges::none_of(
            array_field(task, "healthCheckResults"), [](const json::value& result) {
                const json::value* const alive = json_field(result, "alive");
                return alive && alive->is_bool() && !alive->as_bool();
            });
    }

    static std::string host_of(const json::value& task, const PeerPort& port) {
        if (port.at_agent) return string_field(task, "host");
        const json::array& addresses = array_field(task, "ipAddresses");
        return addresses.empty() ? std::string{} : string_field(addresses.front(), "ipAddress");
    }

    /// Which port peers are dialled at; 0: there is none.
    std::uint16_t port_of(const json::value& task, const PeerPort& port) const {
        if (settings_.has("static_port"))
            return static_cast<std::uint16_t>(settings_.integer("static_port"));
        if (port.inside != 0 && !port.at_agent) return port.inside;
        const json::array& ports = array_field(task, "ports");
        if (!port.host_index || *port.host_index >= ports.size()) return 0;
        return static_cast<std::uint16_t>(number_of(ports[*port.host_index]).value_or(0));
    }

    void add(const json::value& task, const PeerPort& port, PeerList& to) const {
        const std::string id = string_field(task, "id");
        Candidate out{
            .id = {}, .name = {}, .host = host_of(task, port), .port = port_of(task, port)};
        // A task is not healthy before it has joined its cluster.
        if (id == task_id_ && !out.host.empty() && out.port != 0) to.self = out;
        const std::string state = string_field(task, "state");
        if (!state.empty() && state != "TASK_RUNNING") {
            log_.log(LogLevel::debug, "peer discovery: marathon: {} is {}", id, state);
            return;
        }
        if (!settings_.boolean("include_unhealthy") && !is_alive(task)) return;
        if (out.host.empty() || out.port == 0) {
            log_.log(
                LogLevel::warning,
                "peer discovery: marathon: {} has no {}",
                id,
                out.host.empty() ? "address" : "such port");
            return;
        }
        // Two tasks of one agent have the same host: the port tells them apart, as in the nodes' own names.
        out.name = node_name_of(self_, out.host) + fmt::format(":{}", out.port);
        if (std::ranges::find(to.candidates, out) == to.candidates.end())
            to.candidates.push_back(std::move(out));
    }

    const Self self_;
    const Settings settings_;
    LogSink& log_;
    const Clock& clock_;
    EndpointList endpoints_;
    const std::optional<DcosAccount> account_;
    HttpClient http_;
    std::string app_id_;
    const std::string task_id_;
    std::string token_;
};

Result<std::optional<DcosAccount>> account_of(const Settings& settings) {
    std::string text = settings.text("dcos_credential");
    std::string key = settings.key("dcos_credential");
    if (const std::string path = settings.text("dcos_credential_file"); !path.empty()) {
        key = settings.key("dcos_credential_file");
        std::ifstream file{path};
        text.assign(std::istreambuf_iterator<char>{file}, {});
        if (text.empty())
            return Error{
                ErrorKind::invalid, fmt::format("{}: {} cannot be read or is empty", key, path)};
    }
    if (text.empty()) return std::optional<DcosAccount>{};
    Result<DcosAccount> account = parse_dcos_account(text);
    if (account.has_error())
        return Error{ErrorKind::invalid, fmt::format("{}: {}", key, account.error().message)};
    return std::optional<DcosAccount>{std::move(account).value()};
}

Result<std::unique_ptr<PeerDiscovery>> make_marathon(Context context) {
    const Settings& settings = context.settings;
    if (settings.text("app_id").find_first_not_of('/') == std::string::npos)
        return Error{
            ErrorKind::invalid,
            fmt::format("{}: needed if MARATHON_APP_ID is not set", settings.key("app_id"))};
    std::vector<std::string> endpoints = settings.list("endpoints");
    if (endpoints.empty()) endpoints.emplace_back(kDefaultEndpoint);
    for (std::string& endpoint : endpoints) {
        if (!is_web_url(endpoint))
            return Error{
                ErrorKind::invalid,
                fmt::format(
                    "{}: expected a URL, got '{}'",
                    settings.key("endpoints.$"),
                    hide_passwords(endpoint))};
        while (endpoint.ends_with('/')) endpoint.pop_back();
    }
    Result<std::optional<DcosAccount>> account = account_of(settings);
    if (account.has_error()) return std::move(account).error();
    Result<ClientTls> tls = tls_options(context.tls);
    if (tls.has_error()) return std::move(tls).error();
    HttpOptions http = http_options(context.formation, std::move(tls).value());
    return std::make_unique<Marathon>(
        std::move(context), std::move(endpoints), std::move(account).value(), std::move(http));
}

}  // namespace

const Mechanism& marathon_mechanism() {
    static constexpr Mechanism kMechanism{
        "marathon", kMarathonAliases, kMarathonSettings, kMarathonTlsWord, make_marathon};
    return kMechanism;
}

}  // namespace lvt::discovery
