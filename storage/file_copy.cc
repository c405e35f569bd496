#include "storage/file_copy.h"

#include "storage/bad_blocks.h"

#include <algorithm>

namespace lvt::storage {

Result<void> copy_file(Fs& fs, const FileCopy& copy) {
    constexpr std::size_t kCopyStepBytes = std::size_t{1} << 20;
    LVT_TRY_ASSIGN(const std::unique_ptr<File> source, fs.open(copy.from, OpenMode::read));
    LVT_TRY_ASSIGN(const std::unique_ptr<File> target, fs.open(copy.to, OpenMode::create));
    Bytes step(kCopyStepBytes, '\0');
    for (std::uint64_t at = 0;;) {
        LVT_TRY(copy.check_cancelled());
        const std::size_t wanted = std::min<std::uint64_t>(step.size(), copy.bytes_max - at);
        LVT_TRY_ASSIGN(
            const std::size_t got,
            copy.is_verified ? read_past_damage(*source, at, {step.data(), wanted})
                             : source->read(at, step.data(), wanted));
        if (got == 0) return target->sync();
        LVT_TRY(target->write(at, ByteView(step).substr(0, got)));
        at += got;
    }
}

}  // namespace lvt::storage
