#include <errno.h>
#include <stdlib.h>
#include <sys/random.h>

/* Debian's libexpat.a calls this function, which glibc has only since 2.36. With a definition of its own, the program also
   starts with glibc 2.35. The function cannot report an error, so it aborts, as glibc's does. */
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
