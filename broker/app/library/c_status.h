// Turns the errors and exceptions of a C++ call into the status of a C function.
#pragma once

#include "leveret/broker.h"
#include "leveret/leveret_client.h"

#include <array>
#include <stdexcept>
#include <string>
#include <string_view>

namespace lvt::c_client {

using Outcome = leveret::Result<void>;

/// It has a fixed size, so that reporting a lack of memory needs none.
inline thread_local std::array<char, 1024> last_error{};

template <std::size_t Size>
void copy_text(std::string_view text, char* out) {
    out[text.copy(out, Size - 1)] = '\0';
}

inline leveret_status status_of(leveret::ErrorCode code) {
    using enum leveret::ErrorCode;
    switch (code) {
        case invalid:
            return LEVERET_INVALID;
        case not_found:
            return LEVERET_NOT_FOUND;
        case access_refused:
            return LEVERET_ACCESS_REFUSED;
        case unroutable:
            return LEVERET_UNROUTABLE;
        case nacked:
            return LEVERET_NACKED;
        case timeout:
            return LEVERET_TIMEOUT;
        case disconnected:
            return LEVERET_DISCONNECTED;
        case closed:
            return LEVERET_CLOSED;
        case cancelled:
        case other:
            break;
    }
    return LEVERET_FAILED;
}

inline leveret_status report(leveret_status status, std::string_view reason) {
    copy_text<sizeof last_error>(reason, last_error.data());
    return status;
}

/// Runs `call`, which returns a leveret::Result, and turns its error or exception into a status.
template <class Call>
leveret_status attempt(const Call& call) {
    try {
        const auto result = call();
        if (result) return LEVERET_OK;
        return report(status_of(result.error().code), result.error().message);
    } catch (const std::invalid_argument& failure) {
        return report(LEVERET_INVALID, failure.what());
    } catch (const std::exception& failure) {
        return report(LEVERET_FAILED, failure.what());
    }
}

template <class T>
T& required(T* pointer, const char* what) {
    if (pointer == nullptr) throw std::invalid_argument(std::string(what) + " is NULL");
    return *pointer;
}

}  // namespace lvt::c_client
