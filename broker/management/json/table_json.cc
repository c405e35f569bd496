#include "broker/management/json/table_json.h"

#include "broker/management/json/json_values.h"
#include "protocol/base/byte_writer.h"

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <bit>

namespace lvt::broker {
namespace {

namespace json = boost::json;

Bytes u64_bytes(std::uint64_t value) {
    Bytes out;
    ByteWriter(out).u64(value);
    return out;
}

constexpr std::size_t kKeyBytesMax = 255;

/// False where a key is too long.
bool append_entries(Bytes& out, const json::object& object, int depth);

bool append_json(Bytes& out, const json::value& value, int depth);

bool append_elements(Bytes& out, const json::array& array, int depth) {
    return std::ranges::all_of(
        array, [&](const json::value& element) { return append_json(out, element, depth); });
}

/// A value that holds none.
amqp::FieldValue simple_value(const json::value& value, Bytes& number) {
    if (const json::string* text = value.if_string())
        return {'S', ByteView(text->data(), text->size())};
    if (const bool* boolean = value.if_bool())
        return {'t', *boolean ? ByteView("\1", 1) : ByteView("\0", 1)};
    const double* const real = value.if_double();
    if (value.is_null()) return {};
    number = u64_bytes(
        real               ? std::bit_cast<std::uint64_t>(*real)
        : value.is_int64() ? static_cast<std::uint64_t>(value.get_int64())
                           : value.get_uint64());
    return {real ? 'd' : 'l', number};
}

/// Tag and value; false where a key is too long. Beyond the depth there is nothing but more depth: Table::decode, which comes last, tells the limit.
bool append_json(Bytes& out, const json::value& value, int depth) {
    const json::array* const array = value.if_array();
    const json::object* const object = value.if_object();
    if (!array && !object) {
        Bytes number;
        amqp::append_value(out, simple_value(value, number));
        return true;
    }
    out += array ? 'A' : 'F';
    const std::size_t at = out.size();
    ByteWriter(out).u32(0);
    if (depth <= amqp::kNestingMax) {
        const bool written = array ? append_elements(out, *array, depth + 1)
                                   : append_entries(out, *object, depth + 1);
        if (!written) return false;
    }
    ByteWriter(out).patch_u32(
        at, static_cast<std::uint32_t>(out.size() - at - sizeof(std::uint32_t)));
    return true;
}

bool append_entries(Bytes& out, const json::object& object, int depth) {
    return std::ranges::all_of(object, [&](const auto& entry) {
        const ByteView name(entry.key().data(), entry.key().size());
        if (name.size() > kKeyBytesMax) return false;
        ByteWriter(out).short_string(name);
        return append_json(out, entry.value(), depth);
    });
}

json::value field_json(const amqp::FieldValue& value) {
    if (const auto number = value.integer()) return *number;
    if (const auto text = value.string()) return json_text(*text);
    if (const auto boolean = value.boolean()) return *boolean;
    if (const auto table = value.table()) return json_of(amqp::TableView(*table));
    if (const auto array = value.array()) {
        json::array out;
        amqp::ArrayView(*array).for_each(
            [&](const amqp::FieldValue& element) { out.push_back(field_json(element)); });
        return out;
    }
    std::uint64_t bits = 0;
    for (const char c : value.raw) bits = bits << 8 | static_cast<unsigned char>(c);
    if (value.tag == 'd') return std::bit_cast<double>(bits);
    if (value.tag == 'f') return std::bit_cast<float>(static_cast<std::uint32_t>(bits));
    if (value.tag == 'T') return bits;
    return nullptr;
}

}  // namespace

Result<amqp::Table> table_of(const json::value& value) {
    const json::object* const object = value.if_object();
    if (!object) return Error{ErrorKind::invalid, "must be a JSON object"};
    Bytes entries;
    if (!append_entries(entries, *object, 1))
        return Error{
            ErrorKind::invalid, fmt::format("a key is longer than {} octets", kKeyBytesMax)};
    auto table = amqp::Table::decode(entries);
    if (table.has_error()) return Error{ErrorKind::invalid, table.error().text};
    return std::move(*table);
}

json::object json_of(amqp::TableView table) {
    json::object out;
    for (const auto& [name, value] : table) out[json_text(name)] = field_json(value);
    return out;
}

json::object json_of(const amqp::Table& table) { return json_of(table.view()); }

}  // namespace lvt::broker
