// Chooses the seeds that a random test plays. The environment may change the choice:
//
//   LEVERET_SEED=n            plays seed n alone, or starts there if LEVERET_SEEDS is set too
//   LEVERET_SEEDS=count       plays so many seeds
//   LEVERET_SEED_PART=sample  plays the first tenth of the seeds
//   LEVERET_SEED_PART=rest    plays those that the sample leaves out
#pragma once

#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string_view>
#include <vector>

namespace lvt::storage {

/// Returns the seeds 1 to `count`, unless the environment chooses others.
inline std::vector<std::uint64_t> seeds(std::uint64_t count) {
    constexpr std::uint64_t kSampleDivisor = 10;
    const auto number = [](const char* name) -> std::optional<std::uint64_t> {
        const char* const text = std::getenv(name);
        if (text == nullptr) return std::nullopt;
        return std::strtoull(text, nullptr, 10);
    };
    const std::optional<std::uint64_t> chosen = number("LEVERET_SEED");
    count = number("LEVERET_SEEDS").value_or(chosen ? 1 : count);

    std::uint64_t first = chosen.value_or(1);
    std::uint64_t end = first + count;
    const std::uint64_t sample_end = first + (count + kSampleDivisor - 1) / kSampleDivisor;
    if (const char* const part = std::getenv("LEVERET_SEED_PART")) {
        if (part == std::string_view("sample")) end = sample_end;
        if (part == std::string_view("rest")) first = sample_end;
    }
    std::vector<std::uint64_t> all;
    for (std::uint64_t seed = first; seed < end; ++seed) all.push_back(seed);
    return all;
}

}  // namespace lvt::storage
