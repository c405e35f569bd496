#include "broker/management/api/call.h"

#include "broker/auth/backend_outage.h"
#include "broker/auth/password_hash.h"
#include "broker/core/context/permission_check.h"
#include "broker/core/topology/topology.h"
#include "broker/core/topology/topology_errors.h"
#include "broker/management/json/json_values.h"
#include "broker/management/json/table_json.h"
#include "broker/management/views/totals.h"
#include "protocol/base/parse_number.h"
#include "protocol/http/path.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace json = boost::json;

namespace {

constexpr const char* kJson = "application/json";

MemberRequest question_of(const Visitor& visitor, http::Verb verb, std::string target) {
    MemberRequest question;
    question.verb = name_of(verb);
    question.target = std::move(target);
    question.user = visitor.name;
    question.owner = visitor.owner;
    question.rights = visitor.rights;
    return question;
}

}  // namespace

Visitor Visitor::of(const Principal& principal, const Topology& topology) {
    const Rights& rights = topology.rights_of(principal);
    Visitor visitor;
    visitor.name = principal.user;
    visitor.rights = principal.rights;
    visitor.decider = principal.decider;
    visitor.backend = principal.backend;
    visitor.tags = rights.tags;
    visitor.administrator = rights.has_tag("administrator");
    visitor.monitor = visitor.administrator || rights.has_tag("monitoring");
    visitor.policymaker = visitor.administrator || rights.has_tag("policymaker");
    visitor.manager = visitor.monitor || visitor.policymaker || rights.has_tag("management");
    return visitor;
}

Visitor Visitor::the_owner() {
    Visitor visitor;
    visitor.name = "owner of the broker";
    visitor.tags = {"administrator"};
    visitor.administrator = visitor.monitor = visitor.policymaker = visitor.manager = true;
    visitor.owner = true;
    return visitor;
}

json::object error_body(std::string_view error, std::string_view reason) {
    return {{"error", error}, {"reason", json_text(reason)}};
}

http::Response json_response(unsigned status, const json::value& value) {
    return {status, {}, kJson, json::serialize(value)};
}

Call::Call(const Api& api, http::Request request, http::Respond respond, boost::json::object body)
    : api(api),
      request(std::move(request)),
      query(this->request.target),
      body(std::move(body)),
      respond_(std::move(respond)) {}

bool Call::may_enter(ByteView vhost_name) const {
    if (visitor.owner) return true;
    return api.core.topology().rights_of(visitor.principal()).opens(vhost_name);
}

bool Call::may_see(ByteView vhost_name) const { return visitor.monitor || may_enter(vhost_name); }

std::vector<Bytes> Call::visible_vhosts() const {
    if (!vhost.empty()) return {vhost};
    std::vector<Bytes> out;
    for (const auto& [name, host] : api.core.topology().vhosts())
        if (may_see(name)) out.push_back(name);
    return out;
}

std::vector<Bytes> Call::open_vhosts() const {
    std::vector<Bytes> out = visible_vhosts();
    if (!visitor.administrator)
        std::erase_if(out, [this](const Bytes& name) { return !may_enter(name); });
    return out;
}

const VirtualHost* Call::find_vhost() const { return api.core.topology().find_vhost(vhost); }

bool Call::may(const VirtualHost& in, Right right, ByteView name) const {
    return visitor.owner || has_right(api.core.topology(), visitor.principal(), in, right, name);
}

void Call::hash(Bytes password, std::function<void(Bytes hash)> hashed) {
    const PasswordHashing hashing = api.options.passwords.hashing();
    const auto made = std::make_shared<Bytes>();
    const RunAside run = is_slow(hashing) ? api.authenticator.run_aside : RunAside(run_at_once);
    const Bytes salt = new_salt(hashing, api.random);
    run([=, password = std::move(password)] { *made = hash_password(password, salt, hashing); },
        [made, hashed = std::move(hashed)] { hashed(std::move(*made)); });
}

void Call::respond(http::MakeResponse make) { respond_(std::move(make)); }

void Call::done(unsigned status, http::Headers headers) {
    respond([status, headers = std::move(headers)] {
        return http::Response{status, headers, {}, {}};
    });
}

void Call::value(json::value value, unsigned status) {
    // What a function keeps must be copyable, and this is not to be copied.
    auto shared = std::make_shared<json::value>(std::move(value));
    respond([shared, status] { return json_response(status, *shared); });
}

void Call::object(json::object value) {
    auto shared = std::make_shared<json::object>(std::move(value));
    respond([shared, self = shared_from_this()] {
        Shape(self->query).columns().apply(*shared);
        return json_response(200, std::move(*shared));
    });
}

void Call::list(std::vector<json::object> rows, std::optional<MemberArrays> others) {
    auto shared = std::make_shared<std::vector<json::object>>(std::move(rows));
    respond([shared, others = std::move(others), self = shared_from_this()] {
        Shape shape(self->query);
        if (others) {
            shape.merge();
            for (const std::string& array : *others) append_objects(*shared, array);
            fold_guests(*shared);
        }
        const auto arranged = shape.arrange(std::move(*shared));
        if (arranged.has_value()) return json_response(200, *arranged);
        return json_response(400, error_body(arranged.error().error, arranged.error().reason));
    });
}

void Call::ask_members(
    std::optional<cluster::NodeId> only, Members::Done done, bool may_take_long) {
    MemberRequest question =
        question_of(visitor, request.verb, request.target.substr(api.options.path_prefix.size()));
    question.reason = request.header("x-reason");
    question.body = body;
    const auto& ask = may_take_long ? api.members.ask_and_wait : api.members.ask;
    ask(InquiryKind::http, encode(question), only, std::move(done));
}

void Call::ask_for_rows(std::string target, Members::Done done, bool with_samples) const {
    for (const char* const samples : {"lengths", "msg_rates", "data_rates"}) {
        for (const char* const suffix : {"age", "incr"}) {
            const std::string key = fmt::format("{}_{}", samples, suffix);
            const char separator = target.find('?') == std::string::npos ? '?' : '&';
            if (const auto value = query.find(key); value && with_samples)
                target += fmt::format("{}{}={}", separator, key, percent_encoded(*value));
        }
    }
    const MemberRequest question = question_of(visitor, http::Verb::get, std::move(target));
    api.members.ask(InquiryKind::http, encode(question), std::nullopt, std::move(done));
}

void Call::pass_on(MemberSaid::Told told) {
    auto shared = std::make_shared<MemberSaid::Told>(std::move(told));
    respond([shared] {
        return http::Response{
            shared->code, {}, shared->text.empty() ? "" : kJson, std::move(shared->text)};
    });
}

void Call::text(std::string json) {
    auto shared = std::make_shared<std::string>(std::move(json));
    respond([shared] { return http::Response{200, {}, kJson, std::move(*shared)}; });
}

void Call::fail(unsigned status, std::string_view error, std::string_view reason) {
    value(error_body(error, reason), status);
}

bool Call::make_room(std::uint64_t more_bytes) {
    if (!request.memory || request.memory->add(more_bytes)) return true;
    respond([memory = request.memory, more_bytes] { return memory->refusal(more_bytes); });
    return false;
}

void Call::no_such_vhost() {
    const bool makes = request.verb == http::Verb::put || request.verb == http::Verb::post;
    if (makes) return fail(404, "not_found", "vhost_not_found");
    not_found();
}

std::optional<Bytes> Call::text_field(std::string_view key) const {
    const json::value* const value = body.if_contains(key);
    if (!value || !value->is_string()) return std::nullopt;
    return Bytes(value->get_string());
}

std::optional<bool> Call::flag_field(std::string_view key) const {
    const json::value* const value = body.if_contains(key);
    if (!value) return std::nullopt;
    if (const bool* const flag = value->if_bool()) return *flag;
    const json::string* const text = value->if_string();
    if (text && *text == "true") return true;
    if (text && *text == "false") return false;
    return std::nullopt;
}

std::optional<std::int64_t> Call::number_field(std::string_view key) const {
    const json::value* const value = body.if_contains(key);
    if (!value) return std::nullopt;
    if (value->is_string()) return parse_number<std::int64_t>(value->get_string());
    boost::system::error_code error;
    const auto number = value->to_number<std::int64_t>(error);
    if (error) return std::nullopt;
    return number;
}

bool Call::require(std::initializer_list<std::string_view> keys) {
    std::string missing;
    for (const std::string_view key : keys) {
        const json::value* const value = body.if_contains(key);
        if (value && !value->is_null()) continue;
        missing += fmt::format("{}{{key_missing,{}}}", missing.empty() ? "" : ",", key);
    }
    if (!missing.empty()) bad_request("[" + missing + "]");
    return missing.empty();
}

std::optional<amqp::Table> Call::table_field(std::string_view key) {
    const json::value* const value = body.if_contains(key);
    if (!value || value->is_null()) return amqp::Table();
    if (value->is_array() && value->get_array().empty()) return amqp::Table();
    auto table = table_of(*value);
    if (table.has_value()) return std::move(*table);
    bad_request(fmt::format("{} {}", key, table.error().message));
    return std::nullopt;
}

void Call::administer(AdminRequest request, std::function<void(const AdminReply&)> changed) {
    if (auto* const change = std::get_if<ChangeDefinitions>(&request))
        change->user = is_from_socket() ? kCommandLineUser : visitor.name;
    api.administer(
        std::move(request),
        [self = shared_from_this(), changed = std::move(changed)](const AdminReply& reply) {
            switch (reply.outcome) {
                case AdminOutcome::done:
                    return changed(reply);
                case AdminOutcome::not_found:
                    return self->not_found();
                case AdminOutcome::exists:
                    return self->conflict(reply.text);
                case AdminOutcome::no_such_user:
                    return self->bad_request("no_such_user");
                case AdminOutcome::no_such_vhost:
                    return self->no_such_vhost();
                case AdminOutcome::unavailable:
                    return self->fail(503, "service_unavailable", reply.text);
                default:
                    return self->bad_request(reply.text);
            }
        });
}

void Call::put(std::vector<MetadataCommand> commands, bool existed) {
    administer(
        ChangeDefinitions{std::move(commands), ChangeDefinitions::Require::nothing},
        [this, existed](const AdminReply&) { done(existed ? 204 : 201); });
}

void Call::remove(MetadataCommand command) {
    administer(
        ChangeDefinitions{{std::move(command)}, ChangeDefinitions::Require::present},
        [this](const AdminReply&) { done(204); });
}

void Call::amqp(AmqpJob job, Tone tone, std::function<void(AmqpOutcome)> finished) {
    job.principal = visitor.principal();
    job.owner = visitor.owner;
    if (job.vhost.empty()) job.vhost = vhost;
    api.caller.run(
        std::move(job),
        [self = shared_from_this(), tone, finished = std::move(finished)](AmqpOutcome outcome) {
            if (!outcome.error) return finished(std::move(outcome));
            const amqp::AmqpError& error = *outcome.error;
            const bool has_backend_failed =
                error.code == amqp::ReplyCode::access_refused && is_backend_outage(error.text);
            if (lacks_majority(error) || has_backend_failed)
                return self->fail(503, "service_unavailable", error.text);
            const bool plain = tone == Tone::plain;
            switch (error.code) {
                case amqp::ReplyCode::not_found:
                    return self->fail(404, "not_found", plain ? error.text : error.reply_text());
                case amqp::ReplyCode::access_refused:
                    return self->refuse(plain ? Bytes("Access refused.") : error.reply_text());
                case amqp::ReplyCode::not_allowed:  // of the virtual host
                    return self->refuse("Access refused.");
                default:
                    return self->bad_request(
                        plain
                            ? error.text
                            : fmt::format(
                                  "{} {}", static_cast<unsigned>(error.code), error.reply_text()));
            }
        });
}

}  // namespace lvt::broker
