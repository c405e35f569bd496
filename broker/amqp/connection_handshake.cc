// Connection: from connection.start-ok to connection.open-ok, and connection.update-secret.
#include "broker/amqp/connection.h"
#include "broker/auth/token_text.h"
#include "broker/core/api/direct_login.h"
#include "broker/core/api/tls_peer.h"
#include "broker/session/sasl.h"
#include "protocol/base/log_text.h"
#include "protocol/base/utf8.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

namespace lvt::broker {
namespace {

using amqp::AmqpError;
using amqp::ReplyCode;

bool flag_in(const amqp::TableView& table, ByteView name) {
    const auto value = table.find(name);
    return value && value->boolean().value_or(false);
}

ClientCapabilities capabilities_of(const amqp::Table& client_properties) {
    ClientCapabilities out;
    const auto product = client_properties.find("product");
    out.wants_more_to_read = product && product->string() == "py-amqp";
    const auto value = client_properties.find("capabilities");
    const auto inside = value ? value->table() : std::nullopt;
    if (!inside) return out;
    const amqp::TableView table(*inside);
    out.consumer_cancel_notify = flag_in(table, "consumer_cancel_notify");
    out.connection_blocked = flag_in(table, "connection.blocked");
    out.authentication_failure_close = flag_in(table, "authentication_failure_close");
    return out;
}

/// What is wrong with a value of connection.tune-ok, in RabbitMQ's words, or nothing. `offered` 0 means no limit.
std::optional<Bytes> check_negotiated(
    ByteView name, std::uint32_t lowest, std::uint32_t offered, std::uint32_t chosen) {
    if (chosen != 0 && chosen < lowest) {
        return fmt::format(
            "negotiated {} = {} is lower than the minimum allowed value ({})",
            name,
            chosen,
            lowest);
    }
    if (offered != 0 && (chosen == 0 || chosen > offered)) {
        return fmt::format(
            "negotiated {} = {}{} is higher than the maximum allowed value ({})",
            name,
            chosen,
            chosen == 0 ? " (no limit)" : "",
            offered);
    }
    return std::nullopt;
}

AmqpError out_of_order(const char* method) {
    return AmqpError{
        ReplyCode::channel_error, fmt::format("unexpected method {} in the handshake", method)};
}

/// Clients connect again after this code, whereas many give up after access_refused.
AmqpError unavailable_login() { return {ReplyCode::connection_forced, Bytes(kLoginUnavailable)}; }

AmqpError renewal_error(const char* text) {
    using Method = amqp::ConnectionUpdateSecret;
    return {ReplyCode::not_allowed, text, Method::kClassId, Method::kMethodId};
}

}  // namespace

void Connection::on_handshake_frame(const amqp::Frame& frame) {
    if (frame.channel != 0 && state_ == State::awaiting_open) {
        return fail(AmqpError{
            ReplyCode::unexpected_frame,
            amqp::describe_frame(static_cast<std::uint8_t>(frame.type), frame.payload)});
    }
    if (frame.channel != 0) {
        return refuse_handshake(
            AmqpError{ReplyCode::channel_error, "frame on a channel before connection.open-ok"});
    }
    auto method = amqp::decode_method(frame.payload);
    if (method.has_error()) return refuse_handshake(method.error());
    on_handshake_method(std::move(*method));
}

void Connection::on_handshake_method(amqp::Method&& method) {
    if (std::holds_alternative<amqp::ConnectionClose>(method)) return close_by_client();
    if (state_ == State::starting) {
        if (auto* const start_ok = std::get_if<amqp::ConnectionStartOk>(&method))
            return on_start_ok(std::move(*start_ok));
    } else if (state_ == State::tuning) {
        if (const auto* const tune_ok = std::get_if<amqp::ConnectionTuneOk>(&method))
            return on_tune_ok(*tune_ok);
    } else if (state_ == State::awaiting_open) {
        if (auto* const open = std::get_if<amqp::ConnectionOpen>(&method))
            return on_open(std::move(*open));
        return std::visit(
            [&](const auto& unexpected) {
                fail(AmqpError{
                    ReplyCode::channel_error,
                    "unexpected method in connection state opening",
                    unexpected.kClassId,
                    unexpected.kMethodId});
            },
            method);
    }
    refuse_handshake(out_of_order(amqp::method_name(method)));
}

void Connection::on_start_ok(amqp::ConnectionStartOk&& method) {
    const auto& mechanisms = session_.options.mechanisms;
    const bool external = method.mechanism == kExternal && session_.peer.tls;
    if (!session_.peer.owner &&
        std::find(mechanisms.begin(), mechanisms.end(), method.mechanism) == mechanisms.end())
        return refuse_handshake(unknown_mechanism(method.mechanism));
    amqp::AmqpResult<Credentials> credentials =
        Credentials{session_.options.anonymous_user, session_.options.anonymous_password};
    const bool direct = session_.peer.owner && method.mechanism == kDirectMechanism;
    const Bytes direct_name = direct ? method.response.substr(0, method.response.find('\0')) : "";
    const bool direct_user = !direct_name.empty();
    const auto renounces = [&](ByteView tag) {
        return direct && method.response.find('\0' + Bytes(tag)) != Bytes::npos;
    };
    if (direct)
        credentials = Credentials{direct_user ? direct_name : Bytes(kDirectUser), {}};
    else if (external)
        credentials = Credentials{session_.peer.tls->login, {}};
    else if (method.mechanism != "ANONYMOUS")
        credentials = parse_credentials(method.mechanism, method.response);
    client_properties_ = std::move(method.client_properties);
    session_.capabilities = capabilities_of(client_properties_);
    if (direct && client_properties_.find(kLiftsSizeLimit)) {
        session_.max_message_size = UINT64_MAX;
        session_.bodies.lift_limit();
    }
    mechanism_ = std::move(method.mechanism);
    if (credentials.has_error()) {
        const AmqpError& error = credentials.error();
        return error.code == ReplyCode::access_refused ? refuse_login(error.text)
                                                       : refuse_handshake(error);
    }
    if (external && credentials->user.empty()) return refuse_login(session_.peer.tls->login_fault);
    LoginRequest request;
    request.user = std::move(credentials->user);
    request.password = std::move(credentials->password);
    request.mechanism = mechanism_;
    request.protocol = kAmqpProtocol;
    request.traits.family = "amqp";
    request.owner = session_.peer.owner && !direct_user;
    request.by_certificate = external || direct_user;
    // No backend is asked for a link, because one might know another user of the same name.
    if (direct_user) request.principal = Principal{request.user};
    request.renounces_impersonator = renounces(kImpersonatorTag);
    request.renounces_monitoring = renounces(kMonitoringTag);
    session_.log_in(std::move(request));
    state_ = State::authenticating;
}

void Connection::on_update_secret(amqp::ConnectionUpdateSecret&& method) {
    if (!is_renewable_) return send(amqp::ConnectionUpdateSecretOk{});
    if (std::exchange(is_renewing_, true))
        return fail(renewal_error("Secret update failed: the previous one has no reply yet"));
    Login login{session_.core.id(), {}};
    login.request->user = session_.core.user();
    login.request->password = std::move(method.new_secret);
    login.request->loopback = session_.peer.loopback;
    login.request->is_renewal = true;
    session_.core.submit(std::move(login));
}

void Connection::apply_renewal(const LoginDecided& decided) {
    if (!decided.accepted) {
        log(LogLevel::warning,
            fmt::format(
                "new secret of user '{}' refused: {}",
                log_text(session_.core.user()),
                *decided.reason));
        return fail(
            decided.is_unavailable ? unavailable_login() : renewal_error("Secret update failed"));
    }
    if (state_ == State::running) send(amqp::ConnectionUpdateSecretOk{});
}

void Connection::apply(const LoginDecided& decided) {
    if (std::exchange(is_renewing_, false)) return apply_renewal(decided);
    if (state_ != State::authenticating) return;
    if (!decided.accepted) return refuse_login(*decided.reason, decided.is_unavailable);
    is_renewable_ = decided.is_renewable;
    const SessionOptions& options = session_.options;
    session_.send(
        0, amqp::ConnectionTune{options.channel_max, options.frame_max, options.heartbeat_s});
    state_ = State::tuning;
    resume();
}

void Connection::refuse_login(ByteView reason, bool is_unavailable) {
    log(LogLevel::warning,
        fmt::format(
            "login of user '{}' by {} refused: {}",
            log_text(loggable_user(session_.core.user())),
            mechanism_,
            reason));
    if (!session_.capabilities.authentication_failure_close && !is_unavailable)
        return end_after(session_.options.login_failure_delay);
    close_in_core();
    const AmqpError refusal{
        ReplyCode::access_refused,
        fmt::format(
            "Login was refused using authentication mechanism {}. For details see the broker "
            "logfile.",
            mechanism_)};
    const AmqpError error = is_unavailable ? unavailable_login() : refusal;
    amqp::ConnectionClose close;
    close.reply_code = static_cast<std::uint16_t>(error.code);
    close.reply_text = error.reply_text();
    send(close);
    state_ = State::closing_by_broker;
    session_.deadline = now() + session_.options.login_failure_delay;
    resume();
}

void Connection::on_tune_ok(const amqp::ConnectionTuneOk& method) {
    const SessionOptions& options = session_.options;
    auto wrong = check_negotiated("channel_max", 1, options.channel_max, method.channel_max);
    if (!wrong) {
        // A configured frame_max below the usual minimum must remain acceptable.
        const std::uint32_t usual = options.compatibility.frame_max_min;
        const std::uint32_t lowest = options.frame_max ? std::min(usual, options.frame_max) : usual;
        wrong = check_negotiated("frame_max", lowest, options.frame_max, method.frame_max);
    }
    // RabbitMQ closes without a word.
    if (wrong)
        return fail(AmqpError{
            ReplyCode::not_allowed,
            std::move(*wrong),
            amqp::ConnectionTuneOk::kClassId,
            amqp::ConnectionTuneOk::kMethodId});
    constexpr std::uint32_t kNoLimit = std::numeric_limits<std::int32_t>::max();
    session_.frame_max = method.frame_max == 0 ? kNoLimit : method.frame_max;
    decoder_.set_frame_max(
        std::max(session_.frame_max, session_.peer.owner ? kTrustedFrameMax : 0));
    channel_max_ = method.channel_max;
    heartbeat_s_ = method.heartbeat;
    heartbeat_.start(heartbeat_s_, now());
    state_ = State::awaiting_open;
}

void Connection::on_open(amqp::ConnectionOpen&& method) {
    if (!is_utf8(method.virtual_host)) {
        return fail(AmqpError{
            ReplyCode::frame_error,
            "Malformed UTF-8 in shortstr",
            amqp::ConnectionOpen::kClassId,
            amqp::ConnectionOpen::kMethodId});
    }
    log(LogLevel::info,
        joined({"user '", session_.core.user(), "' opens vhost '", method.virtual_host, "'"}));
    session_.open_vhost(
        {std::move(method.virtual_host),
         std::exchange(client_properties_, {}),
         channel_max_,
         session_.frame_max,
         heartbeat_s_});
    state_ = State::opening;
}

void Connection::apply(const VhostOpened&) {
    if (state_ != State::opening) return;
    session_.send(0, amqp::ConnectionOpenOk{});
    state_ = State::running;
    resume();
}

void Connection::refuse_handshake(const AmqpError& error) {
    log(LogLevel::warning, "handshake failed: " + error.text);
    end_after(session_.options.login_failure_delay);
}

}  // namespace lvt::broker
