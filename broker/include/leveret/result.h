// leveret::Result is what the calls of Leveret return: a value or an Error.
#pragma once

#if __cplusplus <= 202002L
#error "Leveret's C++ headers need C++23. Compile with -std=c++23, or use pkg-config's leveret++."
#endif

#include <concepts>
#include <cstdint>
#include <cstdio>
#include <exception>
#include <expected>
#include <format>
#include <functional>
#include <iosfwd>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

namespace leveret {

enum class ErrorCode : std::uint8_t {
    other,
    /// An argument is wrong, or conflicts with what the broker has.
    invalid,
    not_found,
    /// The login or a permission was refused, or the queue is exclusive to another client.
    access_refused,
    /// No queue got a mandatory message.
    unroutable,
    /// The broker did not accept the message, for example because a queue is full.
    nacked,
    timeout,
    /// The connection could not be made, or was lost.
    disconnected,
    /// The client is closed, or its embedded broker has stopped.
    closed,
    /// The program has cancelled the call. As after a timeout, it may have taken effect.
    cancelled,
};

struct Error {
    /// One line for the program's operator. std::format and streams print it.
    std::string message;
    ErrorCode code = ErrorCode::other;

    template <class Traits>
    friend auto& operator<<(std::basic_ostream<char, Traits>& out, const Error& error) {
        return out << error.message;
    }
};

/// Result::value() throws it.
class Exception : public std::runtime_error {
public:
    explicit Exception(const Error& error) : std::runtime_error(error.message), code_(error.code) {}
    ErrorCode code() const { return code_; }

private:
    ErrorCode code_;
};

namespace detail {

/// Returns the name of the enumerator.
std::string_view name_of(ErrorCode code);

#ifdef __cpp_exceptions
[[noreturn]] inline void throw_error(const Error& error) { throw Exception(error); }
#else
[[noreturn]] inline void throw_error(const Error& error) {
    std::fprintf(stderr, "leveret: %s\n", error.message.c_str());
    std::terminate();
}
#endif

/// It stands for the value of a Result<void>, and cannot be created.
class NoValue;

template <class T, class First, class Second>
concept OneOf = std::same_as<T, First> || std::same_as<T, Second>;

}  // namespace detail

/// This is a std::expected whose accessors are always checked. Without a value, value(), `*` and
/// `->` throw an Exception, or end a program that is compiled with -fno-exceptions.
template <class T>
class [[nodiscard]] Result : public std::expected<T, Error> {
    using Base = std::expected<T, Error>;

public:
    Result()
        requires(std::is_void_v<T>)
    = default;
    Result(std::conditional_t<std::is_void_v<T>, detail::NoValue&, T> value)
        : Base(std::in_place, std::move(value)) {}
    Result(Error error) : Base(std::unexpect, std::move(error)) {}
    template <detail::OneOf<Base, std::unexpected<Error>> Standard>
    Result(Standard standard) : Base(std::move(standard)) {}

    /// A temporary returns its value itself, so that no reference can dangle.
    template <class Self>
    decltype(auto) value(this Self&& self) {
        if (!self.has_value()) detail::throw_error(self.Base::error());
        if constexpr (std::is_lvalue_reference_v<Self>)
            return self.Base::operator*();
        else
            return static_cast<T>(std::forward<Self>(self).Base::operator*());
    }
    template <class Self>
    decltype(auto) operator*(this Self&& self) {
        return std::forward<Self>(self).value();
    }
    auto* operator->() { return std::addressof(value()); }
    auto* operator->() const { return std::addressof(value()); }

    const Error& error() const {
        if (this->has_value()) detail::throw_error({"the result has no error", ErrorCode::invalid});
        return Base::error();
    }

    // These three work like those of std::expected, but take and return a Result too.

    template <class Self, class Next>
    auto and_then(this Self&& self, Next&& next) {
        const auto proceed = [&] {
            if constexpr (std::is_void_v<T>)
                return std::invoke(std::forward<Next>(next));
            else
                return std::invoke(
                    std::forward<Next>(next), std::forward<Self>(self).Base::operator*());
        };
        return self.has_value() ? proceed() : decltype(proceed())(std::unexpected(self.error()));
    }
    template <class Self, class Recover>
    Result or_else(this Self&& self, Recover&& recover) {
        if (self.has_value()) return std::forward<Self>(self);
        return std::invoke(std::forward<Recover>(recover), self.error());
    }
    template <class Self, class Convert>
    auto transform(this Self&& self, Convert&& convert) {
        auto converted = std::forward<Self>(self).Base::transform(std::forward<Convert>(convert));
        return Result<typename decltype(converted)::value_type>(std::move(converted));
    }
};

}  // namespace leveret

template <>
struct std::formatter<leveret::ErrorCode> : std::formatter<std::string_view> {
    auto format(leveret::ErrorCode code, auto& context) const {
        return std::formatter<std::string_view>::format(leveret::detail::name_of(code), context);
    }
};

template <>
struct std::formatter<leveret::Error> : std::formatter<std::string_view> {
    auto format(const leveret::Error& error, auto& context) const {
        return std::formatter<std::string_view>::format(error.message, context);
    }
};

/// Prints the value, "ok" for a Result<void>, or "error: " and the error.
template <class T>
    requires std::is_void_v<T> || std::formattable<T, char>
// NOLINTNEXTLINE(bugprone-std-namespace-modification): a program may specialize it for its types.
struct std::formatter<leveret::Result<T>> : std::formatter<std::string_view> {
    auto format(const leveret::Result<T>& result, auto& context) const {
        std::string text = result ? "ok" : "error: " + result.error().message;
        if constexpr (!std::is_void_v<T>)
            if (result) text = std::format("{}", *result);
        return std::formatter<std::string_view>::format(text, context);
    }
};
