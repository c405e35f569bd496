#include "broker/bench/load_options.h"

#include "broker/bench/sequence_check.h"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include <cstdio>
#include <optional>

namespace lvt::broker::load {
namespace {

constexpr const char* kAbout =
    "Loads any AMQP 0-9-1 broker and reports throughput, latency, loss, order, and the server's "
    "CPU and memory.\nExit code: 0 all well, 1 something was lost, reordered or duplicated, 2 the "
    "run failed.";

/// The consumer of a stream must have a prefetch count, and must acknowledge.
constexpr std::uint16_t kStreamPrefetch = 1000;

void add_topology(CLI::App& app, LoadOptions& options, std::string& declare) {
    app.add_option("--producers", options.producers, "connections that publish")
        ->capture_default_str();
    app.add_option("--consumers", options.consumers, "connections that consume")
        ->capture_default_str();
    app.add_option("--queues", options.queues, "producers and consumers share them round robin")
        ->capture_default_str();
    app.add_option("--queue-prefix", options.queue_prefix, "queue i is named PREFIX-i")
        ->capture_default_str();
    app.add_option("--declare", declare, "the queues; default: durable with --persistent")
        ->check(CLI::IsMember({"durable", "transient", "none"}));
    auto* const streams = app.add_flag(
        "--stream", options.streams, "the queues are streams; implies --prefetch 1000 --ack 100");
    app.add_option("--offset", options.offset, "first, last, next, a number or an age such as 1h")
        ->needs(streams)
        ->capture_default_str();
    app.add_flag("--keep", options.keep, "leave the queues behind");
    app.add_option("--exchange", options.exchange, "publish here; default: the default exchange");
    app.add_option("--exchange-type", options.exchange_type, "declare it as this")
        ->check(CLI::IsMember({"direct", "fanout", "topic"}))
        ->capture_default_str();
    app.add_option("--routing-key", options.routing_key, "one key that binds all the queues");
    app.add_option("--bindings", options.bindings, "wildcard bindings of a topic exchange");
}

void add_traffic(CLI::App& app, LoadOptions& options) {
    app.add_option("--size", options.body_bytes, "body in bytes; latency from 8, checks from 16")
        ->capture_default_str();
    app.add_flag("--persistent", options.persistent, "delivery mode 2");
    app.add_option("--confirm", options.confirm, "window of unconfirmed publishes; 0 = none")
        ->capture_default_str();
    app.add_flag("--rpc", options.rpc, "consumers reply by direct reply-to, and producers wait");
    app.add_flag("--get", options.get, "consumers poll with basic.get");
    app.add_option("--prefetch", options.prefetch, "0 = no limit")->capture_default_str();
    app.add_option("--ack", options.ack_every, "ack every N with multiple; 0 = auto-ack")
        ->capture_default_str();
    app.add_option("--rate", options.rate, "messages per second for each producer; 0 = no limit")
        ->capture_default_str();
    app.add_option("--messages", options.messages, "of all producers together");
    app.add_option("--seconds", options.seconds, "how long to publish; default 5");
    app.add_flag("--drain", options.drain, "wait until everything published is consumed");
    app.add_option("--drain-timeout", options.drain_timeout_seconds, "seconds without a message")
        ->capture_default_str();
}

std::optional<ByteView> contradiction(const LoadOptions& options) {
    if (options.producers + options.consumers == 0) return "neither producers nor consumers";
    if (options.queues == 0) return "no queues";
    if (options.producers > 10'000 || options.consumers > 10'000 || options.queues > 10'000) {
        return "at most 10,000 producers, consumers and queues";
    }
    if (options.prefetch > 0 && options.ack_every > options.prefetch) {
        return "--ack above --prefetch would wait for ever";
    }
    if (options.streams && options.get) return "a stream cannot be read with --get";
    if (options.rpc && options.consumers == 0) return "--rpc needs a consumer that replies";
    if (options.rpc && options.confirm > 0) return "--rpc waits for replies, not for confirms";
    if (options.rpc && (options.broadcast() || options.readers() > 1)) {
        return "--rpc needs one reader for each message";
    }
    if (options.streams && options.declare == Declare::transient) return "a stream is durable";
    if (options.streams && options.consumers > options.readers() * options.queues) {
        return "--stream needs the same number of consumers for each queue";
    }
    if (options.bindings > 0 && (options.exchange.empty() || options.exchange_type != "topic")) {
        return "--bindings needs --exchange and --exchange-type topic";
    }
    if (options.bindings > 0 && !options.routing_key.empty()) {
        return "--bindings makes its own routing keys";
    }
    if (!options.routing_key.empty() && options.exchange.empty()) {
        return "--routing-key needs --exchange";
    }
    const std::uint64_t streams = std::uint64_t{options.producers} * options.queues;
    if (options.bindings > 0 && streams > kStreamsMax) return "too many producers times queues";
    return std::nullopt;
}

int refuse(ByteView why) {
    fmt::print(stderr, "{}\n", why);
    return 2;
}

}  // namespace

std::variant<LoadOptions, int> parse_load_options(int argc, const char* const* argv) {
    LoadOptions options;
    std::string url = "amqp://guest:guest@localhost:5672";
    std::string declare;
    CLI::App app(kAbout, "leveret bench");
    app.add_option(
           "--url", url, "amqp://user:password@host:port/vhost, or amqps://...?cacertfile=FILE")
        ->capture_default_str();
    add_topology(app, options, declare);
    add_traffic(app, options);
    app.add_option("--pid", options.server_pid, "the server's process, for its CPU and memory");
    app.add_flag("--json", options.json, "print one JSON object");
    try {
        app.parse(argc, argv);
    } catch (const CLI::ParseError& error) {
        const int code = app.exit(error);
        return code == 0 ? 0 : 2;
    }
    Result<AmqpUrl> parsed = parse_amqp_url(url);
    if (parsed.has_error()) return refuse(parsed.error().message);
    options.url = std::move(*parsed);
    const bool durable =
        declare.empty() ? options.persistent || options.streams : declare == "durable";
    if (options.streams && options.prefetch == 0) options.prefetch = kStreamPrefetch;
    if (options.streams && options.ack_every == 0) options.ack_every = (options.prefetch + 9U) / 10;
    options.declare = declare == "none" ? Declare::none
                      : durable         ? Declare::durable
                                        : Declare::transient;
    if (options.messages == 0 && options.seconds == 0) options.seconds = 5;
    if (const auto why = contradiction(options)) return refuse(*why);
    return options;
}

}  // namespace lvt::broker::load
