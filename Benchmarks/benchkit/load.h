/* What the generators of load share: fields of requests, a batch, times, a connection. */
#include <arpa/inet.h>
#include <endian.h>
#include <err.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "martlet_crc32c.h"

static char *put16(char *p, uint16_t v) { v = htobe16(v); memcpy(p, &v, 2); return p + 2; }
static char *put32(char *p, uint32_t v) { v = htobe32(v); memcpy(p, &v, 4); return p + 4; }
static char *put64(char *p, uint64_t v) { v = htobe64(v); memcpy(p, &v, 8); return p + 8; }
static char *put_text(char *p, const char *text) {
    size_t length = strlen(text);
    p = put16(p, (uint16_t)length);
    memcpy(p, text, length);
    return p + length;
}
static char *put_varint(char *p, int64_t value) {
    uint64_t rest = ((uint64_t)value << 1) ^ (uint64_t)(value >> 63);
    for (; rest >= 0x80; rest >>= 7) *p++ = (char)(rest | 0x80);
    *p++ = (char)rest;
    return p;
}
/* Of a compact array or string. */
static char *put_length(char *p, size_t length) {
    size_t rest = length + 1;
    for (; rest >= 0x80; rest >>= 7) *p++ = (char)(rest | 0x80);
    *p++ = (char)rest;
    return p;
}
static char *put_compact(char *p, const char *bytes, size_t length) { return (char *)memcpy(put_length(p, length), bytes, length) + length; }

/* A batch of exactly `size` bytes with `records` records of one timestamp. */
static size_t build_batch(char *batch, size_t size, int records) {
    char *p = batch + 61;
    size_t each = (size - 61) / (size_t)records;
    for (int i = 0; i < records; i++) {
        size_t space = i + 1 < records ? each : size - (size_t)(p - batch);
        /* A record is its length and: attributes, timestamp, offset, key length, value length, value, headers. */
        for (size_t value = space; value-- > 0;) {
            char head[32], length[12];
            char *h = head;
            *h++ = 0;
            h = put_varint(h, 0);
            h = put_varint(h, i);
            h = put_varint(h, -1);
            h = put_varint(h, (int64_t)value);
            size_t body = (size_t)(h - head) + value + 1;
            size_t prefix = (size_t)(put_varint(length, (int64_t)body) - length);
            if (prefix + body > space) continue;
            memcpy(p, length, prefix); p += prefix;
            memcpy(p, head, (size_t)(h - head)); p += h - head;
            for (size_t j = 0; j < value; j++) *p++ = (char)('a' + (j * 7 + (size_t)i) % 23);
            *p++ = 0;
            break;
        }
    }
    size_t total = (size_t)(p - batch);
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    uint64_t ms = (uint64_t)now.tv_sec * 1000;
    char *h = put64(batch, 0);
    h = put32(h, (uint32_t)(total - 12));
    h = put32(h, (uint32_t)-1);
    *h++ = 2;
    h += 4;
    h = put16(h, 0);
    h = put32(h, (uint32_t)records - 1);
    h = put64(h, ms);
    h = put64(h, ms);
    h = put64(h, (uint64_t)-1);
    h = put16(h, (uint16_t)-1);
    h = put32(h, (uint32_t)-1);
    put32(h, (uint32_t)records);
    put32(batch + 17, martlet_crc32c(0, batch + 21, total - 21));
    return total;
}

static double since(const struct timespec *start) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)(now.tv_sec - start->tv_sec) + (double)(now.tv_nsec - start->tv_nsec) / 1e9;
}

static int by_length(const void *left, const void *right) {
    double a = *(const double *)left, b = *(const double *)right;
    return (a > b) - (a < b);
}

static double percentile99(double *times, size_t count) {
    qsort(times, count, sizeof *times, by_length);
    return times[count * 99 / 100];
}

static int connect_to(int port) {
    int descriptor = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    if (connect(descriptor, (struct sockaddr *)&address, sizeof address) < 0) err(1, "connect");
    setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    return descriptor;
}
