// These are the two forms in which a disk's damage reaches a program. Tests of damage use both.
#pragma once

#include "storage/fs.h"

#include <array>
#include <cstdint>
#include <fstream>
#include <ostream>

namespace lvt::storage {

enum class Damage : std::uint8_t {
    /// One bit is flipped.
    wrong_bytes,
    /// Reading any of the 4 KiB around the place fails with EIO.
    bad_block,
};

inline constexpr std::array kDamages{Damage::wrong_bytes, Damage::bad_block};

inline std::ostream& operator<<(std::ostream& out, Damage damage) {
    return out << (damage == Damage::wrong_bytes ? "WrongBytes" : "BadBlock");
}

/// Damages a file of the machine. A bad block requires that the program links bad_blocks.c.
inline void damage_file(Damage damage, const Path& path, std::uint64_t offset, unsigned bit = 0) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    if (damage == Damage::bad_block) {
        file.seekp(static_cast<std::streamoff>(offset - offset % kBlockBytes)) << "BADBLOCK";
        return;
    }
    const int byte = file.seekg(static_cast<std::streamoff>(offset)).get();
    file.seekp(static_cast<std::streamoff>(offset)).put(static_cast<char>(byte ^ (1 << bit)));
}

}  // namespace lvt::storage
