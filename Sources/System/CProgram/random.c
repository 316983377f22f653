#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/random.h>

/* Debian's libexpat.a and libstdc++.a refer to these functions, which glibc has only since 2.36. With definitions of its own,
   the program also starts with glibc 2.35. They cannot report an error, so they abort, as glibc's do. */

void arc4random_buf(void *buffer, size_t count)
{
    char *next = buffer;
    while (count > 0) {
        ssize_t filled = getrandom(next, count, 0);
        if (filled < 0 && errno == EINTR)
            continue;
        if (filled < 0)
            abort();
        next += filled;
        count -= (size_t)filled;
    }
}

uint32_t arc4random(void)
{
    uint32_t value;
    arc4random_buf(&value, sizeof value);
    return value;
}
