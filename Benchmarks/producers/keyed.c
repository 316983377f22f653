/* The load of producers with keys: each Produce v7 request (acks=all) has 16 KiB, in one batch for each of up to 16 partitions.
 *
 *     keyed PORT[,PORT...] TOPIC PARTITIONS SECONDS RATE CONNECTIONS
 *
 * Of N brokers, the one at position P % N in the list has to lead partition P. Each broker gets CONNECTIONS connections,
 * which keep up to five requests in flight each. RATE is requests a second over all of them, or 0 for as many as are taken.
 * With a RATE, the time of a request counts from when it was due (an open loop).
 * Prints the bytes of all batches, the seconds, and the 50th and 99th percentile in milliseconds.
 */
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <math.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "load.h"

enum { MOST_BROKERS = 8, IN_FLIGHT = 5, WIDEST = 16, REQUEST_BYTES = 16384, RECORD_BYTES = 256, ROW_BYTES = 30 };

static const char *topic;
static int width, kinds, broker_count, connection_count;
static char **frames[MOST_BROKERS];
static size_t frame_size, batch_size, response_size;
static struct timespec start;
static double *times;
static long answered;

static struct connection {
    long begun, ended;
    size_t unsent, received;
    double due[IN_FLIGHT];
    char response[1024];
} *connections;

/* One request for each run of `width` among the partitions that a broker leads. */
static char **build_frames(int broker, int partitions) {
    static char batch[REQUEST_BYTES + 64];
    int led = partitions / broker_count;
    width = led < WIDEST ? led : WIDEST;
    kinds = led / width;
    batch_size = build_batch(batch, (size_t)(REQUEST_BYTES / width), REQUEST_BYTES / width / RECORD_BYTES);
    response_size = 4 + 4 + 4 + 2 + strlen(topic) + 4 + (size_t)width * ROW_BYTES + 4;
    char **built = calloc((size_t)kinds, sizeof *built);
    for (int kind = 0; kind < kinds; kind++) {
        built[kind] = malloc(2 * REQUEST_BYTES);
        char *p = put_text(put32(put16(put16(built[kind] + 4, 0), 7), 7), "keyed");
        p = put32(put16(put16(p, (uint16_t)-1), (uint16_t)-1), 30000);
        p = put32(put_text(put32(p, 1), topic), (uint32_t)width);
        for (int i = 0; i < width; i++) {
            int partition = (kind * width + i) * broker_count + broker;
            p = put32(put32(p, (uint32_t)partition), (uint32_t)batch_size);
            p = mempcpy(p, batch, batch_size);
        }
        frame_size = (size_t)(p - built[kind]);
        put32(built[kind], (uint32_t)frame_size - 4);
    }
    return built;
}

/* Sends what is due. Returns when the connection's next request is due; infinity if it waits for its socket, or is done. */
static double send_due(int number, int socket, double seconds, double rate) {
    struct connection *c = &connections[number];
    for (;;) {
        if (c->unsent == 0) {
            double now = since(&start), due = rate > 0 ? (double)(c->begun * connection_count + number) / rate : now;
            if (due >= seconds || c->begun - c->ended == IN_FLIGHT) return INFINITY;
            if (due > now) return due;
            c->due[c->begun++ % IN_FLIGHT] = due;
            c->unsent = frame_size;
        }
        char *frame = frames[number % broker_count][(c->begun + number * kinds / connection_count) % kinds];
        ssize_t sent = send(socket, frame + frame_size - c->unsent, c->unsent, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent < 0 && errno != EAGAIN) err(1, "send");
        if (sent < 0) return INFINITY;
        c->unsent -= (size_t)sent;
    }
}

static void receive(struct connection *c, int socket) {
    char bytes[IN_FLIGHT * sizeof c->response];
    ssize_t got = read(socket, bytes, sizeof bytes);
    if (got <= 0) errx(1, "the broker has closed a connection");
    for (ssize_t i = 0; i < got; i++) {
        c->response[c->received++] = bytes[i];
        if (c->received < response_size) continue;
        for (int row = 1; row <= width; row++) {
            const char *error = c->response + response_size - 4 - row * ROW_BYTES + 4;
            if (error[0] || error[1]) errx(1, "the broker responds with error %d", error[1]);
        }
        if ((answered & 0xFFFF) == 0) times = reallocarray(times, (size_t)answered + 0x10000, sizeof *times);
        times[answered++] = since(&start) - c->due[c->ended++ % IN_FLIGHT];
        c->received = 0;
    }
}

int main(int argc, char **argv) {
    if (argc != 7 || strlen(argv[2]) > 249) errx(2, "usage: keyed PORT[,PORT...] TOPIC PARTITIONS SECONDS RATE CONNECTIONS");
    int ports[MOST_BROKERS];
    for (char *port = strtok(argv[1], ","); port && broker_count < MOST_BROKERS; port = strtok(NULL, ",")) ports[broker_count++] = atoi(port);
    topic = argv[2];
    int partitions = atoi(argv[3]);
    connection_count = broker_count * atoi(argv[6]);
    if (partitions < broker_count || connection_count < 1) errx(2, "each broker needs a partition and a connection");
    for (int broker = 0; broker < broker_count; broker++) frames[broker] = build_frames(broker, partitions);
    connections = calloc((size_t)connection_count, sizeof *connections);
    struct pollfd *polls = calloc((size_t)connection_count, sizeof *polls);
    for (int i = 0; i < connection_count; i++) polls[i].fd = connect_to(ports[i % broker_count]);
    double seconds = atof(argv[4]), rate = atof(argv[5]);
    clock_gettime(CLOCK_MONOTONIC, &start);
    for (;;) {
        double next = INFINITY;
        long open = 0;
        for (int i = 0; i < connection_count; i++) {
            double due = send_due(i, polls[i].fd, seconds, rate);
            if (due < next) next = due;
            open += connections[i].begun - connections[i].ended;
            polls[i].events = (short)(POLLIN | (connections[i].unsent > 0 ? POLLOUT : 0));
        }
        if (open == 0 && isinf(next)) break;
        double wait = isinf(next) ? 60 : next - since(&start);
        long nanoseconds = wait > 0 ? (long)(wait * 1e9) : 0;
        struct timespec patience = {nanoseconds / 1000000000, nanoseconds % 1000000000};
        if (ppoll(polls, (nfds_t)connection_count, &patience, NULL) == 0 && isinf(next)) errx(1, "no response for a minute");
        for (int i = 0; i < connection_count; i++)
            if (polls[i].revents & ~POLLOUT) receive(&connections[i], polls[i].fd);
    }
    double taken = since(&start);
    qsort(times, (size_t)answered, sizeof *times, by_length);
    printf("%zu %.6f %.4f %.4f\n", (size_t)answered * (size_t)width * batch_size, taken, times[answered / 2] * 1e3, times[answered * 99 / 100] * 1e3);
}
