/* LD_PRELOAD loads this into the broker. LEVERET_FAULTS names a file with two 64-bit integers:
 *
 *   While the first one is not zero, fdatasync() hangs.
 *   The second one is the time in seconds for which the machine has been suspended.
 *   CLOCK_MONOTONIC does not count that time.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <poll.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t* faults;

__attribute__((constructor)) static void map_faults(void) {
    const char* path = getenv("LEVERET_FAULTS");
    if (!path) abort();
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    void* mapped = mmap(nullptr, 2 * sizeof *faults, PROT_READ, MAP_SHARED, fd, 0);
    if (mapped == MAP_FAILED) abort();
    close(fd);
    faults = mapped;
}

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): glibc uses reserved names.
int fdatasync(int fd) {
    while (faults && faults[0] != 0) poll(nullptr, 0, 20);
    return (int)syscall(SYS_fdatasync, fd);
}

int clock_gettime(clockid_t clock, struct timespec* time) {
    int result = (int)syscall(SYS_clock_gettime, clock, time);
    if (result == 0 && clock == CLOCK_MONOTONIC && faults) time->tv_sec -= faults[1];
    return result;
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
