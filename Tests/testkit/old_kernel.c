/* A library for LD_PRELOAD with the faults of older kernels. gray_failures.py compiles it.
 *
 * Linux 5.9 and 5.10: a read that must not wait returns 0 for bytes that are not in the cache. Here none are.
 * Before 5.8: only the inode has the error of a write, and it can be evicted once the file is closed. Here that happens at once. The
 * writes that fail are those of the files whose paths contain FAILING_FILES, if that is not empty.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { FILES = 65536 };

static _Atomic int has_error[FILES];

static ssize_t noted(int file, ssize_t written) {
    const char *failing = getenv("FAILING_FILES");
    char link[32], path[PATH_MAX] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    if (written > 0 && *failing && readlink(link, path, sizeof path - 1) > 0 && strstr(path, failing)) has_error[file % FILES] = 1;
    return written;
}

ssize_t pwrite(int file, const void *bytes, size_t count, off_t position) {
    return noted(file, syscall(SYS_pwrite64, file, bytes, count, position));
}

ssize_t pwritev(int file, const struct iovec *pieces, int count, off_t position) {
    return noted(file, syscall(SYS_pwritev, file, pieces, count, position, 0L));
}

ssize_t preadv2(int file, const struct iovec *pieces, int count, off_t position, int flags) {
    return flags & RWF_NOWAIT ? 0 : syscall(SYS_preadv2, file, pieces, count, position, 0L, flags);
}

/* It does not reach the real disk, whose speed therefore does not matter. */
int fdatasync(int file) {
    if (!atomic_exchange(&has_error[file % FILES], 0)) return 0;
    errno = EIO;
    return -1;
}

int fsync(int file) { return fdatasync(file); }

int close(int file) {
    if (file >= 0) has_error[file % FILES] = 0;
    return (int)syscall(SYS_close, file);
}
