// MovedRecord stores the fingerprints of recently moved messages in a file that outlives the drain:
//
//   magic "LVTMOVE1" | open u64 | unsure u64 | count u64 | boot id, 40 bytes |
//   kEntries fingerprints u64
//
// Numbers are in host byte order. Fingerprint n is at entry n % kEntries. `open` is 0 if no message
// can arrive twice. The file is mapped, so it survives a crash of the process, but not of the
// machine.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/owned_fd.h"
#include "protocol/base/result.h"

#include <cstdint>
#include <filesystem>
#include <unordered_map>

namespace lvt::broker {

class MovedRecord {
public:
    /// This exceeds the messages that a drain has in flight, plus the acknowledgements that an old
    /// broker may lose when it is killed.
    static constexpr std::uint64_t kEntries = 128 * 1024;

    /// Creates the file if necessary. `boot_id` must change with each start of the machine. Fails
    /// with `invalid` if another drain has the file open.
    static Result<MovedRecord> open(const std::filesystem::path& file, ByteView boot_id);
    MovedRecord(MovedRecord&& other) noexcept;
    MovedRecord& operator=(MovedRecord&&) = delete;
    ~MovedRecord();

    /// Returns whether the previous drain was interrupted.
    bool was_interrupted() const { return was_interrupted_; }
    /// Returns whether an interrupted drain may have moved the message. `place` counts the earlier
    /// messages from its queue. Each recorded fingerprint matches only once.
    bool may_come_twice(std::uint64_t fingerprint, bool redelivered, std::uint64_t place);
    /// Records a message that is about to be moved.
    void add(std::uint64_t fingerprint);
    /// Requires that the old broker has the acknowledgements of all moved messages.
    void clear();

private:
    struct File;
    MovedRecord(OwnedFd descriptor, File* file) : descriptor_(std::move(descriptor)), file_(file) {}
    void take_over(ByteView boot_id);

    OwnedFd descriptor_;
    File* file_;
    bool was_interrupted_ = false;
    std::unordered_map<std::uint64_t, std::uint32_t> before_;
};

}  // namespace lvt::broker
