// What the rules of keys do with a value: into a number, a text, a member of a set.
//
// Each answers the text of what was expected if the value is wrong, and nothing if it was taken.
#pragma once

#include "broker/config/values.h"

#include <cstdint>
#include <filesystem>
#include <limits>
#include <optional>
#include <set>
#include <string>

namespace lvt::broker {

inline constexpr std::size_t kNameMax = 255;
inline constexpr std::size_t kPathMax = 4095;

/// Returns whether the value is one of the ways in which RabbitMQ's users turn a limit off.
inline bool means_no_limit(std::string_view value) {
    return value == "infinity" || value == "undefined" || value == "false" || value == "-1";
}

template <class T>
Expected take_integer(const std::string& value, std::int64_t min, std::int64_t max, T& out) {
    std::int64_t number = 0;
    Expected expected = parse_integer(value, min, max, number);
    if (expected.empty()) out = static_cast<T>(number);
    return expected;
}

/// A limit that is turned off leaves `out` empty.
template <class T>
Expected take_count_limit(const std::string& value, std::optional<T>& out) {
    out.reset();
    if (means_no_limit(value)) return {};
    const Expected expected =
        take_integer(value, 0, std::numeric_limits<std::int32_t>::max(), out.emplace());
    return expected.empty() ? expected : "infinity or " + expected;
}

/// Does the same for a size, which may have a unit.
inline Expected take_size_limit(const std::string& value, std::optional<std::uint64_t>& out) {
    out.reset();
    if (means_no_limit(value)) return {};
    return parse_byte_size(value, 1, std::uint64_t{1} << 50, out.emplace());
}

/// 0: any that is free.
inline Expected take_port(const std::string& value, std::optional<std::uint16_t>& out) {
    std::uint16_t port = 0;
    Expected expected = take_integer(value, 0, std::numeric_limits<std::uint16_t>::max(), port);
    if (expected.empty()) out = port;
    return expected;
}

inline Expected take_milliseconds(const std::string& value, std::int64_t min, Milliseconds& out) {
    std::int64_t number = 0;
    Expected expected = parse_integer(value, min, std::numeric_limits<std::int32_t>::max(), number);
    if (expected.empty()) out = Milliseconds{number};
    return expected;
}

template <class T>
Expected take_bytes(const std::string& value, std::uint64_t min, std::uint64_t max, T& out) {
    std::uint64_t number = 0;
    Expected expected = parse_byte_size(value, min, max, number);
    if (expected.empty()) out = static_cast<T>(number);
    return expected;
}

inline Expected take_limit(const std::string& value, std::optional<std::uint64_t>& out) {
    std::uint64_t number = 0;
    Expected expected = parse_information_size(value, number);
    if (expected.empty()) out = number;
    return expected;
}

inline Expected take_text(const std::string& value, std::size_t size_max, std::string& out) {
    if (value.size() > size_max || value.find('\0') != std::string::npos)
        return "at most " + std::to_string(size_max) + " bytes";
    out = value;
    return {};
}

inline Expected take_member(
    const std::string& name, const std::string& value, std::set<std::string>& out) {
    bool member = false;
    Expected expected = parse_boolean(value, member);
    if (!expected.empty()) return expected;
    if (member)
        out.insert(name);
    else
        out.erase(name);
    return {};
}

inline Expected take_none(const std::string& value) {
    return value == "none" ? Expected{} : Expected{"none"};
}

/// An address without a port.
inline Expected take_address(const std::string& value, std::string& out) {
    ListenAddress parsed;
    const bool is_v6 = value.find(':') != std::string::npos;
    const Expected wrong = parse_listen_address((is_v6 ? "[" + value + "]" : value) + ":1", parsed);
    if (!wrong.empty()) return "a numeric address";
    out = parsed.host;
    return {};
}

inline Expected take_path(const std::string& value, std::filesystem::path& out) {
    if (value.empty()) return "a path";
    std::string path;
    Expected expected = take_text(value, kPathMax, path);
    if (expected.empty()) out = path;
    return expected;
}

}  // namespace lvt::broker
