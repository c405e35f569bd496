#include "broker/management/json/table_json.h"

#include "broker/management/json/json_values.h"

#include <boost/json/array.hpp>

#include <bit>
#include <cmath>

namespace lvt::broker {
namespace {

namespace json = boost::json;

json::object table_json(amqp::TableView table, bool is_exact);

json::value field_json(const amqp::FieldValue& value, bool is_exact) {
    if (auto typed = is_exact ? typed_json_of(value) : std::nullopt) return std::move(*typed);
    if (const auto number = value.integer()) return *number;
    if (const auto text = value.string()) return json_text(*text);
    if (const auto boolean = value.boolean()) return *boolean;
    if (const auto table = value.table()) return table_json(amqp::TableView(*table), is_exact);
    if (const auto array = value.array()) {
        json::array out;
        amqp::ArrayView(*array).for_each(
            [&](const amqp::FieldValue& element) { out.push_back(field_json(element, is_exact)); });
        return out;
    }
    std::uint64_t bits = 0;
    for (const char c : value.raw) bits = bits << 8 | static_cast<unsigned char>(c);
    if (value.tag == 'd') return json_real(std::bit_cast<double>(bits));
    if (value.tag == 'f') return json_real(std::bit_cast<float>(static_cast<std::uint32_t>(bits)));
    if (value.tag == 'T') return bits;
    // A decimal has one byte for the number of its decimal places, and then its digits.
    if (value.tag == 'D')
        return json_real(static_cast<std::int32_t>(bits) / std::pow(10.0, bits >> 32));
    return nullptr;
}

json::object table_json(amqp::TableView table, bool is_exact) {
    json::object out;
    for (const auto& [name, value] : table) out[json_text(name)] = field_json(value, is_exact);
    return out;
}

}  // namespace

json::object json_of(amqp::TableView table) { return table_json(table, false); }

json::object exact_json_of(const amqp::Table& table) { return table_json(table.view(), true); }

json::object json_of(const amqp::Table& table) { return json_of(table.view()); }

}  // namespace lvt::broker
