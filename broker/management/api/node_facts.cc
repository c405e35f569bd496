#include "broker/management/api/node_facts.h"

#include "broker/management/json/json_values.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

namespace lvt::broker {
namespace {

namespace json = boost::json;

std::uint64_t number(const json::object& from, std::string_view key) {
    const json::value* const value = from.if_contains(key);
    boost::system::error_code error;
    const auto out = value ? value->to_number<std::uint64_t>(error) : 0;
    return error ? 0 : out;
}

std::string fact_text(const json::object& from, std::string_view key) {
    const json::value* const value = from.if_contains(key);
    return value && value->is_string() ? std::string(value->get_string()) : std::string();
}

bool is_set(const json::object& from, std::string_view key) {
    const json::value* const value = from.if_contains(key);
    return value && value->is_bool() && value->get_bool();
}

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

const json::array& fact_list(const json::object& from, std::string_view key) {
    static const json::array none;
    const json::value* const value = from.if_contains(key);
    return value && value->is_array() ? value->get_array() : none;
}

void encode_storage_facts(const ToldFacts& facts, json::object& out) {
    json::array commits;
    for (const auto& [id, commit] : facts.commits)
        commits.push_back(json::object{{"node", id}, {"start", commit.start}, {"lsn", commit.lsn}});
    out["commits"] = std::move(commits);
    out["storage_problems"] = json_texts(facts.storage_problems);
    out["disk_stalled"] = facts.disk_stalled;
    out["damaged"] = facts.is_damaged;
    out["copying"] = facts.is_copying;
    out["message_clock"] = facts.message_clock_ms;
    out["message_clock_in_use"] = facts.message_clock_in_use;
}

void decode_storage_facts(const json::object& from, ToldFacts& out) {
    for (const json::value& one : fact_list(from, "commits")) {
        if (const json::object* const row = one.if_object())
            out.commits[number(*row, "node")] = {number(*row, "start"), number(*row, "lsn")};
    }
    for (const json::value& one : fact_list(from, "storage_problems"))
        if (one.is_string()) out.storage_problems.emplace_back(one.get_string());
    out.disk_stalled = is_set(from, "disk_stalled");
    out.is_damaged = is_set(from, "damaged");
    out.is_copying = is_set(from, "copying");
    out.message_clock_ms = number(from, "message_clock");
    out.message_clock_in_use = is_set(from, "message_clock_in_use");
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
        {"clock", facts.clock_ms},
        {"product", facts.product},
        {"version", facts.version},
        {"links", json::array(facts.links.begin(), facts.links.end())},
        {"feature_level", facts.feature_level},
        {"knows_shards", facts.knows_shards},
        {"replicates_by_policy", facts.replicates_by_policy}};
    for (const Number& one : kNumbers) out[one.key] = facts.*one.member;
    encode_storage_facts(facts, out);
    return json::serialize(out);
}

std::optional<ToldFacts> decode_node_facts(std::string_view text_given) {
    boost::system::error_code error;
    const json::value value = json::parse(text_given, error);
    const json::object* const from = error ? nullptr : value.if_object();
    if (!from) return std::nullopt;
    ToldFacts out;
    const json::value* const listeners = from->if_contains("listeners");
    for (const json::value& one :
         listeners && listeners->is_array() ? listeners->get_array() : json::array()) {
        if (!one.is_object()) continue;
        const json::object& row = one.get_object();
        out.listeners.push_back(
            {fact_text(row, "protocol"),
             fact_text(row, "address"),
             static_cast<std::uint16_t>(number(row, "port"))});
    }
    for (const Number& one : kNumbers) out.*one.member = number(*from, one.key);
    out.pid = static_cast<std::int64_t>(number(*from, "pid"));
    out.processors = static_cast<unsigned>(number(*from, "processors"));
    out.memory_alarm = is_set(*from, "mem_alarm");
    out.disk_alarm = is_set(*from, "disk_alarm");
    out.accepts_clients = is_set(*from, "accepts_clients");
    out.under_maintenance = is_set(*from, "under_maintenance");
    out.clock_ms = number(*from, "clock");
    decode_storage_facts(*from, out);
    out.product = fact_text(*from, "product");
    out.version = fact_text(*from, "version");
    if (const json::value* const links = from->if_contains("links"); links && links->is_array()) {
        for (const json::value& one : links->get_array()) {
            const auto id = one.to_number<std::uint64_t>(error);
            if (!error) out.links.push_back(id);
        }
    }
    out.feature_level = number(*from, "feature_level");
    out.knows_shards = is_set(*from, "knows_shards");
    out.replicates_by_policy = is_set(*from, "replicates_by_policy");
    return out;
}

}  // namespace lvt::broker
