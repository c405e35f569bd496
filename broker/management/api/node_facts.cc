#include "broker/management/api/node_facts.h"

#include "broker/management/json/json_values.h"
#include "protocol/base/json_fields.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

namespace lvt::broker {
namespace {

namespace json = boost::json;

struct Number {
    std::string_view key;
    std::uint64_t NodeFacts::*member;
};
constexpr Number kNumbers[] = {
    {"uptime", &NodeFacts::uptime_ms},
    {"mem_used", &NodeFacts::memory_bytes},
    {"mem_limit", &NodeFacts::memory_limit_bytes},
    {"disk_free", &NodeFacts::disk_free_bytes},
    {"disk_free_limit", &NodeFacts::disk_free_limit_bytes},
    {"fd_used", &NodeFacts::files_open},
    {"fd_total", &NodeFacts::files_max},
};

void encode_storage_facts(const ToldFacts& facts, json::object& out) {
    json::array commits;
    for (const auto& [id, commit] : facts.commits)
        commits.push_back(json::object{{"node", id}, {"start", commit.start}, {"lsn", commit.lsn}});
    out["commits"] = std::move(commits);
    out["storage_problems"] = json_texts(facts.storage_problems);
    out["disk_stalled"] = facts.disk_stalled;
    out["damaged"] = facts.is_damaged;
    out["leaving"] = facts.is_leaving;
    out["copying"] = facts.is_copying;
    out["message_clock"] = facts.message_clock_ms;
    out["message_clock_in_use"] = facts.message_clock_in_use;
}

void decode_storage_facts(const json::object& from, ToldFacts& out) {
    for (const json::value& one : array_field(from, "commits")) {
        if (const json::object* const row = one.if_object())
            out.commits[count_field(*row, "node")] = {
                count_field(*row, "start"), count_field(*row, "lsn")};
    }
    for (const json::value& one : array_field(from, "storage_problems"))
        if (one.is_string()) out.storage_problems.emplace_back(one.get_string());
    out.disk_stalled = is_true_field(from, "disk_stalled");
    out.is_damaged = is_true_field(from, "damaged");
    out.is_leaving = is_true_field(from, "leaving");
    out.is_copying = is_true_field(from, "copying");
    out.message_clock_ms = count_field(from, "message_clock");
    out.message_clock_in_use = is_true_field(from, "message_clock_in_use");
}

std::vector<std::uint64_t> fact_ids(const json::object& from, std::string_view key) {
    std::vector<std::uint64_t> ids;
    for (const json::value& one : array_field(from, key)) {
        boost::system::error_code error;
        const auto id = one.to_number<std::uint64_t>(error);
        if (!error) ids.push_back(id);
    }
    return ids;
}

}  // namespace

bool needs_this_node(const std::vector<MemberFacts>& members) {
    std::size_t voters = 0;
    std::size_t others = 0;
    bool votes = false;
    for (const MemberFacts& one : members) {
        if (!one.voter) continue;
        ++voters;
        votes = votes || one.itself;
        if (one.running && !one.itself) ++others;
    }
    return votes && others <= voters / 2;
}

json::array alarm_rows(const std::vector<MemberFacts>& members) {
    json::array rows;
    for (const MemberFacts& one : members) {
        if (!one.running || !one.facts) continue;
        const auto add = [&](const char* resource) {
            rows.push_back(json::object{{"node", one.name}, {"resource", resource}});
        };
        if (one.facts->memory_alarm) add("memory");
        if (one.facts->disk_alarm) add("disk");
    }
    return rows;
}

std::string encode_node_facts(const ToldFacts& facts) {
    json::array listeners;
    for (const ListeningAt& one : facts.listeners)
        listeners.push_back(
            json::object{{"protocol", one.protocol}, {"address", one.address}, {"port", one.port}});
    json::object out{
        {"listeners", std::move(listeners)},
        {"pid", facts.pid},
        {"processors", facts.processors},
        {"mem_alarm", facts.memory_alarm},
        {"disk_alarm", facts.disk_alarm},
        {"accepts_clients", facts.accepts_clients},
        {"under_maintenance", facts.under_maintenance},
        {"login_problems", json_texts(facts.login_problems)},
        {"clock", facts.clock_ms},
        {"product", facts.product},
        {"version", facts.version},
        {"leveret_version", facts.leveret_version}};
    for (const Number& one : kNumbers) out[one.key] = facts.*one.member;
    encode_storage_facts(facts, out);
    out["diverged_shards"] =
        json::array(facts.diverged_shards.begin(), facts.diverged_shards.end());
    out["dispensable"] = json::array(facts.dispensable.begin(), facts.dispensable.end());
    out["complete_shards"] =
        json::array(facts.complete_shards.begin(), facts.complete_shards.end());
    return json::serialize(out);
}

std::optional<ToldFacts> decode_node_facts(std::string_view text_given) {
    boost::system::error_code error;
    const json::value value = json::parse(text_given, error);
    const json::object* const from = error ? nullptr : value.if_object();
    if (!from) return std::nullopt;
    ToldFacts out;
    for (const json::value& one : array_field(*from, "login_problems"))
        if (one.is_string()) out.login_problems.emplace_back(one.get_string());
    for (const json::value& one : array_field(*from, "listeners")) {
        if (!one.is_object()) continue;
        const json::object& row = one.get_object();
        out.listeners.push_back(
            {string_field(row, "protocol"),
             string_field(row, "address"),
             static_cast<std::uint16_t>(count_field(row, "port"))});
    }
    for (const Number& one : kNumbers) out.*one.member = count_field(*from, one.key);
    out.pid = static_cast<std::int64_t>(count_field(*from, "pid"));
    out.processors = static_cast<unsigned>(count_field(*from, "processors"));
    out.memory_alarm = is_true_field(*from, "mem_alarm");
    out.disk_alarm = is_true_field(*from, "disk_alarm");
    out.accepts_clients = is_true_field(*from, "accepts_clients");
    out.under_maintenance = is_true_field(*from, "under_maintenance");
    out.clock_ms = count_field(*from, "clock");
    decode_storage_facts(*from, out);
    out.product = string_field(*from, "product");
    out.version = string_field(*from, "version");
    out.leveret_version = string_field(*from, "leveret_version");
    out.diverged_shards = fact_ids(*from, "diverged_shards");
    out.dispensable = fact_ids(*from, "dispensable");
    out.complete_shards = fact_ids(*from, "complete_shards");
    return out;
}

}  // namespace lvt::broker
