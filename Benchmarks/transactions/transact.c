/* Transactions of one record, in the requests that Java's producer makes for them (KIP-890): Produce v12, EndTxn v5.
 *
 *     transact PORT TOPIC PRODUCERS SECONDS RATE
 *
 * Each producer has a connection and a partition. With a RATE of 0 it begins a transaction when its last one is committed;
 * otherwise all together begin so many a second. Prints the number of commits, the seconds, and the 99th percentiles in seconds
 * of the time from when a transaction was to begin until it was committed, and of the time of EndTxn alone.
 */
#include <err.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "load.h"

enum { IDLE = -1, PRODUCE = 0, INIT_PRODUCER_ID = 22, END_TXN = 26 };
enum { LOADING = 14, NOT_COORDINATOR = 16, CONCURRENT_TRANSACTIONS = 51 };
enum { BATCH_BYTES = 170, MOST_COMMITS = 1 << 24 };

struct producer {
    int descriptor, partition, api;
    char name[32];
    char id_and_epoch[10];
    double due, ending;
};

static const char *topic;
static char batch[BATCH_BYTES];
static size_t batch_size;
static double whole_times[MOST_COMMITS], end_times[MOST_COMMITS];

static char *put_produce(char *p, const struct producer *producer) {
    put16(batch + 21, 0x10);
    /* Each transaction has an epoch of its own, and so begins with sequence 0. */
    put32(mempcpy(batch + 43, producer->id_and_epoch, 10), 0);
    put32(batch + 17, martlet_crc32c(0, batch + 21, batch_size - 21));
    p = put32(put16(p, (uint16_t)-1), 30000);
    *p++ = 2;
    p = put_compact(p, topic, strlen(topic));
    *p++ = 2;
    p = put_compact(put32(p, (uint32_t)producer->partition), batch, batch_size);
    return put16(p, 0);
}

static void request(struct producer *producer, int api) {
    char frame[1024];
    char *p = put16(put16(frame + 4, (uint16_t)api), api == PRODUCE ? 12 : 5);
    p = put_text(put32(p, 7), "load");
    *p++ = 0;
    p = put_compact(p, producer->name, strlen(producer->name));
    if (api == PRODUCE) {
        p = put_produce(p, producer);
    } else if (api == INIT_PRODUCER_ID) {
        p = put16(put64(put32(p, 60000), (uint64_t)-1), (uint16_t)-1);
    } else {
        p = mempcpy(p, producer->id_and_epoch, 10);
        *p++ = 1;
    }
    *p++ = 0;
    put32(frame, (uint32_t)(p - frame - 4));
    if (write(producer->descriptor, frame, (size_t)(p - frame)) != p - frame) err(1, "write");
    producer->api = api;
}

/* Takes the response. A request that came too early is sent again at once. */
static int succeeded(struct producer *producer) {
    unsigned char response[1024];
    for (ssize_t size = 0, got; size < 4 || size < 4 + (response[2] << 8 | response[3]); size += got) {
        got = read(producer->descriptor, response + size, sizeof response - (size_t)size);
        if (got <= 0) errx(1, "closed");
    }
    unsigned char *code = response + 9 + (producer->api == PRODUCE ? 2 + strlen(topic) + 5 : 4);
    int error = code[0] << 8 | code[1];
    if (error == CONCURRENT_TRANSACTIONS || (error >= LOADING && error <= NOT_COORDINATOR)) {
        request(producer, producer->api);
        return 0;
    }
    if (error) errx(1, "%s: error %d for API %d", producer->name, error, producer->api);
    if (producer->api != PRODUCE) memcpy(producer->id_and_epoch, code + 2, 10);
    return 1;
}

static struct producer make_producer(int port, int partition) {
    struct producer producer = {.descriptor = connect_to(port), .partition = partition};
    snprintf(producer.name, sizeof producer.name, "lean-%d", partition);
    request(&producer, INIT_PRODUCER_ID);
    while (!succeeded(&producer)) continue;
    producer.api = IDLE;
    return producer;
}

int main(int argc, char **argv) {
    if (argc != 6) return 2;
    topic = argv[2];
    int count = atoi(argv[3]), busy = count;
    double seconds = atof(argv[4]), rate = atof(argv[5]);
    struct producer all[count];
    struct pollfd polls[count];
    batch_size = build_batch(batch, BATCH_BYTES, 1);
    for (int i = 0; i < count; i++) {
        all[i] = make_producer(atoi(argv[1]), i);
        all[i].due = rate > 0 ? i / rate : 0;
        polls[i] = (struct pollfd){.fd = all[i].descriptor, .events = POLLIN};
    }
    size_t commits = 0;
    struct timespec start;
    clock_gettime(CLOCK_MONOTONIC, &start);
    while (busy > 0) {
        double now = since(&start), wait = 0.5;
        for (int i = 0; i < count; i++) {
            if (all[i].api != IDLE) continue;
            if (all[i].due <= now) request(&all[i], PRODUCE);
            else if (all[i].due - now < wait) wait = all[i].due - now;
        }
        if (ppoll(polls, (nfds_t)count, &(struct timespec){.tv_nsec = (long)(wait * 1e9)}, NULL) < 0) err(1, "ppoll");
        for (int i = 0; i < count; i++) {
            struct producer *producer = &all[i];
            if (!polls[i].revents || !succeeded(producer)) continue;
            now = since(&start);
            if (producer->api == PRODUCE) {
                producer->ending = now;
                request(producer, END_TXN);
                continue;
            }
            if (commits == MOST_COMMITS) errx(1, "too many commits");
            whole_times[commits] = now - producer->due;
            end_times[commits++] = now - producer->ending;
            producer->due = rate > 0 ? producer->due + count / rate : now;
            if (producer->due < seconds) producer->api = IDLE;
            else busy--;
        }
    }
    double taken = since(&start);
    printf("%zu %f %f %f\n", commits, taken, percentile99(whole_times, commits), percentile99(end_times, commits));
}
