#include "broker/management/api/node_facts.h"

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
