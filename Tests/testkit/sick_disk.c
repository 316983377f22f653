/* A library for LD_PRELOAD that delays a program's syncs. gray_failures.py compiles and controls it.
 *
 * The variable SICK_DISK names a symbolic link. While its target is "slow", each sync takes 200 ms longer. While it is "hung", no sync returns.
 */
#define _GNU_SOURCE
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { SLOW_MICROSECONDS = 200000, POLL_MICROSECONDS = 20000 };

static int disk_is(const char *state) {
    char target[16] = {0};
    ssize_t length = readlink(getenv("SICK_DISK"), target, sizeof target - 1);
    return length > 0 && strcmp(target, state) == 0;
}

static int delayed_sync(long call, int file) {
    while (disk_is("hung")) usleep(POLL_MICROSECONDS);
    if (disk_is("slow")) usleep(SLOW_MICROSECONDS);
    return (int)syscall(call, file);
}

int fsync(int file) { return delayed_sync(SYS_fsync, file); }
int fdatasync(int file) { return delayed_sync(SYS_fdatasync, file); }
int syncfs(int file) { return delayed_sync(SYS_syncfs, file); }
