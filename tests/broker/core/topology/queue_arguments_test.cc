#include "broker/core/topology/queue_arguments.h"

#include "broker/core/topology/argument_check.h"
#include "broker/core/topology/argument_rules.h"
#include "broker/core/topology/policy.h"
#include "broker/core/topology/topology.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

using amqp::Table;

/// Returns one table per sample value of `name`: a value of every type, and each word that the
/// rules allow.
std::vector<Table> samples(ByteView key, const QueueArgument& row) {
    const ShortView name = ShortView::asserted(key);
    std::vector<Table> out = {
        Table().add_long(name, 7),
        Table().add_long(name, 2),
        Table().add_bool(name, true),
        Table().add_string(name, "x"),
        Table().add_string(name, "min-masters"),
        Table().add_string(name, "7D"),
        Table().add_value(name, amqp::FieldValue())};
    for (const ValueRule& rule : {row.argument.value, row.policy.value}) {
        for (const ByteView word : rule.words) {
            if (!word.empty()) out.push_back(Table().add_string(name, word));
        }
    }
    return out;
}

amqp::FieldValue value_of(const Table& sample) { return sample.view().begin()->second; }

bool has_effect_on_queues(const QueueArgument& row) {
    return !std::holds_alternative<NoEffect>(row.effect) &&
           !std::holds_alternative<std::optional<ByteView> (Exchange::*)() const>(row.effect);
}

amqp::QueueDeclare declaration(QueueType type, const Table& arguments) {
    amqp::QueueDeclare out;
    out.durable = true;
    if (type == QueueType::quorum) out.arguments.add_string("x-queue-type", "quorum");
    for (const auto& [name, value] : arguments.view()) out.arguments.add_value(name, value);
    return out;
}

/// Returns the error text after "invalid arg 'NAME' for queue 'q' in vhost '/'", or an empty string
/// if the argument is accepted.
Bytes refusal(QueueType type, const QueueArgument& row, Table arguments) {
    if (!row.argument.needs.empty())
        arguments.add_string(ShortView::asserted(row.argument.needs), "x");
    const auto checked = check_queue_arguments(declaration(type, arguments), "q", "/");
    if (checked.has_value()) return {};
    const Bytes before = "invalid arg '" + Bytes(row.name) + "' for queue 'q' in vhost '/'";
    EXPECT_TRUE(checked.error().text.starts_with(before)) << checked.error().text;
    return checked.error().text.substr(before.size());
}

/// Returns the queue types that accept the argument.
std::vector<QueueType> types_of(const ArgumentRule& rule) {
    std::vector<QueueType> out;
    for (const QueueType type : {QueueType::classic, QueueType::quorum}) {
        if (contains(rule.types, type)) out.push_back(type);
    }
    return out;
}

Bytes refused_policy(const Table& definition, bool of_operator = false) {
    return fault_in_policy({"/", "p", of_operator, "", "all", 0, definition});
}

TEST(QueueArguments, EachEffectIsAnotherChangeOfTheSettings) {
    std::vector<QueueSettings> seen = {QueueSettings()};
    for (const QueueArgument& row : queue_arguments()) {
        std::vector<QueueSettings> by_argument;
        std::vector<QueueSettings> by_policy;
        for (const Table& sample : samples(row.name, row)) {
            const QueueSettings made = make_queue_settings(sample, {});
            if (made != QueueSettings()) by_argument.push_back(made);
        }
        for (const Table& sample : samples(row.policy_key(), row)) {
            const QueueSettings made = make_queue_settings({}, sample);
            if (made != QueueSettings()) by_policy.push_back(made);
        }
        EXPECT_EQ(!by_argument.empty(), has_effect_on_queues(row)) << row.name;
        EXPECT_EQ(!by_policy.empty(), has_effect_on_queues(row) && row.policy.value.exists())
            << row.name;
        // Classic and quorum queues have different names for one setting.
        if (row.name == "x-queue-master-locator") continue;
        for (const QueueSettings& made : by_argument) {
            EXPECT_EQ(std::count(seen.begin(), seen.end(), made), 0) << row.name;
        }
        seen.insert(seen.end(), by_argument.begin(), by_argument.end());
    }
}

TEST(QueueArguments, AWrongTypeIsRejectedWithRabbitMqsText) {
    for (const QueueArgument& row : queue_arguments()) {
        const ValueRule& rule = row.argument.value;
        if (!rule.exists() || row.policy.is_of_deduplication) continue;
        for (const QueueType type : types_of(row.argument)) {
            for (const Table& sample : samples(row.name, row)) {
                const amqp::FieldValue value = value_of(sample);
                if (rule.has_type(value) || row.name == "x-queue-type") continue;
                const Bytes type_name = value.type_name();
                EXPECT_EQ(
                    refusal(type, row, sample),
                    rule.type == ValueType::integer ? ": \"expected integer, got " + type_name + '"'
                                                    : ": {unacceptable_type," + type_name + '}')
                    << row.name;
            }
        }
    }
}

TEST(QueueArguments, AValueIsTakenWithinItsLimits) {
    for (const QueueArgument& row : queue_arguments()) {
        const ValueRule& rule = row.argument.value;
        if (row.policy.is_of_deduplication) continue;
        for (const QueueType type : types_of(row.argument)) {
            if (rule.type == ValueType::integer) {
                const auto refused = [&](std::int64_t value) {
                    return refusal(
                        type, row, Table().add_long(ShortView::asserted(row.name), value));
                };
                EXPECT_EQ(refused(rule.min), "") << row.name;
                EXPECT_EQ(refused(rule.max), "") << row.name;
                EXPECT_NE(refused(rule.min - 1), "") << row.name;
                EXPECT_EQ(refused(-5), ": {value_negative,-5}") << row.name;
                if (rule.max != std::numeric_limits<std::int64_t>::max()) {
                    EXPECT_NE(refused(rule.max + 1), "") << row.name;
                }
            } else if (!rule.words.front().empty() && row.name != "x-queue-type") {
                for (const Table& sample : samples(row.name, row)) {
                    EXPECT_EQ(refusal(type, row, sample).empty(), rule.allows(value_of(sample)));
                }
                // A row with words has a refusal too.
                EXPECT_GT(
                    refusal(type, row, Table().add_string(ShortView::asserted(row.name), "?"))
                        .size(),
                    2u);
                EXPECT_FALSE(row.argument.refusal.empty()) << row.name;
            }
        }
    }
}

TEST(QueueArguments, OtherTypesOfQueueRefuseThem) {
    for (const QueueArgument& row : queue_arguments()) {
        for (const QueueType type : {QueueType::classic, QueueType::quorum}) {
            if (!row.argument.value.exists() || contains(row.argument.types, type)) continue;
            EXPECT_EQ(
                refusal(type, row, Table().add_long(ShortView::asserted(row.name), 1)),
                type == QueueType::quorum ? " of queue type rabbit_quorum_queue"
                                          : " of queue type rabbit_classic_queue");
        }
    }
}

TEST(QueueArguments, ARedeclareMustBeEquivalent) {
    Topology topology;
    ASSERT_TRUE(topology.apply(PutVhost{"/"}).has_value());
    for (const QueueType type : {QueueType::classic, QueueType::quorum}) {
        const Bytes name = type == QueueType::quorum ? "quorum" : "classic";
        const Table plain = declaration(type, {}).arguments;
        ASSERT_TRUE(
            topology
                .apply(
                    PutQueue{"/", name, topology.next_queue_uid(), true, false, false, plain, {}})
                .has_value());
        const QueueEntry& queue = *topology.find_vhost("/")->find_queue(name);
        EXPECT_TRUE(check_equivalent(queue, declaration(type, {}), "/").has_value());
        for (const QueueArgument& row : queue_arguments()) {
            if (row.name == "x-queue-type") continue;
            const amqp::QueueDeclare other =
                declaration(type, Table().add_long(ShortView::asserted(row.name), 1));
            const auto same = check_equivalent(queue, other, "/");
            const bool has_effect = !std::holds_alternative<NoEffect>(row.effect);
            const bool compared = row.argument.value.exists() &&
                                  (row.argument.compared || has_effect) &&
                                  contains(row.argument.types, type);
            EXPECT_EQ(same.has_error(), compared) << row.name;
            const Bytes text = same.has_error() ? same.error().text : Bytes();
            EXPECT_EQ(text.starts_with("inequivalent arg '" + Bytes(row.name) + "' "), compared);
        }
    }
}

TEST(QueueArguments, AQueueWithoutATypeIsAClassicOne) {
    Topology topology;
    ASSERT_TRUE(topology.apply(PutVhost{"/"}).has_value());
    ASSERT_TRUE(topology.apply(PutQueue{"/", "q", topology.next_queue_uid(), true, false, false})
                    .has_value());
    const QueueEntry& queue = *topology.find_vhost("/")->find_queue("q");
    const auto redeclared = [&](ByteView type) {
        const Table arguments = Table().add_string("x-queue-type", type);
        return check_equivalent(queue, declaration(QueueType::classic, arguments), "/");
    };
    EXPECT_TRUE(redeclared("classic").has_value());
    EXPECT_EQ(
        redeclared("quorum").error().text,
        "inequivalent arg 'x-queue-type' for queue 'q' in vhost '/': received the value 'quorum' "
        "of type 'longstr' but current is none");
}

TEST(QueueArguments, PoliciesKnowTheirKeys) {
    for (const QueueArgument& row : queue_arguments()) {
        const PolicyRule& rule = row.policy;
        const ByteView key = row.policy_key();
        EXPECT_EQ(is_policy_key(key, false), rule.value.exists()) << key;
        EXPECT_EQ(is_policy_key(key, true), rule.for_operators) << key;
        if (!rule.value.exists()) continue;
        EXPECT_EQ(find_policy_key(key), &row) << "twice in the table";
        for (const Table& sample : samples(key, row)) {
            const Bytes wrong = refused_policy(sample);
            EXPECT_EQ(wrong.empty(), rule.value.allows(value_of(sample))) << key;
            EXPECT_EQ(wrong.ends_with(" is not a valid " + Bytes(rule.what)), !wrong.empty());
            EXPECT_EQ(refused_policy(sample, true) == wrong, rule.for_operators) << key;
        }
    }
}

}  // namespace
}  // namespace lvt::broker
