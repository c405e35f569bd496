#include "broker/core/topology/queue_arguments.h"

#include "broker/core/topology/exchange.h"

#include <algorithm>
#include <charconv>

namespace lvt::broker {
namespace {

/// RabbitMQ accepts at most ten years in an argument. It has no such limit for policies.
constexpr std::int64_t kTimeMaxMs = 315'360'000'000;

/// RabbitMQ does not check such a value. A value of the wrong type has no effect.
constexpr ValueRule kAnything = {ValueType::anything};
constexpr ValueRule kText = {ValueType::text};
constexpr ValueRule kBoolean = {ValueType::boolean};
constexpr ValueRule kCount = {ValueType::integer};
constexpr ValueRule kPositive = {ValueType::integer, 1};

constexpr ValueRule in_range(std::int64_t min, std::int64_t max) {
    return {ValueType::integer, min, max};
}

constexpr ValueRule one_of(std::array<ByteView, 4> words) {
    return {.type = ValueType::text, .words = words};
}

constexpr QueueTypes kNotStream = QueueTypes::not_stream;

constexpr ValueRule kStrategy = one_of({"at-most-once", "at-least-once"});
constexpr ValueRule kOverflow = one_of({"drop-head", "reject-publish", "reject-publish-dlx"});
constexpr ValueRule kRetry = one_of({"disabled", "all", "failed", "returned"});
constexpr ValueRule kBackoff = one_of({"linear", "exponential"});
constexpr ValueRule kMode = one_of({"default", "lazy"});
constexpr ValueRule kPromotion = one_of({"always", "when-synced"});

constexpr ArgumentRule deduplication_option(ValueRule value) {
    return {
        .value = value,
        .types = kNotStream,
        .refusal = "it needs a valid value, and the argument x-message-deduplication",
        .needs = "x-message-deduplication",
        .compared = false};
}

/// The argument alone makes no stream: see PutQueue::is_stream.
void read_type(QueueSettings& out, ByteView text) {
    if (text == "quorum") out.type = QueueType::quorum;
}

void read_max_age(QueueSettings& out, ByteView text) { out.max_age_ms = parse_age(text); }

void read_strategy(QueueSettings& out, ByteView text) {
    out.sends_deaths_again = text == "at-least-once";
}
void read_overflow(QueueSettings& out, ByteView text) {
    out.overflow = text == "reject-publish"       ? Overflow::reject_publish
                   : text == "reject-publish-dlx" ? Overflow::reject_publish_dlx
                                                  : Overflow::drop_head;
}

void read_locator(QueueSettings& out, ByteView text) {
    if (text == "client-local") out.locator = LeaderLocator::client_local;
    if (text == "balanced" || text == "min-masters" || text == "least-leaders" || text == "random")
        out.locator = LeaderLocator::balanced;
}

void read_retry(QueueSettings& out, ByteView text) {
    out.delayed_retry = text == "all"        ? DelayedRetry::all
                        : text == "failed"   ? DelayedRetry::failed
                        : text == "returned" ? DelayedRetry::returned
                                             : DelayedRetry::disabled;
}

void read_backoff(QueueSettings& out, ByteView text) {
    out.retries_exponentially = text == "exponential";
}

constexpr QueueArgument kQueueArguments[] = {
    {.name = "x-queue-type",
     .argument =
         {.value = one_of({"classic", "quorum", "stream"}),
          .refusal = "\"unsupported queue type '{}'\"",
          .fallback = "classic"},
     .effect = read_type},
    {.name = "x-expires",
     .argument = {.value = in_range(1, kTimeMaxMs), .types = kNotStream},
     .policy =
         {.value = kPositive, .what = "queue expiry", .for_operators = true, .types = kNotStream},
     .effect = &QueueSettings::expires_ms},
    {.name = "x-message-ttl",
     .argument = {.value = in_range(0, kTimeMaxMs), .types = kNotStream},
     .policy = {.value = kCount, .what = "message TTL", .for_operators = true, .types = kNotStream},
     .effect = &QueueSettings::message_ttl_ms},
    {.name = "x-dead-letter-exchange",
     .argument = {.value = kText, .types = kNotStream},
     .policy = {.value = kText, .what = "dead letter exchange name", .types = kNotStream},
     .effect = &QueueSettings::dead_letter_exchange,
     .is_name = true},
    {.name = "x-dead-letter-routing-key",
     .argument =
         {.value = kText,
          .types = kNotStream,
          .refusal = "routing_key_but_no_dlx_defined",
          .needs = "x-dead-letter-exchange"},
     .policy = {.value = kText, .what = "dead letter routing key", .types = kNotStream},
     .effect = &QueueSettings::dead_letter_routing_key,
     .is_name = true},
    {.name = "x-dead-letter-strategy",
     .argument =
         {.value = kStrategy, .types = QueueTypes::quorum, .refusal = "invalid_dlx_strategy"},
     .policy = {.value = kStrategy, .what = "dead letter strategy", .types = kNotStream},
     .effect = read_strategy},
    {.name = "x-max-length",
     .argument = {.value = kCount, .types = kNotStream},
     .policy =
         {.value = kCount, .what = "maximum length", .for_operators = true, .types = kNotStream},
     .effect = &QueueSettings::max_length},
    {.name = "x-max-length-bytes",
     .argument = {.value = kCount, .advice = "use an integer from 0 on"},
     .policy = {.value = kCount, .what = "maximum length in bytes", .for_operators = true},
     .effect = &QueueSettings::max_length_bytes},
    {.name = "x-max-in-memory-length",
     .argument = {.value = kCount, .types = QueueTypes::quorum},
     .policy =
         {.value = kCount,
          .what = "maximum memory in bytes",
          .for_operators = true,
          .types = kNotStream},
     .effect = kNoEffect},
    {.name = "x-max-in-memory-bytes",
     .argument = {.value = kCount, .types = QueueTypes::quorum},
     .policy =
         {.value = kCount,
          .what = "maximum memory in bytes",
          .for_operators = true,
          .types = kNotStream},
     .effect = kNoEffect},
    {.name = "x-max-priority",
     .argument =
         {.value = in_range(0, 255),
          .types = QueueTypes::classic,
          .refusal = "{max_value_exceeded,{}}"},
     .effect = &QueueSettings::max_priority},
    {.name = "x-overflow",
     .argument = {.value = kOverflow, .types = kNotStream, .refusal = "invalid_overflow"},
     .policy =
         {.value = kOverflow, .what = "overflow value", .for_operators = true, .types = kNotStream},
     .effect = read_overflow},
    {.name = "x-queue-mode",
     .argument =
         {.value = kMode,
          .types = QueueTypes::classic,
          .refusal = "\"unsupported queue mode '{}'\""},
     .policy = {.value = kMode, .what = "queue-mode value", .types = QueueTypes::classic},
     .effect = kNoEffect},
    {.name = "x-queue-version",
     .argument =
         {.value = in_range(1, 2),
          .types = QueueTypes::classic,
          .refusal = "\"unsupported queue version '{}'\""},
     .policy =
         {.value = kCount,
          .what = "queue-version value",
          .for_operators = true,
          .types = kNotStream},
     .effect = kNoEffect},
    {.name = "x-single-active-consumer",
     .argument = {.value = kBoolean, .types = kNotStream},
     .effect = &QueueSettings::single_active_consumer},
    {.name = "x-quorum-initial-group-size",
     .argument = {.value = kPositive, .types = QueueTypes::quorum},
     .effect = kNoEffect},
    {.name = "x-max-age",
     .argument =
         {.value = {ValueType::age},
          .types = QueueTypes::stream,
          .refusal = "invalid_max_age",
          .advice = "use a string with a positive integer and one of Y M D h m s, such as 7D"},
     .policy = {.value = kText, .what = "max age", .types = QueueTypes::stream},
     .effect = read_max_age},
    {.name = "x-stream-max-segment-size-bytes",
     .argument =
         {.value = in_range(0, 3'000'000'000),
          .types = QueueTypes::stream,
          .refusal = "Exceeded max value for x-stream-max-segment-size-bytes",
          .advice = "use an integer from 0 to 3000000000"},
     .policy = {.value = kCount, .what = "segment size", .types = QueueTypes::stream},
     .effect = &QueueSettings::segment_bytes},
    // Filters are exact, so they have no size.
    {.name = "x-stream-filter-size-bytes",
     .argument =
         {.value = in_range(16, 255),
          .types = QueueTypes::stream,
          .refusal = "Invalid value for  x-stream-filter-size-bytes",
          .compared = false,
          .advice = "use an integer from 16 to 255"},
     .policy = {.value = in_range(16, 255), .what = "filter size", .types = QueueTypes::stream},
     .effect = kNoEffect},
    {.name = "x-stream-initial-offset",
     .argument =
         {.value = in_range(0, (std::int64_t{1} << 62) - 1),
          .types = QueueTypes::stream,
          .refusal = "Exceeded max value for x-stream-initial-offset",
          .advice = "use an integer from 0 to 2^62 - 1"},
     .effect = &QueueSettings::initial_offset},
    {.name = "x-initial-cluster-size",
     .argument =
         {.value = kPositive, .types = QueueTypes::stream, .advice = "use an integer from 1 on"},
     .policy = {.value = kCount, .what = "initial cluster size", .types = QueueTypes::stream},
     .effect = kNoEffect},
    {.name = "x-queue-master-locator",
     .argument = {.value = kAnything, .types = QueueTypes::classic},
     .policy =
         {.value = kText,
          .what = "queue-master-locator value",
          .for_operators = true,
          .types = QueueTypes::classic},
     .effect = read_locator},
    {.name = "x-queue-leader-locator",
     .argument =
         {.value = one_of({"client-local", "balanced", "random", "least-leaders"}),
          .refusal = "invalid_queue_locator_arg",
          .advice = "use client-local or balanced"},
     .policy =
         {.value = one_of({"client-local", "balanced"}),
          .what = "queue leader locator value",
          .types = QueueTypes::not_classic},
     .effect = read_locator},
    {.name = "x-delivery-limit",
     .argument = {.value = kAnything, .types = kNotStream},
     .policy =
         {.value = {ValueType::integer, std::numeric_limits<std::int64_t>::min()},
          .what = "delivery limit",
          .for_operators = true,
          .types = kNotStream},
     .effect = &QueueSettings::delivery_limit},

    // The following come from later RabbitMQ versions or are Leveret's own. RabbitMQ 3.10 accepts
    // them like any unknown argument.
    {.name = "x-consumer-timeout",
     .policy = {.value = kCount, .what = "consumer timeout"},
     .effect = &QueueSettings::consumer_timeout_ms},
    {.name = "x-poison-returns",
     .policy = {.value = kCount, .what = "number of returns", .types = kNotStream},
     .effect = &QueueSettings::poison_returns_max},
    // A redeclare may leave out the next eight arguments, but not ask for what the queue lacks.
    {.name = "x-delayed-retry-type",
     .argument =
         {.value = kRetry,
          .types = kNotStream,
          .refusal = "invalid_delayed_retry_type",
          .fallback = "disabled",
          .compared = false},
     .policy =
         {.value = kRetry,
          .what = "delayed retry type",
          .for_operators = true,
          .types = kNotStream},
     .effect = read_retry},
    {.name = "x-delayed-retry-min",
     .argument = {.value = in_range(0, kTimeMaxMs), .types = kNotStream, .compared = false},
     .policy =
         {.value = in_range(0, kTimeMaxMs),
          .what = "delayed retry minimum",
          .for_operators = true,
          .types = kNotStream},
     .effect = &QueueSettings::retry_min_ms},
    {.name = "x-delayed-retry-max",
     .argument = {.value = in_range(0, kTimeMaxMs), .types = kNotStream, .compared = false},
     .policy =
         {.value = in_range(0, kTimeMaxMs),
          .what = "delayed retry maximum",
          .for_operators = true,
          .types = kNotStream},
     .effect = &QueueSettings::retry_max_ms},
    {.name = "x-delayed-retry-backoff",
     .argument =
         {.value = kBackoff,
          .types = kNotStream,
          .refusal = "use linear or exponential",
          .fallback = "linear",
          .compared = false},
     .policy = {.value = kBackoff, .what = "delayed retry backoff", .types = kNotStream},
     .effect = read_backoff},
    {.name = "x-message-deduplication",
     .argument = {.value = kBoolean, .types = kNotStream, .compared = false},
     .policy =
         {.value = kBoolean,
          .what = "deduplication flag",
          .types = kNotStream,
          .is_of_deduplication = true},
     .effect = &QueueSettings::deduplicates},
    {.name = "x-deduplication-header",
     .argument = deduplication_option(kText),
     .policy =
         {.value = kText, .what = "header name", .types = kNotStream, .is_of_deduplication = true},
     .effect = &QueueSettings::deduplication_header},
    {.name = "x-cache-size",
     .argument = deduplication_option(kPositive),
     .policy =
         {.value = kPositive,
          .what = "cache size",
          .types = kNotStream,
          .is_of_deduplication = true},
     .effect = &QueueSettings::cache_size},
    {.name = "x-cache-ttl",
     .argument = deduplication_option(in_range(1, kTimeMaxMs)),
     .policy =
         {.value = in_range(1, kTimeMaxMs),
          .what = "cache TTL",
          .types = kNotStream,
          .is_of_deduplication = true},
     .effect = &QueueSettings::cache_ttl_ms},

    // Only policies have the following keys.
    {.name = "target-group-size",
     .policy =
         {.value = kPositive,
          .what = "target group size",
          .for_operators = true,
          .types = QueueTypes::quorum},
     .effect = kNoEffect},
    {.name = "member-placement-tag",
     .policy =
         {.value = kText,
          .what = "member placement tag",
          .for_operators = true,
          .types = QueueTypes::quorum},
     .effect = kNoEffect},
    {.name = "consumer-disconnected-timeout",
     .policy = {.value = kCount, .what = "consumer disconnected timeout"},
     .effect = kNoEffect},
    {.name = "alternate-exchange",
     .policy = {.value = kText, .what = "alternate exchange name"},
     .effect = &Exchange::alternate,
     .is_name = true},
    // The core ignores these three keys. broker/links starts federation links for them.
    {.name = "federation-upstream",
     .policy = {.value = kText, .what = "federation upstream name"},
     .effect = kNoEffect},
    {.name = "federation-upstream-set",
     .policy = {.value = kText, .what = "federation upstream set name"},
     .effect = kNoEffect},
    {.name = "federation-upstream-pattern",
     .policy = {.value = kText, .what = "federation upstream pattern"},
     .effect = kNoEffect},
    {.name = "ha-mode",
     .policy =
         {.value = one_of({"all", "exactly", "nodes"}),
          .what = "ha-mode value",
          .types = QueueTypes::classic},
     .effect = kNoEffect},
    {.name = "ha-params",
     .policy = {.value = kAnything, .what = "ha-params value", .types = QueueTypes::classic},
     .effect = kNoEffect},
    {.name = "ha-promote-on-failure",
     .policy =
         {.value = kPromotion, .what = "ha-promote-on-failure value", .types = QueueTypes::classic},
     .effect = kNoEffect},
    {.name = "ha-promote-on-shutdown",
     .policy =
         {.value = kPromotion,
          .what = "ha-promote-on-shutdown value",
          .types = QueueTypes::classic},
     .effect = kNoEffect},
    {.name = "ha-sync-batch-size",
     .policy =
         {.value = kPositive, .what = "ha-sync-batch-size value", .types = QueueTypes::classic},
     .effect = kNoEffect},
    {.name = "ha-sync-mode",
     .policy =
         {.value = one_of({"manual", "automatic"}),
          .what = "ha-sync-mode value",
          .types = QueueTypes::classic},
     .effect = kNoEffect},
};

}  // namespace

bool ValueRule::has_type(const amqp::FieldValue& value) const {
    switch (type) {
        case ValueType::none:
            return false;
        case ValueType::anything:
            return true;
        case ValueType::integer:
            return value.integer().has_value();
        case ValueType::text:
        case ValueType::age:
            return value.tag == 'S';
        case ValueType::boolean:
            return value.boolean().has_value();
    }
    return false;
}

bool ValueRule::allows(const amqp::FieldValue& value) const {
    if (!has_type(value)) return false;
    if (type == ValueType::integer) return *value.integer() >= min && *value.integer() <= max;
    if (type == ValueType::age) return parse_age(*value.string()).has_value();
    if (type != ValueType::text || words.front().empty()) return true;
    const ByteView text = *value.string();
    return !text.empty() && std::find(words.begin(), words.end(), text) != words.end();
}

std::span<const QueueArgument> queue_arguments() { return kQueueArguments; }

const QueueArgument* find_policy_key(ByteView key) {
    const auto* const found = std::find_if(
        std::begin(kQueueArguments), std::end(kQueueArguments), [&](const QueueArgument& one) {
            return one.policy.value.exists() &&
                   (one.policy_key() == key || (one.policy.is_of_deduplication && one.name == key));
        });
    return found == std::end(kQueueArguments) ? nullptr : found;
}

std::optional<ByteView> find_deduplication_key(const amqp::Table& table) {
    for (const auto& [name, value] : table.view()) {
        const QueueArgument* const row = find_policy_key(name);
        const bool is_off =
            row && row->argument.value.type == ValueType::boolean && value.boolean() == false;
        if (row && row->policy.is_of_deduplication && !is_off) return ByteView(name);
    }
    return std::nullopt;
}

bool holds_long_name(const amqp::TableView::Entry& entry) {
    if (ShortView::of(entry.second.string().value_or(""))) return false;
    return std::ranges::any_of(queue_arguments(), [&](const QueueArgument& row) {
        return row.is_name && (entry.first == row.name || entry.first == row.policy_key());
    });
}

amqp::Table with_names_cut(const amqp::Table& table) {
    amqp::Table out;
    for (const auto& entry : table.view()) {
        amqp::FieldValue value = entry.second;
        if (holds_long_name(entry)) value.raw = ShortView::cut(value.raw);
        out.add_value(entry.first, value);
    }
    return out;
}

bool changes_only_expiry(const amqp::Table& after, const amqp::Table& before) {
    const auto split = [](const amqp::Table& arguments) {
        std::pair<std::optional<std::int64_t>, amqp::Table> out;
        for (const auto& [name, value] : arguments.view()) {
            if (name == "x-expires")
                out.first = value.integer();
            else
                out.second.add_value(name, value);
        }
        out.second = amqp::sorted_by_name(out.second.view());
        return out;
    };
    const auto [new_expiry, new_rest] = split(after);
    const auto [old_expiry, old_rest] = split(before);
    return new_expiry != old_expiry && new_rest == old_rest;
}

bool replaces_arguments(const amqp::Table& after, const amqp::Table& before) {
    return after != before &&
           (after == with_names_cut(before) || changes_only_expiry(after, before));
}

QueueType declared_type(const amqp::Table& arguments) {
    const auto type = arguments.find("x-queue-type");
    const ByteView name = type ? type->string().value_or("") : "";
    if (name == "stream") return QueueType::stream;
    return name == "quorum" ? QueueType::quorum : QueueType::classic;
}

std::optional<std::uint64_t> parse_age(ByteView text) {
    constexpr ByteView kUnits = "smhDMY";
    constexpr std::uint64_t kSeconds[] = {1, 60, 3600, 86'400, 2'592'000, 31'536'000};
    // A century is as good as any longer age, and no timer overflows with it.
    constexpr std::uint64_t kSecondsMax = 100 * kSeconds[5];
    const std::size_t unit = text.empty() ? ByteView::npos : kUnits.find(text.back());
    if (unit == ByteView::npos) return std::nullopt;
    std::uint64_t count = 0;
    const auto [end, error] = std::from_chars(text.data(), &text.back(), count);
    if (error != std::errc() || end != &text.back() || count == 0) return std::nullopt;
    return std::min(count, kSecondsMax / kSeconds[unit]) * kSeconds[unit] * 1000;
}

}  // namespace lvt::broker
