#include "broker/client/publisher.h"

#include <fmt/format.h>

namespace lvt::api {

namespace {

/// Beyond this many exchanges, those without unconfirmed messages give up their channels.
constexpr std::size_t kRoutesMax = 32;

/// A broker's interceptors set these headers, and it removes BCC.
bool is_brokers_header(std::string_view name) {
    return name == "timestamp_in_ms" || name == "x-routed-by" || name == "BCC";
}

/// Returns the properties that come back unchanged in basic.return.
leveret::Properties lasting_properties(ByteView encoded) {
    leveret::Properties properties = decode_properties(encoded);
    std::erase_if(properties.headers, [](const auto& one) { return is_brokers_header(one.first); });
    properties.timestamp.reset();
    return properties;
}

constexpr int kUnrelated = 3;

/// Returns 0 for equal messages, 1 if the broker may have reordered or added headers, 2 if other
/// properties differ, and otherwise kUnrelated.
int difference_of(const Outgoing& sent, const broker::MessageContent& returned) {
    if (!sent.mandatory || sent.routing_key != returned.routing_key || sent.body != returned.body)
        return kUnrelated;
    if (sent.properties == returned.properties) return 0;
    return lasting_properties(sent.properties) == lasting_properties(returned.properties) ? 1 : 2;
}

}  // namespace

Error unroutable(const broker::MessageContent& message) {
    return {
        fmt::format(
            "no queue gets the routing key '{}' from exchange '{}'",
            message.routing_key,
            message.exchange),
        ErrorCode::unroutable};
}

void Publisher::publish(Publication&& publication) {
    if (ending_) {
        on_finished_(publication.message.size());
        return publication.done(*ending_);
    }
    publication.id = ++last_id_;
    ack_order_.on_publish(publication.thread, publication.id);
    // The broker removes BCC, so a return cannot be told from that of a similar message.
    publication.goes_alone = publication.message.has_bcc && publication.message.mandatory;
    engine_.add_ack_waits(publication.message.properties, publication.earlier_acks);
    ++unfinished_;
    if (publication.deadline < earliest_) engine_.wake_at(earliest_ = publication.deadline);
    const Bytes& exchange = publication.message.exchange;
    if (routes_.size() >= kRoutesMax && !routes_.contains(exchange)) close_idle_routes();
    RoutePtr& route = routes_[exchange];
    if (!route) route = std::make_shared<Route>();
    if (!route->waiting.empty() || !try_send(route, publication))
        route->waiting.push_back(std::move(publication));
}

void Publisher::withdraw(std::uint64_t ticket, const Error& error) {
    for (const auto& [exchange, route] : routes_) {
        // A sent message stays, as in expire().
        for (auto& [number, one] : route->sent)
            if (one.ticket == ticket) return finish(one, error);
        const auto found = std::ranges::find(route->waiting, ticket, &Publication::ticket);
        if (found == route->waiting.end()) continue;
        if (!found->done) return;
        Publication unsent = std::move(*found);
        route->waiting.erase(found);
        return finish(unsent, error);
    }
}

void Publisher::flush(Done done) {
    if (ending_) return done(*ending_);
    if (unfinished_ == 0) return done({});
    flushes_.push_back({last_id_, unfinished_, std::move(done)});
}

void Publisher::close_idle_routes() {
    std::erase_if(routes_, [](const auto& entry) {
        const Route& route = *entry.second;
        if (!route.sent.empty() || !route.waiting.empty()) return false;
        if (route.channel) route.channel->close();
        return true;
    });
}

Result<void> Publisher::open(const RoutePtr& route) {
    if (route->channel) return {};
    Result<ChannelPtr> channel = engine_.open_channel();
    if (!channel) return channel.error();
    route->channel = *channel;
    route->last_number = 0;
    route->channel->events = {
        .on_return = [route](const auto& message) { on_return(*route, message); },
        .on_confirm =
            [this, route](std::uint64_t first, std::uint64_t last, bool accepted) {
                on_confirm(route, first, last, accepted);
            },
        .on_lost = [this, route](
                       const Error& error,
                       bool of_connection) { on_lost(route, error, of_connection); }};
    route->channel->call(amqp::ConfirmSelect{});
    return {};
}

void Publisher::send(const RoutePtr& route) {
    auto& waiting = route->waiting;
    while (!waiting.empty() && try_send(route, waiting.front())) waiting.pop_front();
}

bool Publisher::try_send(const RoutePtr& route, Publication& publication) {
    auto& sent = route->sent;
    if (!sent.empty() && (publication.goes_alone || sent.begin()->second.goes_alone)) return false;
    if (!engine_.is_ready() || !engine_.transport().can_publish()) return false;
    if (engine_.waits_for(publication.earlier_acks)) return false;
    Result<void> possible = engine_.transport().check(publication.message);
    if (possible) possible = open(route);
    if (!possible) {
        finish(publication, possible);
        return true;
    }
    route->channel->publish(publication.message);
    sent.emplace_hint(sent.end(), ++route->last_number, std::move(publication));
    return true;
}

void Publisher::on_return(Route& route, const broker::MessageContent& message) {
    int least = kUnrelated;
    for (auto at = route.sent.begin(); at != route.sent.end() && least > 0; ++at)
        least = std::min(least, difference_of(at->second.message, message));
    if (least < kUnrelated) route.returns.push_back({message, least});
}

bool Publisher::take_return(Route& route, const Outgoing& message) {
    const auto found = std::ranges::find_if(route.returns, [&message](const Return& one) {
        return difference_of(message, one.message) <= one.difference;
    });
    if (found == route.returns.end()) return false;
    route.returns.erase(found);
    return true;
}

void Publisher::on_confirm(
    const RoutePtr& route, std::uint64_t first, std::uint64_t last, bool accepted) {
    auto& sent = route->sent;
    for (auto at = sent.lower_bound(first); at != sent.end() && at->first <= last;) {
        Publication& one = at->second;
        const bool is_returned = take_return(*route, one.message);
        if (!accepted)
            finish(one, Error{"the broker has not accepted the message", ErrorCode::nacked});
        else if (is_returned)
            finish(one, unroutable(one.message));
        else
            finish(one, {});
        at = sent.erase(at);
    }
    send(route);
}

void Publisher::on_lost(const RoutePtr& route, const Error& error, bool of_connection) {
    route->channel.reset();
    route->returns.clear();
    auto& sent = route->sent;
    // The broker does not say which message has closed the channel, so each is tried alone.
    const bool is_to_blame = !of_connection && sent.size() == 1;
    for (auto at = sent.rbegin(); at != sent.rend(); ++at) {
        Publication& one = at->second;
        if (is_to_blame) finish(one, error);
        if (!one.done) continue;
        one.goes_alone |= !of_connection;
        route->waiting.push_front(std::move(one));
    }
    sent.clear();
    send(route);
}

void Publisher::advance() {
    if (engine_.now() >= earliest_) {
        earliest_ = Milliseconds::max();
        for (const auto& [exchange, route] : routes_) expire(*route);
    }
    if (earliest_ != Milliseconds::max()) engine_.wake_at(earliest_);
    // The routes share the connection's room, one message at a time.
    for (bool has_sent = true; std::exchange(has_sent, false);) {
        auto at = routes_.upper_bound(last_served_);
        for (std::size_t left = routes_.size(); left > 0; --left, ++at) {
            if (at == routes_.end()) at = routes_.begin();
            auto& waiting = at->second->waiting;
            if (waiting.empty() || !try_send(at->second, waiting.front())) continue;
            waiting.pop_front();
            last_served_ = at->first;
            has_sent = true;
        }
    }
}

void Publisher::expire(Route& route) {
    const Milliseconds now = engine_.now();
    const auto check = [&](Publication& one) {
        if (one.done && now >= one.deadline) finish(one, engine_.timeout_error());
        if (one.done) earliest_ = std::min(earliest_, one.deadline);
    };
    // A sent message stays, since its return must not be taken for another one's.
    for (auto& [number, one] : route.sent) check(one);
    for (Publication& one : route.waiting) check(one);
    std::erase_if(route.waiting, [](const Publication& one) { return !one.done; });
}

void Publisher::fail(const Error& error) {
    ending_ = error;
    for (const auto& [exchange, route] : std::exchange(routes_, {})) {
        for (auto& [number, one] : route->sent) finish(one, error);
        route->sent.clear();
        for (Publication& one : std::exchange(route->waiting, {})) finish(one, error);
    }
}

bool Publisher::is_loss(const Result<void>& result) {
    if (result || result.error().code == ErrorCode::unroutable) return false;
    // A full queue's refusal is no loss, because a worker that ignores it would repeat its job for ever.
    return result.error().code != ErrorCode::nacked || !engine_.is_ready() ||
           !engine_.transport().blocked_reason().empty();
}

void Publisher::finish(Publication& publication, const Result<void>& result) {
    if (!publication.done) return;
    on_finished_(publication.message.size());
    if (result)
        engine_.note_success();
    else
        engine_.note_failure(publication.deadline - engine_.timeout(), result.error());
    std::exchange(publication.done, nullptr)(result);
    ack_order_.on_result(publication.thread, publication.id, is_loss(result));
    for (Flush& flush : flushes_)
        if (publication.id <= flush.last_id && --flush.left == 0) flush.done({});
    std::erase_if(flushes_, [](const Flush& flush) { return flush.left == 0; });
    if (--unfinished_ == 0) engine_.on_idle();
}

}  // namespace lvt::api
