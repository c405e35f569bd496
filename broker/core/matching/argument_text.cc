#include "broker/core/matching/argument_text.h"

#include "protocol/base/byte_reader.h"

#include <fmt/format.h>

#include <bit>
#include <cmath>

namespace lvt::broker {

using amqp::FieldValue;

namespace {

/// The shortest that reads back the same, always with a point.
Bytes floating(double value) {
    Bytes text = fmt::format("{}", value);
    if (std::isfinite(value) && text.find('.') == Bytes::npos) {
        const std::size_t exponent = text.find('e');
        text.insert(exponent == Bytes::npos ? text.size() : exponent, ".0");
    }
    return text;
}

/// All levels append to one string, so that deep nesting does not copy the text again and again.
void append_term(Bytes& out, const FieldValue& value) {
    if (!value.table() && !value.array()) {
        out += erlang_term(value);
        return;
    }
    const std::size_t begin = out.append("[").size();
    const auto append_entry = [&](ByteView prefix, const FieldValue& one) {
        out.append(out.size() > begin ? ",{" : "{").append(prefix).append(one.type_name()) += ',';
        append_term(out, one);
        out += '}';
    };
    if (value.table()) {
        for (const auto& [name, one] : amqp::TableView(value.raw))
            append_entry(erlang_binary(name) + ',', one);
    } else {
        amqp::ArrayView(value.raw).for_each([&](const FieldValue& one) { append_entry({}, one); });
    }
    out += ']';
}

}  // namespace

Bytes erlang_binary(ByteView text) {
    return text.empty() ? Bytes("<<>>") : fmt::format("<<\"{}\">>", text);
}

Bytes erlang_term(const FieldValue& value) {
    const auto string = value.string();
    return string ? erlang_binary(*string) : erlang_text(value);
}

Bytes erlang_text(const FieldValue& value) {
    if (const auto integer = value.integer()) return std::to_string(*integer);
    if (const auto string = value.string()) return Bytes(*string);
    if (const auto boolean = value.boolean()) return *boolean ? "true" : "false";
    if (value.table() || value.array()) {
        Bytes out;
        append_term(out, value);
        return out;
    }
    const char* const raw = value.raw.data();
    switch (value.tag) {
        case 'T':
            return std::to_string(load_big_endian<std::uint64_t>(raw));
        case 'd':
            return floating(std::bit_cast<double>(load_big_endian<std::uint64_t>(raw)));
        case 'f':
            return floating(std::bit_cast<float>(load_big_endian<std::uint32_t>(raw)));
        case 'D': {
            const auto scale = static_cast<unsigned char>(raw[0]);
            return fmt::format("{{{},{}}}", scale, load_big_endian<std::uint32_t>(raw + 1));
        }
        default:
            return "undefined";
    }
}

}  // namespace lvt::broker
