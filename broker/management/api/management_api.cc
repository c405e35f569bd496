#include "broker/management/api/management_api.h"

#include "broker/management/api/counted_json.h"
#include "broker/management/api/gzip.h"
#include "broker/management/api/web_page.h"
#include "broker/management/json/json_values.h"
#include "protocol/http/multipart.h"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <sstream>

namespace lvt::broker {

namespace json = boost::json;

namespace {

/// Where Debian's RabbitMQ keeps its command line tool.
constexpr const char* kRabbitmqadmin = "/usr/bin/rabbitmqadmin";
constexpr std::size_t kToolBytesMax = 1024 * 1024;

/// For health checks that ask for no more than an answer, and for people who look what is here.
http::Response api_page(const std::string& path_prefix) {
    constexpr const char* kPage =
        "<!DOCTYPE html>\n"
        "<html lang=\"en\"><head><meta charset=\"utf-8\"><title>Leveret</title></head>\n"
        "<body><h1>Leveret</h1>\n"
        "<p>This is RabbitMQ's HTTP API: "
        "<a href=\"{0}/api/overview\">{0}/api/overview</a>, "
        "<a href=\"{0}/api/queues\">{0}/api/queues</a> and the others. "
        "The web page is at <a href=\"{0}/\">{0}/</a>.</p></body></html>\n";
    return {200, {}, "text/html; charset=utf-8", fmt::format(kPage, path_prefix)};
}

int place_of_vhost(std::string_view path) {
    int place = -1;
    for (std::size_t at = path.find('{'); at != std::string_view::npos;
         at = path.find('{', at + 1)) {
        ++place;
        if (path.substr(at).starts_with("{vhost}")) return place;
    }
    return -1;
}

/// "/queues/{vhost}" -> "/queues/{}".
std::string without_names(std::string_view path) {
    std::string out;
    bool inside = false;
    for (const char c : path) {
        if (c == '}') inside = false;
        if (!inside) out += c;
        if (c == '{') inside = true;
    }
    return out;
}

http::MakeResponse refusal_for_memory(const http::Request& request, std::uint64_t more_bytes) {
    return [memory = request.memory, more_bytes] { return memory->refusal(more_bytes); };
}

/// Nothing: it is in the call.
http::MakeResponse read_definitions_of(Call& call, ImportScope scope) {
    const std::string& text = call.request.body;
    const std::shared_ptr<http::MemoryShare>& memory = call.request.memory;
    try {
        call.definitions = read_definitions(
            text,
            scope == ImportScope::vhost ? call.vhost : call.query.text("vhost", ""),
            call.api.random,
            call.api.options.passwords,
            scope,
            counted_storage(memory));
    } catch (const JsonBudgetExceeded& none) {
        return refusal_for_memory(call.request, none.bytes);
    }
    // What was read from it takes about as much again.
    if (memory) memory->add_anyway(text.size());
    return nullptr;
}

/// No listing or export could show another name, so no client could find its object again.
bool are_unicode(const std::vector<std::string>& names) {
    return std::ranges::all_of(
        names, [](const std::string& name) { return json_text(name) == std::string_view(name); });
}

/// The path prefix exists for proxies, so the clients of a local socket need not know it.
void add_missing_prefix(http::Request& request, const std::string& prefix) {
    if (request.trusted && request.target.starts_with("/api/") &&
        !request.target.starts_with(prefix + "/api/"))
        request.target.insert(0, prefix);
}

http::Response not_found_response() {
    return json_response(404, error_body("Object Not Found", "Not Found"));
}

/// Puts headers to whatever is answered, and packs it where the client accepts that.
http::Respond with_headers(http::Respond respond, http::Headers headers, bool packs) {
    return [respond = std::move(respond), headers = std::move(headers), packs](
               http::MakeResponse make) mutable {
        respond([make = std::move(make), headers = std::move(headers), packs] {
            http::Response response = make();
            response.headers.insert(response.headers.end(), headers.begin(), headers.end());
            if (packs) pack(response);
            return response;
        });
    };
}

/// Applies management.hsts.policy, management.csp.policy and management.headers.*.
http::Respond with_configured_headers(http::Respond respond, const ApiOptions& options) {
    if (options.headers.empty()) return respond;
    return [respond = std::move(respond), headers = options.headers](http::MakeResponse make) {
        respond([make = std::move(make), headers] {
            http::Response response = make();
            std::erase_if(
                response.headers, [&](const auto& one) { return headers.contains(one.first); });
            response.headers.insert(response.headers.end(), headers.begin(), headers.end());
            return response;
        });
    };
}

}  // namespace

ManagementApi::ManagementApi(Api api, const std::vector<std::span<const Endpoint>>& controllers)
    : api_(std::move(api)) {
    for (const auto endpoints : controllers) {
        for (const Endpoint& endpoint : endpoints) add(endpoint);
    }
}

void ManagementApi::add(const Endpoint& endpoint) {
    const std::string pattern = without_names(endpoint.path);
    const auto [known, is_new] = known_paths_.emplace(pattern, paths_.size());
    if (is_new) {
        router_.add("/api" + pattern);
        paths_.emplace_back();
    }
    paths_[known->second][endpoint.verb] = {&endpoint, place_of_vhost(endpoint.path)};
}

http::Respond ManagementApi::with_policy(
    const http::Request& request, http::Respond respond) const {
    http::Headers headers = cors_headers(api_.options, request);
    headers.emplace_back("cache-control", "no-cache");
    headers.emplace_back("x-content-type-options", "nosniff");
    return with_headers(std::move(respond), std::move(headers), accepts_gzip(request));
}

void ManagementApi::admit(http::Request head, std::function<void()> proceed, http::Respond refuse) {
    add_missing_prefix(head, api_.options.path_prefix);
    refuse = with_policy(head, with_configured_headers(std::move(refuse), api_.options));
    auto found = find(head, refuse);
    if (!found) return;
    auto call = std::make_shared<Call>(api_, std::move(head), std::move(refuse));
    call->names = std::move(found->names);
    if (found->choice->vhost_place >= 0) call->vhost = call->names[found->choice->vhost_place];
    api_.post([call = std::move(call), access = found->choice->endpoint->access, proceed] {
        authenticate(call, [call, access, proceed] {
            if (!authorise(call, access)) return;
            if (!call->vhost.empty() && !call->find_vhost()) return call->no_such_vhost();
            proceed();
        });
    });
}

std::optional<ManagementApi::Found> ManagementApi::find(
    const http::Request& request, const http::Respond& respond) const {
    const auto answered = [&](http::MakeResponse make) -> std::optional<Found> {
        respond(std::move(make));
        return std::nullopt;
    };
    if (is_forged(api_.options, request))
        return answered(
            [] { return json_response(403, error_body("forbidden", "Cross-site request")); });

    std::string_view target = request.target;
    if (!target.starts_with(api_.options.path_prefix)) return answered(not_found_response);
    target.remove_prefix(api_.options.path_prefix.size());
    const bool reads = request.verb == http::Verb::get || request.verb == http::Verb::head;
    if (reads && handle_outside_api(target.substr(0, target.find('?')), respond))
        return std::nullopt;
    auto match = router_.match(target);
    if (!match) return answered(not_found_response);
    const Path& path = paths_[match->pattern];
    if (request.verb == http::Verb::options)
        return answered([] { return http::Response{200, {}, {}, {}}; });
    const http::Verb verb = request.verb == http::Verb::head ? http::Verb::get : request.verb;
    const auto found = path.find(verb);
    if (found == path.end()) {
        return answered([] {
            return json_response(405, error_body("Method Not Allowed", "Method Not Allowed"));
        });
    }
    return Found{&found->second, std::move(match->names)};
}

bool ManagementApi::show_page(const http::Request& request, const http::Respond& respond) const {
    std::string_view target = request.target;
    if (request.verb != http::Verb::get && request.verb != http::Verb::head) return false;
    if (!target.starts_with(api_.options.path_prefix)) return false;
    target.remove_prefix(api_.options.path_prefix.size());
    auto page =
        answer_web_page(request, target.substr(0, target.find('?')), api_.options.oauth_sources);
    if (!page) return false;
    respond([page = std::move(*page)] { return page; });
    return true;
}

void ManagementApi::handle(http::Request request, http::Respond respond) {
    add_missing_prefix(request, api_.options.path_prefix);
    respond = with_configured_headers(std::move(respond), api_.options);
    if (show_page(request, respond)) return;
    respond = with_policy(request, std::move(respond));
    auto found = find(request, respond);
    if (!found) return;
    if (found->choice->endpoint->path.starts_with("/definitions")) take_login_of_query(request);
    // Browsers send definitions as a file of a form.
    if (const std::string_view type = request.header("content-type"); http::is_form(type))
        request.body = std::string(http::form_part(type, request.body, "file").value_or("{"));
    if (request.verb == http::Verb::head) request.verb = http::Verb::get;

    const Endpoint& endpoint = *found->choice->endpoint;
    if (endpoint.body == Body::login_form) take_login_of_form(request);
    RequestJson body;
    if (request.verb != http::Verb::get && endpoint.body == Body::object)
        body = read_request_json(request.body, request.memory);
    http::MakeResponse fault;
    if (body.missing_bytes > 0) {
        fault = refusal_for_memory(request, body.missing_bytes);
    } else if (!body.fault.empty()) {
        fault = [reason = body.fault] {
            return json_response(400, error_body("bad_request", reason));
        };
    }
    auto call = std::make_shared<Call>(
        api_, std::move(request), std::move(respond), std::move(body.object));
    call->names = std::move(found->names);
    begin(std::move(call), *found->choice, std::move(fault));
}

void ManagementApi::answer_member(MemberRequest question, http::Respond respond) {
    http::Request request;
    request.verb = verb_of(question.verb);
    request.target = question.target;
    request.loopback = true;
    if (!question.reason.empty()) request.headers.emplace_back("x-reason", question.reason);
    auto match = router_.match(request.target);
    if (!match) return respond(not_found_response);
    const Path& path = paths_[match->pattern];
    const auto found = path.find(request.verb);
    if (found == path.end()) return respond(not_found_response);
    auto call = std::make_shared<Call>(
        api_, std::move(request), std::move(respond), std::move(question.body));
    call->names = std::move(match->names);
    call->for_member = std::move(question);
    begin(std::move(call), found->second);
}

bool ManagementApi::handle_outside_api(std::string_view path, const http::Respond& respond) const {
    if (path == "/api" || path == "/api/") {
        respond([prefix = api_.options.path_prefix] { return api_page(prefix); });
        return true;
    }
    if (path != "/cli/rabbitmqadmin") return false;
    std::ifstream file(kRabbitmqadmin);
    std::string text(kToolBytesMax, '\0');
    file.read(text.data(), static_cast<std::streamsize>(text.size()));
    text.resize(static_cast<std::size_t>(file.gcount()));
    respond([text = std::move(text)] {
        return text.empty() ? not_found_response() : http::Response{200, {}, "text/plain", text};
    });
    return true;
}

void ManagementApi::begin(CallPtr call, const Choice& choice, http::MakeResponse fault) {
    // Read here, told later: who may not ask learns nothing else.
    const Endpoint& endpoint = *choice.endpoint;
    if (choice.vhost_place >= 0) call->vhost = call->names[choice.vhost_place];
    if (call->request.verb == http::Verb::get) {
        if (const auto wrong = Shape(call->query).fault())
            fault = [wrong = *wrong] {
                return json_response(400, error_body(wrong.error, wrong.reason));
            };
    } else if (call->request.verb == http::Verb::put && !are_unicode(call->names)) {
        fault = [] { return json_response(400, error_body("bad_request", "a name is not UTF-8")); };
    } else if (endpoint.body == Body::definitions) {
        fault = read_definitions_of(
            *call, choice.vhost_place >= 0 ? ImportScope::vhost : ImportScope::broker);
    }
    auto run = [call, fault = std::move(fault), choice] {
        const Access access = choice.endpoint->access;
        if (access != Access::open && !call->for_member && !call->visitor.owner)
            ++call->api.attempts->succeeded;
        if (!authorise(call, access)) return;
        if (choice.vhost_place >= 0 && !call->find_vhost()) return call->no_such_vhost();
        if (fault) return call->respond(fault);
        choice.endpoint->run(call);
    };
    if (endpoint.access == Access::open) return api_.post(std::move(run));
    api_.post([call = std::move(call), run = std::move(run)] { authenticate(call, run); });
}

}  // namespace lvt::broker
