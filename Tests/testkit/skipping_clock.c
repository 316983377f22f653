/* A library for LD_PRELOAD that moves a running program's monotonic clock forward. aging.py compiles and controls it.
 *
 * The variable SKIPPED_SECONDS names a symbolic link, whose target is the number of seconds to add.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static long skipped_seconds(void) {
    char target[24] = {0};
    int callers_error = errno;
    ssize_t length = readlink(getenv("SKIPPED_SECONDS"), target, sizeof target - 1);
    errno = callers_error;
    return length > 0 ? atol(target) : 0;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = (int)syscall(SYS_clock_gettime, clock, time);
    if (result == 0 && clock == CLOCK_MONOTONIC) time->tv_sec += skipped_seconds();
    return result;
}
