// Code from GCC 16 calls three functions that Debian 12's C++ runtime lacks. Leveret defines them,
// so that it runs with the system's runtime. The shared library could not bring a newer one,
// because a host such as Java or Node.js has loaded the system's before it. The definitions are
// weak, because a host may link a static runtime that has them too.
#include <cxxabi.h>

#include <exception>
#include <ios>
#include <string>

#if defined(_GLIBCXX_RELEASE) && _GLIBCXX_RELEASE >= 16

// The runtime dictates these names.
// NOLINTBEGIN(bugprone-std-namespace-modification,readability-identifier-naming)

template void std::string::_M_replace_cold(char*, size_type, const char*, size_type, size_type);

/// The compiler calls it if an exception leaves a noexcept function.
extern "C" [[noreturn, gnu::weak]] void __cxa_call_terminate(void* exception) noexcept {
    // The handler of terminate() can then print the exception.
    if (exception) abi::__cxa_begin_catch(exception);
    std::terminate();
}

namespace std {
/// Nothing calls it. <iostream> refers to it to demand a runtime that initialises its own streams.
[[gnu::weak]] void ios_base_library_init() {}
}  // namespace std

// NOLINTEND(bugprone-std-namespace-modification,readability-identifier-naming)

namespace {
/// An older runtime leaves that initialisation to this object.
[[gnu::init_priority(101)]] const std::ios_base::Init kStandardStreams;
}  // namespace

#endif
