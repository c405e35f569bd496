/* Loaded into the broker by LD_PRELOAD: the wall clock begins at LEVERET_CLOCK (seconds since 1970) and runs on.
 *
 * Stored messages have times at which they expire; a test that opens them is to find them on any day.
 * If LEVERET_CLOCK_STEP names a file, the seconds in its first eight bytes are added to each reading.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static time_t ahead_s;
static const volatile int64_t* step_s;

__attribute__((constructor)) static void begin(void) {
    const char* wanted = getenv("LEVERET_CLOCK");
    struct timespec now;
    syscall(SYS_clock_gettime, CLOCK_REALTIME, &now);
    if (wanted) ahead_s = (time_t)strtoll(wanted, nullptr, 10) - now.tv_sec;
    const char* step_file = getenv("LEVERET_CLOCK_STEP");
    if (!step_file) return;
    int fd = open(step_file, O_RDONLY | O_CLOEXEC);
    void* mapped = mmap(nullptr, sizeof *step_s, PROT_READ, MAP_SHARED, fd, 0);
    if (mapped == MAP_FAILED) abort();
    close(fd);
    step_s = mapped;
}

int clock_gettime(clockid_t clock, struct timespec* time) {
    int result = (int)syscall(SYS_clock_gettime, clock, time);
    if (result == 0 && clock == CLOCK_REALTIME) time->tv_sec += ahead_s + (step_s ? *step_s : 0);
    return result;
}

/* RocksDB dates its tables with this function, which does not call the one above. */
time_t time(time_t* out) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (out) *out = now.tv_sec;
    return now.tv_sec;
}
