#!/usr/bin/env python3
"""Writes method.h and method.cc from AMQP specification files.

usage: generate_methods.py OUTPUT_DIR SPEC.xml [SUPPLEMENT.xml ...]

Later files add classes and methods to those of earlier ones. The output is committed, and
tests/protocol/generated_methods_test.py has the arguments that make it.
"""
import pathlib
import sys
import xml.etree.ElementTree as xml

CPP_TYPES = {
    "bit": "bool", "octet": "std::uint8_t", "short": "std::uint16_t", "long": "std::uint32_t",
    "longlong": "std::uint64_t", "timestamp": "std::uint64_t", "shortstr": "Bytes",
    "longstr": "Bytes", "table": "Table",
}
READERS = {
    "octet": "in.u8()", "short": "in.u16()", "long": "in.u32()", "longlong": "in.u64()",
    "timestamp": "in.u64()", "shortstr": "in.short_string()", "longstr": "in.long_string()",
}
WRITERS = {
    "octet": "u8", "short": "u16", "long": "u32", "longlong": "u64", "timestamp": "u64",
    "shortstr": "short_string", "longstr": "long_string",
}


class Field:
    def __init__(self, element, domains):
        self.name = element.get("name").replace("-", "_")
        kind = element.get("domain") or element.get("type")
        self.kind = domains.get(kind, kind)


class Method:
    def __init__(self, class_name, class_id, element, domains):
        words = [class_name] + element.get("name").split("-")
        self.type_name = "".join(word.capitalize() for word in words)
        self.spec_name = f"{class_name}.{element.get('name')}"
        self.class_id = class_id
        self.method_id = int(element.get("index"))
        self.has_content = element.get("content") == "1"
        self.fields = [Field(f, domains) for f in element.findall("field")]


def load(paths):
    domains, methods = {}, []
    for path in paths:
        root = xml.parse(path).getroot()
        domains.update({d.get("name"): d.get("type") for d in root.iter("domain")})
        for class_element in root.findall("class"):
            class_id = int(class_element.get("index"))
            for element in class_element.findall("method"):
                methods.append(Method(class_element.get("name"), class_id, element, domains))
    return sorted(methods, key=lambda m: (m.class_id, m.method_id))


def struct(method):
    lines = [f"/// {method.spec_name}", f"struct {method.type_name} {{"]
    lines.append(f"    static constexpr std::uint16_t kClassId = {method.class_id};")
    lines.append(f"    static constexpr std::uint16_t kMethodId = {method.method_id};")
    lines.append(f'    static constexpr const char* kName = "{method.spec_name}";')
    lines.append(f"    static constexpr bool kHasContent = {'true' if method.has_content else 'false'};")
    lines.append("")
    lines += [f"    {CPP_TYPES[f.kind]} {f.name}{{}};" for f in method.fields]
    lines.append(f"    bool operator==(const {method.type_name}&) const = default;")
    lines.append("    /// Calls visit(name, field) for each, in the order of the wire.")
    argument = "" if method.fields else "[[maybe_unused]] "
    lines += ["    template <class Visit>", f"    void for_each_field({argument}Visit&& visit) {{"]
    lines += [f'        visit("{f.name}", {f.name});' for f in method.fields]
    lines.append("    }")
    lines.append("};")
    return "\n".join(lines)


def bit_groups(fields):
    """Consecutive bits share octets, eight to one, the first in the lowest position (spec 4.2.5.2)."""
    groups = []
    for field in fields:
        if field.kind == "bit" and groups and isinstance(groups[-1], list) and len(groups[-1]) < 8:
            groups[-1].append(field)
        else:
            groups.append([field] if field.kind == "bit" else field)
    return groups


def decoder(method):
    argument = "[[maybe_unused]] " if not method.fields else ""
    lines = [f"AmqpResult<void> decode_fields({argument}{method.type_name}& method, "
             f"{argument}ByteReader& in) {{"]
    for group in bit_groups(method.fields):
        if isinstance(group, list):
            lines.append("    {")
            lines.append("        [[maybe_unused]] const std::uint8_t bits = in.u8();")
            for index, field in enumerate(group):
                lines.append(f"        method.{field.name} = (bits >> {index}) & 1;")
            lines.append("    }")
        elif group.kind == "table":
            lines.append("    {")
            lines.append("        auto table = Table::decode(in.long_string());")
            lines.append("        if (table.has_error()) return std::move(table).error();")
            lines.append(f"        method.{group.name} = std::move(*table);")
            lines.append("    }")
        elif CPP_TYPES[group.kind] == "Bytes":
            lines.append(f"    method.{group.name}.append({READERS[group.kind]});")
        else:
            lines.append(f"    method.{group.name} = {READERS[group.kind]};")
    lines.append("    return {};")
    lines.append("}")
    return "\n".join(lines)


def encoder(method):
    argument = "[[maybe_unused]] " if not method.fields else ""
    lines = [f"void encode_fields({argument}const {method.type_name}& method, "
             f"{argument}ByteWriter& out) {{"]
    for group in bit_groups(method.fields):
        if isinstance(group, list):
            bits = " | ".join(f"(method.{f.name} << {i})" for i, f in enumerate(group))
            lines.append(f"    out.u8(static_cast<std::uint8_t>({bits}));")
        elif group.kind == "table":
            lines.append(f"    out.long_string(method.{group.name}.bytes());")
        else:
            lines.append(f"    out.{WRITERS[group.kind]}(method.{group.name});")
    lines.append("}")
    return "\n".join(lines)


def long_field_check(method):
    names = [f.name for f in method.fields if f.kind == "shortstr"]
    argument = "" if names else "[[maybe_unused]] "
    lines = [f"const char* first_long_field({argument}const {method.type_name}& method) {{"]
    lines += [f'    if (!ShortView::of(method.{name})) return "{name}";' for name in names]
    return "\n".join(lines + ["    return nullptr;", "}"])


HEADER = """// Generated by protocol/amqp/spec/generate_methods.py from the AMQP 0-9-1 specification. Do not edit.
// clang-format off
#pragma once

#include <cstdint>
#include <variant>

#include "protocol/amqp/amqp_error.h"
#include "protocol/amqp/table.h"
#include "protocol/base/byte_reader.h"
#include "protocol/base/byte_writer.h"

namespace lvt::amqp {

%(structs)s

using MethodVariant = std::variant<
    %(alternatives)s>;

/// Any method of AMQP 0-9-1 with RabbitMQ's extensions. What makes, copies, moves and destroys it is compiled once, not in each file
/// that does so.
class Method : public MethodVariant {
public:
    Method() noexcept;
%(declared_constructors)s
    template <class M>
    explicit Method(std::in_place_type_t<M> type) : MethodVariant(type) {}
    Method(const Method& other);
    Method(Method&& other) noexcept;
    Method& operator=(const Method& other);
    Method& operator=(Method&& other) noexcept;
    ~Method();
};

/// Decodes the payload of a method frame: class id, method id, arguments. Fails with frame_error (arguments too short or
/// too long), syntax_error (a malformed table) or command_invalid (no such method); all of them close the connection.
AmqpResult<Method> decode_method(ByteView payload);

/// Appends class id, method id and arguments: the payload of a method frame. Requires that long_field() finds nothing.
void encode_method(const Method& method, ByteWriter& out);

/// Returns the name of the first short string that has more than 255 bytes, or null.
const char* long_field(const Method& method);

/// "queue.declare"; for logs and transcripts.
const char* method_name(const Method& method);

}  // namespace lvt::amqp
"""

SOURCE = """// Generated by protocol/amqp/spec/generate_methods.py from the AMQP 0-9-1 specification. Do not edit.
// clang-format off
#include "protocol/amqp/method.h"

#include <fmt/format.h>

#include <utility>

#include "protocol/amqp/octet_text.h"

namespace lvt::amqp {
namespace {

%(decoders)s

/// Where `fields` has no error, the arguments were too short or too long.
[[gnu::cold, gnu::noinline]] void refuse(
    AmqpResult<Method>& result, const AmqpResult<void>& fields, ByteView arguments,
    std::uint16_t class_id, std::uint16_t method_id) {
    AmqpError error{ReplyCode::frame_error, {}};
    if (fields.has_error()) error = fields.error();
    else error.text = fmt::format("cannot decode {}", octet_numbers(arguments));
    error.class_id = class_id;
    error.method_id = method_id;
    result = std::move(error);
}

/// Into the place of the result: each move of a short string is a call of memcpy.
template <class M>
[[gnu::noinline]] AmqpResult<Method> decode(ByteView arguments) {
    AmqpResult<Method> result(boost::system::in_place_value, std::in_place_type<M>);
    ByteReader in(arguments);
    const AmqpResult<void> fields = decode_fields(*std::get_if<M>(&*result), in);
    if (fields.has_error() || !in.ok() || !in.done())
        refuse(result, fields, arguments, M::kClassId, M::kMethodId);
    return result;
}

%(encoders)s

%(long_field_checks)s

constexpr std::uint32_t key(std::uint16_t class_id, std::uint16_t method_id) {
    return std::uint32_t{class_id} << 16 | method_id;
}

}  // namespace

// NOLINTBEGIN(performance-move-const-arg): All methods get the same constructor.
Method::Method() noexcept = default;
%(constructors)s
// NOLINTEND(performance-move-const-arg)
Method::Method(const Method& other) = default;
Method::Method(Method&& other) noexcept = default;
Method& Method::operator=(const Method& other) { return *this = Method(other); }
Method& Method::operator=(Method&& other) noexcept = default;
Method::~Method() = default;

AmqpResult<Method> decode_method(ByteView payload) {
    ByteReader in(payload);
    const std::uint16_t class_id = in.u16();
    const std::uint16_t method_id = in.u16();
    switch (key(class_id, method_id)) {
%(cases)s
        default:
            return AmqpError{
                ReplyCode::command_invalid,
                fmt::format("unknown method {}.{}", class_id, method_id), class_id, method_id};
    }
}

void encode_method(const Method& method, ByteWriter& out) {
    std::visit(
        [&](const auto& m) {
            out.u16(m.kClassId);
            out.u16(m.kMethodId);
            encode_fields(m, out);
        },
        method);
}

const char* long_field(const Method& method) {
    return std::visit([](const auto& m) { return first_long_field(m); }, method);
}

const char* method_name(const Method& method) {
    return std::visit([](const auto& m) { return m.kName; }, method);
}

}  // namespace lvt::amqp
"""


def main():
    output = pathlib.Path(sys.argv[1])
    methods = load(sys.argv[2:])
    values = {
        "structs": "\n\n".join(struct(m) for m in methods),
        "alternatives": ",\n    ".join(m.type_name for m in methods),
        "declared_constructors": "\n".join(f"    Method({m.type_name} method);" for m in methods),
        "constructors": "\n".join(
            f"Method::Method({m.type_name} method)\n"
            f"    : MethodVariant(std::in_place_type<{m.type_name}>, std::move(method)) {{}}"
            for m in methods),
        "decoders": "\n\n".join(decoder(m) for m in methods),
        "encoders": "\n\n".join(encoder(m) for m in methods),
        "long_field_checks": "\n\n".join(long_field_check(m) for m in methods),
        "cases": "\n".join(
            f"        case key({m.class_id}, {m.method_id}): "
            f"return decode<{m.type_name}>(in.rest());"
            for m in methods),
    }
    output.mkdir(parents=True, exist_ok=True)
    (output / "method.h").write_text(HEADER % values)
    (output / "method.cc").write_text(SOURCE % values)


if __name__ == "__main__":
    main()
