/* The least that three synced replicas on one disk cost: three threads append to a file each and sync it, without any network.
 *
 *     syncs DIRECTORY BYTES RATE REQUESTS
 *
 * Requests begin RATE times a second, and those that are due share a sync. Prints the CPU seconds for a GB, and the 50th and 99th
 * percentile of the milliseconds from when a request was to begin until all three files had it.
 */
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { REPLICAS = 3 };
static const char *directory;
static long bytes, requests;
static double rate, start;

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static double due(long request) { return start + (double)request / rate; }

static void *replica(void *result) {
    double *times = result;
    char *batch = calloc(1, (size_t)bytes);
    int file = open(directory, O_TMPFILE | O_WRONLY, 0600);
    if (file < 0 || fallocate(file, FALLOC_FL_KEEP_SIZE, 0, bytes * requests) < 0) perror(directory), exit(1);
    for (long written = 0, synced = 0; synced < requests;) {
        double wait = due(written) - now();
        if (wait > 0) usleep((useconds_t)(wait * 1e6));
        do {
            if (write(file, batch, (size_t)bytes) != bytes) perror("write"), exit(1);
        } while (++written < requests && due(written) <= now());
        if (fdatasync(file) < 0) perror("fdatasync"), exit(1);
        for (; synced < written; synced++) times[synced] = now() - due(synced);
    }
    return NULL;
}

static int rising(const void *left, const void *right) {
    return (*(const double *)left > *(const double *)right) - (*(const double *)left < *(const double *)right);
}

int main(int argc, char **argv) {
    if (argc != 5) return 2;
    directory = argv[1], bytes = atol(argv[2]), rate = atof(argv[3]), requests = atol(argv[4]), start = now() + 0.05;
    double *times = calloc((size_t)(REPLICAS * requests), sizeof *times);
    pthread_t threads[REPLICAS];
    for (int i = 0; i < REPLICAS; i++) pthread_create(&threads[i], NULL, replica, times + i * requests);
    for (int i = 0; i < REPLICAS; i++) pthread_join(threads[i], NULL);
    for (long i = requests; i < REPLICAS * requests; i++)
        if (times[i] > times[i % requests]) times[i % requests] = times[i];
    qsort(times, (size_t)requests, sizeof *times, rising);
    printf("%.2f %.3f %.3f\n", (double)clock() / CLOCKS_PER_SEC / ((double)(bytes * requests) / 1e9), times[requests / 2] * 1e3,
           times[requests * 99 / 100] * 1e3);
}
