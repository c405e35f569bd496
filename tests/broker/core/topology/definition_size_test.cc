// Compares the size that each kind of definition is charged with what the allocator reports.
#include "broker/core/topology/definition_size.h"

#include "broker/core/topology/topology.h"
#include "broker/core/topology/vhost_parameter.h"

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <malloc.h>

#include <functional>

namespace lvt::broker {
namespace {

constexpr int kDefinitions = 500;

struct DefinitionKind {
    const char* name;
    /// Returns the commands that create the definition with this number.
    std::function<std::vector<MetadataCommand>(int)> make;
};

// NOLINTNEXTLINE(readability-identifier-naming): GoogleTest dictates the name.
void PrintTo(const DefinitionKind& kind, std::ostream* out) { *out << kind.name; }

Bytes name_of_number(int number, std::size_t length = 0) {
    return fmt::format("n{:-<{}}", number, length);
}

PutQueue queue_named(Bytes name, int number, amqp::Table arguments = {}) {
    PutQueue queue;
    queue.vhost = "/";
    queue.name = std::move(name);
    queue.uid = storage::QueueUid(static_cast<std::uint64_t>(number) + 2);
    queue.durable = true;
    queue.arguments = std::move(arguments);
    return queue;
}

PutBinding binding_to_queue(Bytes source, Bytes key, amqp::Table arguments = {}) {
    return {"/", std::move(source), true, "q", std::move(key), std::move(arguments)};
}

amqp::Table note(std::size_t bytes) { return amqp::Table().add_string("note", Bytes(bytes, 'n')); }

PutPolicy dead_letter_policy(Bytes vhost, Bytes name, Bytes pattern) {
    const auto definition = amqp::Table().add_string("dead-letter-exchange", Bytes(200, 'x'));
    return {std::move(vhost), std::move(name), false, std::move(pattern), "all", 0, definition};
}

std::vector<DefinitionKind> definition_kinds() {
    using Commands = std::vector<MetadataCommand>;
    return {
        {"Queue", [](int n) { return Commands{queue_named(name_of_number(n), n)}; }},
        {"QueueWithLongName",
         [](int n) { return Commands{queue_named(name_of_number(n, 250), n)}; }},
        {"QueueWithArguments",
         [](int n) { return Commands{queue_named(name_of_number(n), n, note(5000))}; }},
        {"QueueWithPolicy",
         [](int n) {
             Commands commands{queue_named(name_of_number(n), n)};
             if (n == 0) commands.emplace_back(dead_letter_policy("/", "p", ""));
             return commands;
         }},
        {"Exchange",
         [](int n) {
             return Commands{PutExchange{"/", name_of_number(n), "topic", true, false, false, {}}};
         }},
        {"FanoutBinding",
         [](int n) { return Commands{binding_to_queue("amq.fanout", name_of_number(n))}; }},
        {"DirectBinding",
         [](int n) { return Commands{binding_to_queue("amq.direct", name_of_number(n, 100))}; }},
        {"HeadersBinding",
         [](int n) {
             return Commands{binding_to_queue("amq.headers", name_of_number(n), note(500))};
         }},
        {"TopicBindingWithSharedPrefix",
         [](int n) {
             return Commands{binding_to_queue("amq.topic", "a.b.c." + name_of_number(n))};
         }},
        {"TopicBindingWithOwnWords",
         [](int n) {
             return Commands{binding_to_queue("amq.topic", name_of_number(n) + ".a.b.c.d.e.f.g.h")};
         }},
        {"Vhost", [](int n) { return Commands{PutVhost{name_of_number(n)}}; }},
        {"User",
         [](int n) {
             return Commands{PutUser{name_of_number(n), Bytes(48, 'h'), {"management"}}};
         }},
        {"Permissions",
         [](int n) {
             return Commands{
                 PutUser{name_of_number(n), {}, {}},
                 PutPermissions{name_of_number(n), "/", "^(orders){200}$", "^amq\\.gen", ".*"}};
         }},
        {"TopicPermissions",
         [](int n) {
             return Commands{PutTopicPermissions{"u", "/", name_of_number(n), "^a", "^b"}};
         }},
        {"Policy",
         [](int n) { return Commands{dead_letter_policy("/", name_of_number(n), "^none")}; }},
        {"Parameter",
         [](int n) {
             return Commands{PutGlobalParameter{
                 *global_name({"/", "notes", name_of_number(n)}), Bytes(1000, '1')}};
         }},
    };
}

std::uint64_t allocated_bytes() {
    const auto info = ::mallinfo2();
    return info.uordblks + info.hblkhd;
}

class DefinitionSize : public testing::TestWithParam<DefinitionKind> {
protected:
    DefinitionSize() {
        apply({PutVhost{"/"}, PutUser{"u", {}, {}}, queue_named("q", -1)});
        for (int n = 0; n < kDefinitions; ++n)
            std::ranges::move(GetParam().make(n), std::back_inserter(commands));
    }

    void apply(const std::vector<MetadataCommand>& all) {
        for (const MetadataCommand& command : all) ASSERT_TRUE(topology.apply(command).has_value());
    }
    std::uint64_t predicted_bytes() const {
        AddedSize added(topology);
        for (const MetadataCommand& command : commands) added.add(command);
        return added.bytes();
    }

    Topology topology;
    std::vector<MetadataCommand> commands;
};

TEST_P(DefinitionSize, IsCloseToTheMeasuredOne) {
    const std::uint64_t charged_before = topology.definition_bytes();
    const std::uint64_t allocated_before = allocated_bytes();
    apply(commands);
    if (allocated_bytes() == allocated_before) GTEST_SKIP() << "a sanitizer has replaced malloc";
    // The peak is reached while a snapshot holds the commands and their encoding.
    std::vector<MetadataCommand> snapshot = topology.durable_commands();
    snapshot.shrink_to_fit();
    std::uint64_t encoded = 0;
    for (const MetadataCommand& command : snapshot) encoded += 4 + encode_metadata(command).size();

    const std::uint64_t measured = (allocated_bytes() - allocated_before + encoded) / kDefinitions;
    const std::uint64_t charged = (topology.definition_bytes() - charged_before) / kDefinitions;
    EXPECT_GE(charged, measured - measured / 20);
    EXPECT_LE(charged, measured + measured / 3);
}

TEST_P(DefinitionSize, IsPredictedBeforeTheChange) {
    const std::uint64_t before = topology.definition_bytes();
    const std::uint64_t predicted = predicted_bytes();
    apply(commands);
    EXPECT_EQ(topology.definition_bytes() - before, predicted);
    EXPECT_EQ(predicted_bytes(), 0u) << "the same definitions need no memory again";
}

TEST_P(DefinitionSize, IsReturnedByDeletion) {
    apply(commands);
    std::vector<MetadataCommand> deletions{DeleteQueue{"/", "q", {}}};
    for (const auto& [name, vhost] : topology.vhosts()) deletions.emplace_back(DeleteVhost{name});
    for (const auto& [name, user] : topology.users()) deletions.emplace_back(DeleteUser{name});
    for (const auto& [name, value] : topology.global_parameters())
        deletions.emplace_back(DeleteGlobalParameter{name});
    apply(deletions);
    EXPECT_EQ(topology.definition_bytes(), 0u);
}

INSTANTIATE_TEST_SUITE_P(
    Kinds, DefinitionSize, testing::ValuesIn(definition_kinds()),
    testing::PrintToStringParamName());

}  // namespace
}  // namespace lvt::broker
