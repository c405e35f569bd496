#include "broker/client/host_process.h"

#include <fcntl.h>
#include <openssl/crypto.h>
#include <pthread.h>
#include <unistd.h>

#include <array>
#include <charconv>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace lvt::api {

void keep_openssl_at_exit() { OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr); }

bool& is_in_host_callback() {
    thread_local bool flag = false;
    return flag;
}

namespace {

/// A reading takes some 20 microseconds.
constexpr Milliseconds kReadingInterval{5};
constexpr int kSignalsMax = 64;

/// No system call returns the mask of another thread. Bit 0 stands for signal 1.
std::uint64_t blocked_by_main_thread() {
    constexpr std::string_view kField = "\nSigBlk:\t";
    std::array<char, 4096> buffer{};
    const int file = ::open("/proc/self/status", O_RDONLY | O_CLOEXEC);
    if (file < 0) return 0;
    const ssize_t size = ::read(file, buffer.data(), buffer.size());
    ::close(file);
    const std::string_view text(buffer.data(), size < 0 ? 0 : static_cast<std::size_t>(size));
    const std::size_t at = text.find(kField);
    std::uint64_t bits = 0;
    if (at != std::string_view::npos)
        std::from_chars(text.data() + at + kField.size(), text.data() + text.size(), bits, 16);
    return bits;
}

bool has_signal(std::uint64_t bits, int number) { return (bits >> (number - 1) & 1U) != 0; }

}  // namespace

HostSignals::HostSignals() {
    ::pthread_sigmask(SIG_SETMASK, nullptr, &known_);
    mask_ = known_;
}

bool HostSignals::refresh() {
    const Milliseconds now = SystemClock().now().monotonic;
    if (now < next_reading_) return false;
    next_reading_ = now + kReadingInterval;
    const std::uint64_t bits = blocked_by_main_thread();
    sigset_t mask = known_;
    for (int number = 1; number <= kSignalsMax; ++number)
        if (has_signal(bits, number)) sigaddset(&mask, number);
    // A thread blocks all signals for a moment while it starts another thread or a program. Other
    // masks are kept, because sigwait hides its signals from a reading.
    if (!has_signal(bits, SIGURG) || !has_signal(bits, SIGTTIN)) known_ = mask;
    const bool has_changed = std::memcmp(&mask, &mask_, sizeof mask) != 0;
    mask_ = mask;
    return has_changed;
}

}  // namespace lvt::api
