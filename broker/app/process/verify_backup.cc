#include "broker/app/process/verify_backup.h"

#include "broker/app/process/scratch_store.h"
#include "broker/core/api/nested_json.h"
#include "broker/core/topology/topology.h"
#include "broker/ctl/ctl_output.h"
#include "broker/management/json/json_values.h"
#include "broker/node/backup_staging.h"
#include "broker/node/node_parts.h"
#include "protocol/base/json_fields.h"
#include "storage/durable_file.h"
#include "storage/owned_entries.h"
#include "storage/posix_fs.h"

#include <boost/json/serialize.hpp>

#include <iostream>
#include <map>
#include <set>
#include <tuple>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::uint64_t kGapsBytesMax = std::uint64_t{256} * 1024 * 1024;

/// Returns what `ctl backup` has recorded, or an empty object if it found no gaps.
Result<json::object> read_gaps(const std::filesystem::path& backup) {
    storage::PosixFs files;
    LVT_TRY_ASSIGN(
        const auto text, storage::peek_file(files, backup / kBackupGapsFile, kGapsBytesMax));
    if (!text) return json::object();
    json::value gaps = parse_nested_json(*text);
    if (gaps.is_object()) return std::move(gaps.get_object());
    return Error{ErrorKind::corrupt, fmt::format("'{}' is damaged", kBackupGapsFile)};
}

/// Lists the durable queues. The messages in a delaying exchange have the type "delayed". The
/// number of messages is null for a queue that only other nodes had. A queue is `partial` if the
/// backup has some of its messages, but may lack others.
json::object describe_contents(const Topology& topology, const json::object& gaps) {
    std::map<std::tuple<Bytes, Bytes, Bytes>, std::uint64_t> counts;
    topology.for_each_entry([&counts](const QueueEntry& queue) {
        const QueueRecord* const record = queue.record();
        if (!queue.persistent || record == nullptr) return;
        const Exchange* const delays = queue.delays_for;
        counts[{
            queue.vhost->name(),
            delays ? delays->name() : queue.name,
            Bytes(delays ? "delayed" : queue_type_name(queue.settings.type))}] += record->count();
    });
    const auto queues_in = [&gaps](const char* list) {
        std::set<std::pair<Bytes, Bytes>> names;
        for (const json::value& queue : array_field(gaps, list))
            names.emplace(string_field(queue, "vhost"), string_field(queue, "name"));
        return names;
    };
    const auto missing = queues_in("missing_queues");
    const auto incomplete = queues_in("incomplete_queues");
    json::array queues;
    std::uint64_t messages = 0;
    for (const auto& [key, count] : counts) {
        const auto& [vhost, name, type] = key;
        const bool is_missing = count == 0 && missing.contains({vhost, name});
        const bool has_gap = missing.contains({vhost, name}) || incomplete.contains({vhost, name});
        messages += count;
        queues.push_back(
            json::object{
                {"vhost", json_text(vhost)},
                {"name", json_text(name)},
                {"type", type},
                {"messages", is_missing ? json::value() : json::value(count)},
                {"partial", has_gap && !is_missing}});
    }
    return {
        {"vhosts", topology.vhosts().size()},
        {"users", topology.users().size()},
        {"messages", messages},
        {"complete", gaps.empty() || is_true_field(gaps, "complete")},
        {"queues", std::move(queues)}};
}

Result<void> check_marks(const std::filesystem::path& backup) {
    // An operator creates such a file to open a journal without its damaged commits.
    if (const auto names = storage::OwnedEntries(backup).list_in("journal"); names.has_value())
        for (const std::string& name : *names)
            if (name.starts_with("without-"))
                return Error{ErrorKind::corrupt, "it has lost the commits of journal/" + name};
    return {};
}

/// Opens a copy as a broker does, but without ports.
Result<json::object> open_copy(const VerifyArguments& arguments) {
    LVT_TRY(check_marks(arguments.backup));
    LVT_TRY_ASSIGN(const json::object gaps, read_gaps(arguments.backup));
    ScratchStore copy;
    LVT_TRY(copy.create(arguments.backup, arguments.scratch));
    LVT_TRY_ASSIGN(ApplicationOptions options, copy.broker_options());
    NodeParts node(std::move(options), [](const Error&) {});
    LVT_TRY(node.make_core(1));
    LVT_TRY(node.recover());
    if (const auto problems = node.storage_watch->problems(); !problems.empty())
        return Error{ErrorKind::corrupt, problems.front()};
    return describe_contents(node.core->topology(), gaps);
}

}  // namespace

int run_verify(const VerifyArguments& arguments, bool as_json) {
    const Result<json::object> contents = open_copy(arguments);
    if (contents.has_error()) {
        std::cerr << fmt::format(
            "leveret: cannot verify {}: {}\n", arguments.backup.string(), contents.error().message);
        return 1;
    }
    if (as_json) {
        std::cout << json::serialize(*contents) << '\n';
        return 0;
    }
    json::array queues = array_field(*contents, "queues");
    for (json::value& queue : queues) {
        json::value& count = queue.at("messages");
        if (count.is_null()) count = "on other nodes";
        if (queue.at("partial").as_bool()) count = json::serialize(count) + " (only a part)";
    }
    print_rows(std::cout, queues, {"vhost", "name", "type", "messages"}, {});
    std::cout << fmt::format(
        "The backup is intact. It has {} virtual host(s), {} user(s) and {} message(s).\n",
        count_field(*contents, "vhosts"),
        count_field(*contents, "users"),
        count_field(*contents, "messages"));
    if (!is_true_field(*contents, "complete"))
        std::cout << "It was made with --allow-incomplete, and may lack confirmed data.\n";
    return 0;
}

}  // namespace lvt::broker
