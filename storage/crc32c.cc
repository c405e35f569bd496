#include "storage/crc32c.h"

#include <array>
#include <atomic>
#include <bit>
#include <cstring>

#if defined(__x86_64__)
#include <nmmintrin.h>
#include <wmmintrin.h>
#elif defined(__aarch64__)
#include <asm/hwcap.h>
#include <sys/auxv.h>
#endif

namespace lvt::storage {
namespace {

constexpr std::uint32_t kPolynomial = 0x82f63b78u;  // reflected

using Table = std::array<std::uint32_t, 256>;

/// kTables[0] advances by one octet, kTables[k] by one octet with k zero octets behind it.
constexpr std::array<Table, 8> make_tables() {
    std::array<Table, 8> tables{};
    for (std::uint32_t octet = 0; octet < 256; ++octet) {
        std::uint32_t crc = octet;
        for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) != 0 ? kPolynomial : 0);
        tables[0][octet] = crc;
    }
    for (std::size_t k = 1; k < 8; ++k) {
        for (std::size_t octet = 0; octet < 256; ++octet) {
            const std::uint32_t before = tables[k - 1][octet];
            tables[k][octet] = (before >> 8) ^ tables[0][before & 0xff];
        }
    }
    return tables;
}
constexpr std::array<Table, 8> kTables = make_tables();

/// Eight octets, the first of them lowest.
std::uint64_t word_at(const char* at) {
    std::uint64_t word;
    std::memcpy(&word, at, sizeof word);
    return std::endian::native == std::endian::big ? std::byteswap(word) : word;
}

std::uint32_t advance_by_tables(std::uint32_t state, const char* at, std::size_t size) {
    for (; size >= 8; at += 8, size -= 8) {
        const std::uint64_t word = word_at(at) ^ state;
        state = 0;
        for (std::size_t k = 0; k < 8; ++k) state ^= kTables[7 - k][(word >> (8 * k)) & 0xff];
    }
    for (; size > 0; ++at, --size) {
        state = (state >> 8) ^ kTables[0][(state ^ static_cast<unsigned char>(*at)) & 0xff];
    }
    return state;
}

std::uint32_t crc32c_by_tables(std::uint32_t crc, ByteView bytes) {
    return ~advance_by_tables(~crc, bytes.data(), bytes.size());
}

// The processor's own instructions: whether it has them, and one step over eight octets and over one. All else is built for the
// oldest processor of its kind.
#if defined(__x86_64__)

#define LEVERET_HAS_CRC32C
#define LEVERET_CRC32C_TARGET __attribute__((target("sse4.2")))
constexpr const char* kInstructions = "sse4.2";

bool has_instructions() { return __builtin_cpu_supports("sse4.2") != 0; }

LEVERET_CRC32C_TARGET inline std::uint32_t step(std::uint32_t state, std::uint64_t word) {
    return static_cast<std::uint32_t>(_mm_crc32_u64(state, word));
}

LEVERET_CRC32C_TARGET inline std::uint32_t step(std::uint32_t state, unsigned char octet) {
    return _mm_crc32_u8(state, octet);
}

#elif defined(__aarch64__)

#define LEVERET_HAS_CRC32C
#define LEVERET_CRC32C_TARGET
constexpr const char* kInstructions = "armv8-crc";

bool has_instructions() { return (::getauxval(AT_HWCAP) & HWCAP_CRC32) != 0; }

// g++ and clang spell the target and the intrinsics differently, and the assembler's lines alike.
inline std::uint32_t step(std::uint32_t state, std::uint64_t word) {
    asm(".arch_extension crc\n\tcrc32cx %w0, %w0, %x1" : "+r"(state) : "r"(word));
    return state;
}

inline std::uint32_t step(std::uint32_t state, unsigned char octet) {
    asm(".arch_extension crc\n\tcrc32cb %w0, %w0, %w1" : "+r"(state) : "r"(octet));
    return state;
}

#endif

#if defined(LEVERET_HAS_CRC32C)

/// Three streams of this size run beside each other: one instruction has a latency of three cycles.
constexpr std::size_t kStreamBytes = 256;

/// What a state becomes when kStreamBytes zero octets follow it; one table for each octet of the state.
constexpr std::array<Table, 4> make_skip_tables() {
    std::array<std::uint32_t, 32> basis{};
    for (std::size_t bit = 0; bit < 32; ++bit) {
        std::uint32_t state = std::uint32_t{1} << bit;
        for (std::size_t i = 0; i < kStreamBytes; ++i) {
            state = (state >> 8) ^ kTables[0][state & 0xff];
        }
        basis[bit] = state;
    }
    std::array<Table, 4> tables{};
    for (std::size_t octet = 0; octet < 4; ++octet) {
        for (std::size_t value = 0; value < 256; ++value) {
            for (std::size_t bit = 0; bit < 8; ++bit) {
                if ((value >> bit & 1) != 0) tables[octet][value] ^= basis[8 * octet + bit];
            }
        }
    }
    return tables;
}
constexpr std::array<Table, 4> kSkip = make_skip_tables();

std::uint32_t skip(std::uint32_t state) {
    return kSkip[0][state & 0xff] ^ kSkip[1][state >> 8 & 0xff] ^ kSkip[2][state >> 16 & 0xff] ^
           kSkip[3][state >> 24];
}

LEVERET_CRC32C_TARGET std::uint32_t crc32c_by_instructions(std::uint32_t crc, ByteView bytes) {
    const char* at = bytes.data();
    std::size_t size = bytes.size();
    std::uint32_t state = ~crc;
    for (; size >= 3 * kStreamBytes; at += 3 * kStreamBytes, size -= 3 * kStreamBytes) {
        std::uint32_t second = 0;
        std::uint32_t third = 0;
        for (std::size_t i = 0; i < kStreamBytes; i += 8) {
            state = step(state, word_at(at + i));
            second = step(second, word_at(at + kStreamBytes + i));
            third = step(third, word_at(at + 2 * kStreamBytes + i));
        }
        state = skip(skip(state) ^ second) ^ third;
    }
    for (; size >= 8; at += 8, size -= 8) state = step(state, word_at(at));
    for (; size > 0; ++at, --size) state = step(state, static_cast<unsigned char>(*at));
    return ~state;
}

#if defined(__x86_64__)

/// x to this power, modulo the polynomial; reflected.
constexpr std::int64_t power_of_x(std::size_t exponent) {
    std::uint32_t power = 0x80000000u;
    while (exponent-- > 0) power = (power >> 1) ^ ((power & 1) != 0 ? kPolynomial : 0);
    return power;
}

/// Carry-less multiplication has a unit of its own in the processor. It folds four more streams into 64 octets with the same check sum, while the
/// three streams behind them run as above.
__attribute__((target("sse4.2,pclmul"))) std::uint32_t crc32c_by_folding(
    std::uint32_t crc, ByteView bytes) {
    constexpr std::size_t kLanes = 4;
    constexpr std::size_t kLaneBytes = sizeof(__m128i);
    constexpr std::size_t kBlockBytes = (kLanes + 3) * kStreamBytes;
    constexpr std::size_t kFoldBits = 8 * kLanes * kLaneBytes;
    constexpr std::int64_t kLow = power_of_x(kFoldBits + 31);
    constexpr std::int64_t kHigh = power_of_x(kFoldBits - 33);
    const __m128i factors = _mm_set_epi64x(kHigh, kLow);
    for (; bytes.size() >= kBlockBytes; bytes.remove_prefix(kBlockBytes)) {
        const char* const streams = bytes.data() + kLanes * kStreamBytes;
        const char* const next = bytes.data() + (bytes.size() >= 2 * kBlockBytes ? kBlockBytes : 0);
        __m128i lanes[kLanes]{};
        std::array<std::uint64_t, 3> states{};
#pragma GCC unroll 16
        for (std::size_t i = 0; i < kStreamBytes; i += kLaneBytes) {
            // The processor does not foresee so many short streams.
            __builtin_prefetch(next + 7 * i);
            __builtin_prefetch(next + 7 * i + 56);
            for (std::size_t k = 0; k < kLanes; ++k) {
                __m128i more;
                std::memcpy(&more, bytes.data() + kLanes * i + k * kLaneBytes, sizeof more);
                if (i > 0)
                    more ^= _mm_clmulepi64_si128(lanes[k], factors, 0x00) ^
                            _mm_clmulepi64_si128(lanes[k], factors, 0x11);
                lanes[k] = more;
            }
            if (i == 0) lanes[0] ^= _mm_cvtsi32_si128(static_cast<int>(~crc));
            for (std::size_t k = 0; k < states.size(); ++k) {
                const char* const at = streams + k * kStreamBytes + i;
                states[k] = _mm_crc32_u64(_mm_crc32_u64(states[k], word_at(at)), word_at(at + 8));
            }
        }
        std::uint32_t state = 0;
        for (const __m128i lane : lanes)
            state = step(
                step(state, static_cast<std::uint64_t>(lane[0])),
                static_cast<std::uint64_t>(lane[1]));
        for (const std::uint64_t stream : states)
            state = skip(state) ^ static_cast<std::uint32_t>(stream);
        crc = ~state;
    }
    return crc32c_by_instructions(crc, bytes);
}

constexpr std::array<Crc32cMethod, 3> kMethods{
    {{"pclmul", crc32c_by_folding},
     {kInstructions, crc32c_by_instructions},
     {"tables", crc32c_by_tables}}};

std::size_t first_method() {
    if (!has_instructions()) return 2;
    return __builtin_cpu_supports("pclmul") != 0 ? 0 : 1;
}

#else

constexpr std::array<Crc32cMethod, 2> kMethods{
    {{kInstructions, crc32c_by_instructions}, {"tables", crc32c_by_tables}}};

std::size_t first_method() { return has_instructions() ? 0 : 1; }

#endif

#else

constexpr std::array<Crc32cMethod, 1> kMethods{{{"tables", crc32c_by_tables}}};

std::size_t first_method() { return 0; }

#endif

std::uint32_t choose_first(std::uint32_t crc, ByteView bytes);

/// One load and one jump for each check sum, also for those of static constructors.
constinit std::atomic<decltype(&crc32c)> chosen{choose_first};

std::uint32_t choose_first(std::uint32_t crc, ByteView bytes) {
    const auto method = crc32c_methods().front().crc32c;
    chosen.store(method, std::memory_order_relaxed);
    return method(crc, bytes);
}

}  // namespace

std::uint32_t crc32c(std::uint32_t crc, ByteView bytes) {
    return chosen.load(std::memory_order_relaxed)(crc, bytes);
}

std::span<const Crc32cMethod> crc32c_methods() {
    return std::span<const Crc32cMethod>(kMethods).subspan(first_method());
}

}  // namespace lvt::storage
