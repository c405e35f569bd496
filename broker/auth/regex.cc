#include "broker/auth/regex.h"

#include "broker/auth/linear_regex.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <fmt/format.h>
#include <pcre2.h>

#include <array>
#include <atomic>
#include <cctype>
#include <mutex>
#include <utility>
#include <vector>

namespace lvt::broker {

namespace {

constexpr std::uint32_t kHeapKibibytesMax = 4096;

/// As long as a name of AMQP can be.
constexpr std::size_t kNameOctetsMax = 255;
constexpr std::size_t kLettersMax = 16;

struct Free {
    void operator()(pcre2_code* code) const { ::pcre2_code_free(code); }
    void operator()(pcre2_compile_context* context) const { ::pcre2_compile_context_free(context); }
    void operator()(pcre2_match_context* context) const { ::pcre2_match_context_free(context); }
    void operator()(pcre2_match_data* data) const { ::pcre2_match_data_free(data); }
};

template <class T>
using Owned = std::unique_ptr<T, Free>;

PCRE2_SPTR pattern_octets(ByteView bytes) { return reinterpret_cast<PCRE2_SPTR>(bytes.data()); }

std::string text_of(int error) {
    std::array<PCRE2_UCHAR, 256> text{};
    ::pcre2_get_error_message(error, text.data(), text.size());
    return reinterpret_cast<const char*>(text.data());
}

/// What a search works with, kept by each thread.
struct Workplace {
    Owned<pcre2_match_context> context{::pcre2_match_context_create(nullptr)};
    Owned<pcre2_match_data> data{::pcre2_match_data_create(1, nullptr)};

    Workplace() { ::pcre2_set_heap_limit(context.get(), kHeapKibibytesMax); }
};

}  // namespace

struct Regex::Compiled {
    Owned<pcre2_code> code;
    Bytes pattern;
    bool ignores_case = false;

    /// Tries of PCRE2 have been too many before.
    std::atomic<bool> is_costly{false};
    std::once_flag fallback_made;
    /// It stays null if RE2 cannot run the pattern.
    std::unique_ptr<LinearRegex> fallback;

    const LinearRegex* find_fallback() {
        std::call_once(fallback_made, [this] {
            // RE2 would take a reference such as \12 for an octal number.
            std::uint32_t references = 0;
            ::pcre2_pattern_info(code.get(), PCRE2_INFO_BACKREFMAX, &references);
            if (references == 0) fallback = LinearRegex::compile(pattern, ignores_case);
        });
        return fallback.get();
    }
};

Result<Regex> Regex::parse(ByteView pattern, RegexOptions options) {
    const Owned<pcre2_compile_context> context(::pcre2_compile_context_create(nullptr));
    ::pcre2_set_max_pattern_length(context.get(), kPatternBytesMax);
    int error = 0;
    PCRE2_SIZE at = 0;
    Owned<pcre2_code> code(::pcre2_compile(
        pattern_octets(pattern),
        pattern.size(),
        options.ignores_case ? PCRE2_CASELESS : 0,
        &error,
        &at,
        context.get()));
    if (!code) return Error{ErrorKind::invalid, fmt::format("{} at {}", text_of(error), at)};
    auto compiled = std::make_shared<Compiled>();
    compiled->code = std::move(code);
    compiled->pattern = Bytes(pattern);
    compiled->ignores_case = options.ignores_case;
    return Regex(std::move(compiled));
}

std::size_t Regex::memory_bytes() const {
    constexpr std::size_t kAllocatorBytes = 64;
    std::size_t code_bytes = 0;
    ::pcre2_pattern_info(compiled_->code.get(), PCRE2_INFO_SIZE, &code_bytes);
    return sizeof(Compiled) + compiled_->pattern.size() + code_bytes + kAllocatorBytes;
}

std::optional<bool> Regex::find_in(ByteView subject) const {
    // The result must not depend on earlier calls, because all nodes have to agree on it.
    if (compiled_->is_costly.load(std::memory_order_relaxed) && LinearRegex::is_exact_for(subject))
        return compiled_->find_fallback()->find_in(subject);
    thread_local const Workplace workplace;
    ::pcre2_set_match_limit(workplace.context.get(), ways_max(subject.size()));
    const int outcome = ::pcre2_match(
        compiled_->code.get(),
        pattern_octets(subject),
        subject.size(),
        0,
        0,
        workplace.data.get(),
        workplace.context.get());
    if (outcome >= 0) return true;
    switch (outcome) {
        case PCRE2_ERROR_MATCHLIMIT:
        case PCRE2_ERROR_DEPTHLIMIT:
        case PCRE2_ERROR_HEAPLIMIT:
        case PCRE2_ERROR_NOMEMORY:
            if (!compiled_->find_fallback()) return std::nullopt;
            compiled_->is_costly.store(true, std::memory_order_relaxed);
            return compiled_->fallback->find_in(subject);
        default:  // none, or a subject that is no UTF-8 where the pattern asks for it
            return false;
    }
}

std::optional<std::size_t> Regex::find_costly() const {
    // A search is long where a name nearly matches in many ways: one octet of the pattern's again and again, or two, or all, and then one that does not fit.
    Bytes letters;
    for (const char c : compiled_->pattern) {
        const bool is_letter = std::isalnum(static_cast<unsigned char>(c)) != 0;
        if (is_letter && letters.find(c) == Bytes::npos) letters += c;
    }
    std::vector<Bytes> repeated{"a", "0", ".", letters};
    for (std::size_t i = 0; i < std::min(letters.size(), kLettersMax); ++i) {
        repeated.emplace_back(1, letters[i]);
        repeated.push_back(letters.substr(i, 2));
    }
    for (const Bytes& part : repeated) {
        if (part.empty()) continue;
        Bytes name;
        while (name.size() < kNameOctetsMax - 1) name += part;
        name.resize(kNameOctetsMax - 1);
        name += '\x01';
        if (!find_in(name)) return name.size();
    }
    return std::nullopt;
}

}  // namespace lvt::broker
