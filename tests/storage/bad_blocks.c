/* These replacements of libc's calls give files bad blocks. A test program links them, or
 * LD_PRELOAD loads them into the broker.
 *
 * A block of 4 KiB that begins with "BADBLOCK" acts like a bad sector. Reading it fails with EIO,
 * and so does changing a part of it. Overwriting all of it makes it good again.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#undef fread_unlocked

constexpr int kBlockBytes = 4096;
constexpr int kMarkBytes = 8;

static atomic_int failing_reads;

/* The next calls of pread() fail with EIO, whatever they read. */
void fail_next_reads(int count) { failing_reads = count; }

static int fail(void) {
    errno = EIO;
    return -1;
}

/* The buffer also suits a file that is open with O_DIRECT. */
static bool is_bad(int fd, off_t offset) {
    alignas(kBlockBytes) char block[kBlockBytes];
    const int before = errno;
    const long got = syscall(SYS_pread64, fd, block, sizeof block, offset - offset % kBlockBytes);
    errno = before;
    return got >= kMarkBytes && memcmp(block, "BADBLOCK", kMarkBytes) == 0;
}

/* `bytes` have been read at the offset. */
static bool has_bad_block(int fd, const char* bytes, off_t size, off_t offset) {
    for (off_t at = -(offset % kBlockBytes); size > 0 && at < size; at += kBlockBytes) {
        const bool may_be_bad = at < 0 || bytes[at] == 'B';
        if (may_be_bad && is_bad(fd, offset + at)) return true;
    }
    return false;
}

static bool cuts_bad_block(int fd, off_t offset) {
    return offset % kBlockBytes != 0 && is_bad(fd, offset);
}

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): glibc uses reserved names.
ssize_t pread(int fd, void* to, size_t size, off_t offset) {
    if (failing_reads > 0 && failing_reads-- > 0) return fail();
    const ssize_t got = syscall(SYS_pread64, fd, to, size, offset);
    return has_bad_block(fd, to, got, offset) ? fail() : got;
}

/* RocksDB reads its manifest with this. */
size_t fread_unlocked(void* to, size_t size, size_t count, FILE* file) {
    const off_t offset = ftello(file);
    const size_t got = fread(to, size, count, file);
    if (offset < 0 || !has_bad_block(fileno(file), to, (off_t)(got * size), offset)) return got;
    clearerr(file);
    errno = EIO;
    return 0;
}

ssize_t pwritev(int fd, const struct iovec* parts, int count, off_t offset) {
    off_t end = offset;
    for (int i = 0; i < count; ++i) end += (off_t)parts[i].iov_len;
    if (cuts_bad_block(fd, offset) || cuts_bad_block(fd, end)) return fail();
    return syscall(SYS_pwritev, fd, parts, count, offset, 0L);
}

ssize_t pwrite(int fd, const void* bytes, size_t size, off_t offset) {
    return pwritev(fd, &(struct iovec){(void*)bytes, size}, 1, offset);
}

int ftruncate(int fd, off_t size) {
    return cuts_bad_block(fd, size) ? fail() : (int)syscall(SYS_ftruncate, fd, size);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
