#include "broker/links/drain/drain_connections.h"

#include "broker/links/transfer/transfer.h"

#include <fmt/format.h>

namespace lvt::broker {

namespace {

constexpr char kDrainConnectionName[] = "leveret ctl drain";

}  // namespace

Error drain_error(const EndpointError& error) {
    if (error.code == 0) return {ErrorKind::io, error.text};
    if (error.of_connection)
        return {ErrorKind::io, fmt::format("connection closed: {} {}", error.code, error.text)};
    return {
        error.code == 404 ? ErrorKind::not_found : ErrorKind::invalid,
        fmt::format("channel closed: {} {}", error.code, error.text)};
}

AmqpEndpoint::Events DrainConnections::events() {
    answered_ = false;
    return {
        [this] { answered_ = true; },
        [this](const EndpointError& error) { lost_ = drain_error(error); }};
}

Result<void> DrainConnections::open_there(const AmqpUrl& url) {
    LinkUri uri;
    uri.url = url;
    // The loop does not run while the drain waits for other things, so it cannot send heartbeats.
    uri.url.heartbeat = url.heartbeat.value_or(0);
    there_.emplace(context_, uri, kDrainConnectionName, events());
    return wait([this] { return answered_; });
}

Result<void> DrainConnections::open_here(OwnedFd socket, const AmqpUrl& url) {
    here_.emplace(context_, std::move(socket), url, kDrainConnectionName, events());
    return wait([this] { return answered_; });
}

Result<void> DrainConnections::close_there() {
    answered_ = false;
    there_->close([this](const EndpointError* error) {
        answered_ = true;
        if (error) lost_ = drain_error(*error);
    });
    return wait([this] { return answered_; });
}

Result<amqp::Method> DrainConnections::call(AmqpEndpoint& endpoint, const amqp::Method& method) {
    const auto reply = std::make_shared<std::optional<AmqpEndpoint::Reply>>();
    endpoint.call(kTransferChannel, method, [reply](const auto& given) { reply->emplace(given); });
    LVT_TRY(wait([&] { return reply->has_value(); }));
    if ((*reply)->has_error()) return drain_error((*reply)->error());
    return std::move(***reply);
}

Result<void> DrainConnections::wait(const std::function<bool()>& done) {
    loop_.run_until([&] { return lost_ || done(); });
    if (lost_) return *lost_;
    return {};
}

}  // namespace lvt::broker
