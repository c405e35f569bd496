#include "storage/bad_blocks.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

namespace lvt::storage {
namespace {

/// These precede the attempts. The kernel has made its own by then, so they can be few.
constexpr std::array kRereadPausesMs{0, 10, 40, 250};

}  // namespace

bool suggests_bad_block(int error) {
    // A direct read passes on the device's error: ENODATA for the medium, EILSEQ for its checksum.
    return error == EIO || error == ENODATA || error == EILSEQ;
}

Result<void> reread_blocks(
    const Path& path, std::uint64_t offset, std::span<char> to, const BlockReader& read_block) {
    const std::uint64_t end = offset + to.size();
    std::vector<std::uint64_t> unread;
    for (std::uint64_t at = offset - offset % kBlockBytes; at < end; at += kBlockBytes)
        unread.push_back(at);
    if (to.empty()) return {};
    std::ranges::fill(to, kBadBlockFiller);
    int last_error = 0;
    for (const int pause_ms : kRereadPausesMs) {
        std::this_thread::sleep_for(std::chrono::milliseconds(pause_ms));
        for (const std::uint64_t at : std::exchange(unread, {})) {
            alignas(kBlockBytes) std::array<char, kBlockBytes> block{};
            if (const int error = read_block(at, block.data()); error != 0) {
                last_error = error;
                unread.push_back(at);
                if (suggests_bad_block(error)) continue;
                const std::string cause = std::generic_category().message(error);
                return Error{
                    ErrorKind::io, fmt::format("cannot read {}: {}", path.string(), cause)};
            }
            const std::uint64_t first = std::max(at, offset);
            const std::uint64_t count = std::min(at + kBlockBytes, end) - first;
            std::ranges::copy(std::span(block).subspan(first - at, count), &to[first - offset]);
        }
        if (unread.empty()) return {};
    }
    return Error{
        ErrorKind::corrupt,
        fmt::format(
            "{} is damaged: the block at offset {} cannot be read ({})",
            path.string(),
            unread.front(),
            std::generic_category().message(last_error))};
}

Result<std::size_t> read_past_damage(
    File& file, std::uint64_t offset, std::span<char> to, const DamageObserver& on_damage) {
    Result<std::size_t> got = file.read(offset, to.data(), to.size());
    if (got.has_value() || got.error().kind != ErrorKind::corrupt) return got;
    if (on_damage) on_damage(got.error());
    LVT_TRY_ASSIGN(const std::uint64_t size, file.size());
    return std::min<std::size_t>(to.size(), size - std::min(size, offset));
}

}  // namespace lvt::storage
