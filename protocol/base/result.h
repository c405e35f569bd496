// Error and Result: what an operation that depends on the environment answers.
//
// Three kinds of errors exist: the peer's (AmqpError, protocol/amqp/amqp_error.h), the environment's (Error, here)
// and ours (ASSERT, protocol/base/assert.h).
#pragma once

#include <exception>
#include <string>
#include <string_view>

#include <boost/assert/source_location.hpp>
#include <boost/system/result.hpp>

namespace lvt {

enum class ErrorKind {
    io,             // the operating system refused; the text holds its words
    no_space,       // the disk is full
    corrupt,        // stored bytes are not what was written
    invalid,        // an argument or a configuration value is wrong
    not_found,      // no such file, name or entry
    unsupported,    // a version or feature that this build does not know
    internal,       // an assertion has failed
};

/// An error of the environment, with a text that an operator can act on.
struct Error {
    ErrorKind kind = ErrorKind::io;
    std::string message;

    bool operator==(const Error&) const = default;
};

template <class T>
using Result = boost::system::result<T, Error>;

/// Describes an exception that has ended a thread or a start. The message begins with `context`.
Error error_of(const std::exception& failure, std::string_view context);

/// Called by Result::value() when there is none: reading it unchecked is our own mistake.
[[noreturn]] void throw_exception_from_error(
    const Error& error, const boost::source_location& location);

}  // namespace lvt

/// Leaves the enclosing function with the error of the expression, if it has one.
#define LVT_TRY(...)                                                 \
    do {                                                             \
        if (auto lvt_result = (__VA_ARGS__); lvt_result.has_error()) \
            return std::move(lvt_result).error();                    \
    } while (false)

/// Like LVT_TRY, but moves the expression's value into `target`, which is a declaration or an
/// lvalue: `LVT_TRY_ASSIGN(auto file, fs.open(path));`. The result lives to the end of the block, so
/// `target` may declare a reference. The macro is several statements, so it needs a block's braces.
#define LVT_TRY_ASSIGN(target, ...) LVT_TRY_ASSIGN_AT(__LINE__, target, __VA_ARGS__)

// This step expands __LINE__ before it becomes part of a name.
#define LVT_TRY_ASSIGN_AT(line, ...) LVT_TRY_ASSIGN_NUMBERED(line, __VA_ARGS__)
// NOLINTBEGIN(bugprone-macro-parentheses): a declaration cannot stand in parentheses.
#define LVT_TRY_ASSIGN_NUMBERED(line, target, ...)                                  \
    auto lvt_result_##line = (__VA_ARGS__);                                         \
    if (lvt_result_##line.has_error()) return std::move(lvt_result_##line).error(); \
    target = std::move(*lvt_result_##line)
// NOLINTEND(bugprone-macro-parentheses)
