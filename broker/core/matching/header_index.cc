#include "broker/core/matching/header_index.h"

#include "broker/core/matching/consistent_hash.h"
#include "protocol/base/byte_reader.h"

#include <algorithm>
#include <bit>

namespace lvt::broker {

namespace {

/// A binding without conditions is filed under this hash, which every message looks up.
constexpr std::uint64_t kNoCondition = 0;
/// An entry may have its own node and bucket in the map, and has a node in a set.
constexpr std::uint64_t kHeaderEntryBytes = 144;

std::optional<long double> number_of(const amqp::FieldValue& value) {
    if (const auto integer = value.integer()) return *integer;
    const char* const raw = value.raw.data();
    switch (value.tag) {
        case 'T':
            return load_big_endian<std::uint64_t>(raw);
        case 'd':
            return std::bit_cast<double>(load_big_endian<std::uint64_t>(raw));
        case 'f':
            return std::bit_cast<float>(load_big_endian<std::uint32_t>(raw));
        default:
            return std::nullopt;
    }
}

/// Returns the number in a message's header. RabbitMQ 4 reads a timestamp in milliseconds.
std::optional<long double> number_in_header(
    const amqp::FieldValue& value, bool integers_match_floats) {
    const std::optional<long double> number = number_of(value);
    return number && value.tag == 'T' && !integers_match_floats ? *number * 1000 : number;
}

/// Compares as Erlang does: numbers of all kinds by value, and strings of both kinds by bytes.
bool same_value(
    const amqp::FieldValue& expected, const amqp::FieldValue& actual, bool integers_match_floats) {
    const auto is_float = [](const amqp::FieldValue& one) {
        return one.tag == 'f' || one.tag == 'd';
    };
    if (!integers_match_floats && is_float(expected) != is_float(actual)) return false;
    const auto expected_number = number_of(expected);
    const auto actual_number = number_in_header(actual, integers_match_floats);
    if (expected_number || actual_number) return expected_number == actual_number;
    return (expected.tag == actual.tag || (expected.string() && actual.string())) &&
           expected.raw == actual.raw;
}

/// Values that same_value() finds equal have the same hash.
std::uint64_t hash_of_value(const amqp::FieldValue& value, std::optional<long double> number) {
    if (!number) return hash_of(value.raw);
    // Adding zero turns -0.0 into 0.0.
    return scramble(std::bit_cast<std::uint64_t>(static_cast<double>(*number) + 0.0));
}

/// Reads the arguments of a binding.
class HeaderConditions {
public:
    explicit HeaderConditions(amqp::TableView arguments) : arguments_(arguments) {
        const auto value = arguments.find("x-match");
        const ByteView mode = value ? value->string().value_or("all") : "all";
        is_any_ = mode.starts_with("any");
        counts_x_ = mode.ends_with("-with-x");
    }

    bool is_any() const { return is_any_; }

    std::vector<std::uint64_t> hashes() const {
        std::vector<std::uint64_t> all;
        for (const auto& [name, expected] : arguments_) {
            if (!is_condition(name)) continue;
            const std::uint64_t value =
                asks_for_presence(expected) ? 0 : hash_of_value(expected, number_of(expected));
            all.push_back(hash_of(name) + value);
        }
        if (all.empty()) all.push_back(kNoCondition);
        return all;
    }

    bool are_met(amqp::TableView headers, bool integers_match_floats) const {
        for (const auto& [name, expected] : arguments_) {
            if (!is_condition(name)) continue;
            const auto actual = headers.find(name);
            const bool is_met = actual && (asks_for_presence(expected) ||
                                           same_value(expected, *actual, integers_match_floats));
            if (is_met == is_any_) return is_met;
        }
        return !is_any_;
    }

private:
    static bool asks_for_presence(const amqp::FieldValue& value) { return value.tag == 'V'; }
    bool is_condition(ByteView name) const {
        return name != "x-match" && (counts_x_ || !name.starts_with("x-"));
    }

    amqp::TableView arguments_;
    bool is_any_ = false;
    bool counts_x_ = false;
};

HeaderConditions conditions_of(const Binding& binding) {
    return HeaderConditions(amqp::TableView(binding.first.arguments));
}

}  // namespace

std::uint64_t HeaderIndex::size_of(amqp::TableView arguments) {
    const HeaderConditions conditions(arguments);
    return kHeaderEntryBytes * (conditions.is_any() ? conditions.hashes().size() : 1);
}

void HeaderIndex::insert(const Binding& binding) {
    const HeaderConditions conditions = conditions_of(binding);
    std::vector<std::uint64_t> hashes = conditions.hashes();
    if (!conditions.is_any()) {
        const auto uses = [this](std::uint64_t hash) {
            const auto found = bindings_.find(hash);
            return found == bindings_.end() ? 0 : found->second.size();
        };
        hashes = {*std::ranges::min_element(hashes, {}, uses)};
    }
    for (const std::uint64_t hash : hashes) bindings_[hash].insert(&binding);
}

void HeaderIndex::erase(const Binding& binding) {
    for (const std::uint64_t hash : conditions_of(binding).hashes()) {
        const auto found = bindings_.find(hash);
        if (found == bindings_.end()) continue;
        found->second.erase(&binding);
        if (found->second.empty()) bindings_.erase(found);
    }
}

std::size_t HeaderIndex::match(
    amqp::TableView headers, bool integers_match_floats, std::vector<Destination>& out) const {
    std::vector<std::uint64_t> hashes{kNoCondition};
    for (const auto& [name, value] : headers) {
        const std::uint64_t presence = hash_of(name);
        hashes.push_back(presence);
        hashes.push_back(
            presence + hash_of_value(value, number_in_header(value, integers_match_floats)));
    }
    // A message that repeats a header must not multiply the candidates.
    std::ranges::sort(hashes);
    hashes.erase(std::unique(hashes.begin(), hashes.end()), hashes.end());

    std::vector<const Binding*> candidates;
    for (const std::uint64_t hash : hashes) {
        const auto found = bindings_.find(hash);
        if (found == bindings_.end()) continue;
        candidates.insert(candidates.end(), found->second.begin(), found->second.end());
    }
    if (!std::ranges::is_sorted(candidates, ByKey())) std::ranges::sort(candidates, ByKey());
    candidates.erase(std::unique(candidates.begin(), candidates.end()), candidates.end());
    for (const Binding* const binding : candidates) {
        if (conditions_of(*binding).are_met(headers, integers_match_floats))
            out.push_back(binding->second);
    }
    return candidates.size();
}

}  // namespace lvt::broker
