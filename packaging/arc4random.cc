// Debian's C++ runtime calls arc4random(), which glibc has had since 2.36. The program defines the
// function, so that the copy of that runtime in a bundle also loads with glibc 2.34 (bundle.py).
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <exception>

extern "C" [[gnu::visibility("default"), gnu::used]] std::uint32_t arc4random() noexcept {
    std::uint32_t value = 0;
    // The function cannot report an error, and glibc's version ends the process too.
    if (getentropy(&value, sizeof value) != 0) std::terminate();
    return value;
}
