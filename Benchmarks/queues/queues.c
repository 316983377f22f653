/* The members of a share group, with the requests and the defaults of Java's share consumer.
 *
 *     queues PORT BROKER_PID GROUP TOPIC PARTITIONS BACKLOG MEMBERS WORK RATE LEAD_IN SECONDS
 *
 * A member fetches, waits WORK seconds for each record, and accepts them all with its next fetch. Unlike Java's, members send
 * heartbeats often at first, and begin together when all have the same epoch and an assignment. With a RATE a producer sends
 * so many records a second, to the partitions in turn. It batches only what comes due while it has 5 requests in flight, and times
 * count from when a record was due. Without a RATE each partition has BACKLOG records.
 *
 * The measurement begins LEAD_IN seconds after every partition has delivered, and ends after SECONDS or when a backlog is used up.
 * With a LEAD_IN of 0 it begins at the first delivery, so that a small backlog cannot be used up before.
 * Prints its seconds, the records accepted and refused, the seconds of CPU of the broker and of this program, and the
 * 99th percentile of the seconds from produce to delivery.
 */
#include <err.h>
#include <math.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "load.h"

enum { PRODUCE = 0, FIND_COORDINATOR = 10, HEARTBEAT = 76, SHARE_FETCH = 78, SHARE_ACKNOWLEDGE = 79 };
enum { LOADING = 14, NOT_COORDINATOR = 16, FINAL_EPOCH = -1, ACCEPT = 1 };
enum { MAX_WAIT_MS = 500, MAX_BYTES = 50 << 20, MAX_RECORDS = 500 };
enum { MOST_PARTITIONS = 16, MOST_RANGES = 1024, BUFFER_BYTES = 8 << 20 };
enum { MAX_IN_FLIGHT = 5, BATCH_HEADER_BYTES = 61, RECORD_BYTES = 109, BATCH_RECORDS = 148 };
/* The last value of a produced batch ends with the time when its first record was due: so many bytes before the batch's end. */
enum { TIME_FROM_END = 1 + sizeof(double) };

struct connection {
    int descriptor, api;
    char *buffer;
    size_t filled;
    /* When its next request is to be sent. */
    double due;
    struct member *member;
};

struct acquired {
    int records, count;
    struct { int64_t first, last; } ranges[MOST_RANGES];
};

struct member {
    struct connection coordinator, leader;
    char id[23];
    int epoch, session_epoch;
    /* A bit for each partition. */
    unsigned assigned, in_session;
    double work_begin, work_end;
    struct acquired acquired[MOST_PARTITIONS];
};

static enum { JOINING, STARTING, LEADING_IN, MEASURING, DRAINING, CLOSING, LEAVING, DONE } phase;
static const char *group, *topic;
static char topic_id[16], frame[1 << 20];
static int port, poller, partitions, member_count, closed, left, in_flight;
static unsigned delivering;
static int64_t backlog;
static double work, rate, lead_in, seconds;
static double begin = INFINITY, end = INFINITY, accepted, refused, broker_cpu, own_cpu, *latencies;
static size_t produced, delivered;
static clockid_t broker_clock;
static struct member *members;
static struct connection producer;

static double read_clock(clockid_t clock) {
    struct timespec time;
    if (clock_gettime(clock, &time) < 0) err(1, "clock_gettime");
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}
static double now(void) { return read_clock(CLOCK_MONOTONIC); }
static bool is_measured(double time) { return time >= begin && time < end; }

/* Requests */

static char *put8(char *p, char v) { *p = v; return p + 1; }
static char *put_string(char *p, const char *text) { return put_compact(p, text, strlen(text)); }

static char *put_header(struct connection *connection, int api, int version) {
    connection->api = api;
    return put8(put_text(put32(put16(put16(frame + 4, api), version), 7), "load"), 0);
}

static void send_frame(struct connection *connection, char *p, double next) {
    p = put8(p, 0);
    put32(frame, p - frame - 4);
    if (write(connection->descriptor, frame, p - frame) != p - frame) err(1, "write");
    connection->due = next;
}

/* It makes a broker create its topic of offsets. */
static void send_find_coordinator(struct connection *connection) {
    send_frame(connection, put8(put_string(put_header(connection, FIND_COORDINATOR, 3), group), 0), INFINITY);
}

static void send_heartbeat(struct member *member) {
    if (phase == LEAVING) member->epoch = FINAL_EPOCH;
    char *p = put_string(put_string(put_header(&member->coordinator, HEARTBEAT, 1), group), member->id);
    p = put8(put32(p, member->epoch), 0);
    send_frame(&member->coordinator, member->epoch ? put8(p, 0) : put_string(put_length(p, 1), topic), INFINITY);
}

/* A list of topics with these partitions, and with accepts unless `acquired` is NULL. */
static char *put_partitions(char *p, unsigned set, const struct acquired *acquired) {
    if (!set) return put_length(p, 0);
    p = put_length(mempcpy(put_length(p, 1), topic_id, 16), __builtin_popcount(set));
    for (int i = 0; i < partitions; i++) {
        if (!(set >> i & 1)) continue;
        p = put32(p, i);
        if (!acquired) continue;
        p = put_length(p, acquired[i].count);
        for (int j = 0; j < acquired[i].count; j++) {
            p = put64(put64(p, acquired[i].ranges[j].first), acquired[i].ranges[j].last);
            p = put8(put8(put_length(p, 1), ACCEPT), 0);
        }
        p = put8(p, 0);
    }
    return put8(p, 0);
}

/* With the next fetch, or with the end of the session. */
static void send_accepts(struct member *member) {
    unsigned held = 0;
    for (int i = 0; i < partitions; i++) held |= (member->acquired[i].count > 0) << i;
    char *p = put_header(&member->leader, phase == CLOSING ? SHARE_ACKNOWLEDGE : SHARE_FETCH, 2);
    p = put_string(put_string(p, group), member->id);
    if (phase == CLOSING) {
        p = put_partitions(put8(put32(p, FINAL_EPOCH), false), held, member->acquired);
    } else {
        p = put32(put32(put32(put32(p, member->session_epoch++), MAX_WAIT_MS), 1), MAX_BYTES);
        /* Batch-optimized, and no renewal. */
        p = put8(put8(put32(put32(p, MAX_RECORDS), MAX_RECORDS), 0), false);
        p = put_partitions(p, held | (member->assigned & ~member->in_session), member->acquired);
        p = put_partitions(p, member->in_session & ~member->assigned, NULL);
        member->in_session = member->assigned;
    }
    send_frame(&member->leader, p, INFINITY);
}

static void send_records(double time) {
    static int sent;
    char batch[16 << 10];
    int count = fmin(1 + (time - producer.due) * rate, BATCH_RECORDS);
    for (int i = 0; i < count; i++) produced += is_measured(producer.due + i / rate);
    size_t size = build_batch(batch, BATCH_HEADER_BYTES + count * RECORD_BYTES, count);
    memcpy(batch + size - TIME_FROM_END, &producer.due, sizeof producer.due);
    put32(batch + 17, martlet_crc32c(0, batch + 21, size - 21));
    char *p = put32(put16(put8(put_header(&producer, PRODUCE, 12), 0), -1), 30000);
    p = put32(put_length(put_string(put_length(p, 1), topic), 1), sent++ % partitions);
    send_frame(&producer, put16(put_compact(p, batch, size), 0), producer.due < end ? producer.due + count / rate : INFINITY);
    in_flight++;
}

/* Responses. They have no tagged fields, so a structure ends with one byte. */

static uint64_t get(char **p, int bytes) {
    uint64_t value = 0;
    while (bytes--) value = value << 8 | (uint8_t)*(*p)++;
    return value;
}

/* Null counts as empty. */
static int get_length(char **p) {
    int value = 0;
    for (int shift = 0, byte = 0x80; byte & 0x80; shift += 7) value |= ((byte = get(p, 1)) & 0x7f) << shift;
    return value ? value - 1 : 0;
}

static char *get_bytes(char **p) {
    int length = get_length(p);
    return (*p += length) - length;
}

/* A code, and its message. */
static int get_error(char **p) {
    int code = get(p, 2);
    get_bytes(p);
    return code;
}

static void check(int error, const char *what) {
    if (error) errx(1, "error %d for %s", error, what);
}

static void take_heartbeat(struct member *member, char *p) {
    int error = get_error(&p);
    member->coordinator.due = now() + 0.2;
    if (error >= LOADING && error <= NOT_COORDINATOR) return;
    check(error, "a heartbeat");
    if (member->epoch == FINAL_EPOCH) {
        member->coordinator.due = INFINITY;
        left++;
        return;
    }
    get_bytes(&p);
    member->epoch = get(&p, 4);
    double interval = get(&p, 4) / 1e3;
    if (phase != JOINING && phase != LEAVING) member->coordinator.due = now() + interval;
    if (get(&p, 1) != 1) return;
    member->assigned = 0;
    if (!get_length(&p)) return;
    memcpy(topic_id, p, 16);
    p += 16;
    for (int count = get_length(&p); count--;) member->assigned |= 1u << get(&p, 4);
}

/* The work on one fetch can take seconds, so its records count by the part of that time that was measured. */
static double measured_part(const struct member *member) {
    if (member->work_end == member->work_begin) return phase == MEASURING;
    return fmax(fmin(member->work_end, end) - fmax(member->work_begin, begin), 0) / (member->work_end - member->work_begin);
}

static void note_latencies(char *p, const char *batches_end, int64_t first, int64_t last) {
    while (p + 12 <= batches_end) {
        char *last_delta = p + 23;
        int64_t base = get(&p, 8), length = get(&p, 4), count = get(&last_delta, 4) + 1;
        p += length;
        double due;
        memcpy(&due, p - TIME_FROM_END, sizeof due);
        for (int i = 0; i < count; i++) {
            if (base + i < first || base + i > last || !is_measured(due + i / rate)) continue;
            if (delivered == produced) errx(1, "more deliveries than records");
            latencies[delivered++] = now() - (due + i / rate);
        }
    }
}

static void take_records(char **p, struct acquired *acquired) {
    char *batches = get_bytes(p), *batches_end = *p;
    if ((acquired->count = get_length(p)) > MOST_RANGES) errx(1, "too many ranges");
    for (int i = 0; i < acquired->count; i++, ++*p) {
        int64_t first = acquired->ranges[i].first = get(p, 8), last = acquired->ranges[i].last = get(p, 8), deliveries = get(p, 2);
        acquired->records += last - first + 1;
        if (rate && deliveries == 1) note_latencies(batches, batches_end, first, last);
        if (rate || last + 1 < backlog) continue;
        if (phase < MEASURING) errx(1, "the backlog was used up before the measurement");
        end = fmin(end, now());
    }
}

/* Of ShareFetch or ShareAcknowledge. */
static void take_partitions(struct member *member, char *p) {
    bool is_fetch = member->leader.api == SHARE_FETCH;
    int unanswered = 0, records = 0;
    for (int i = 0; i < partitions; i++) unanswered += member->acquired[i].records;
    check(get_error(&p), "a share session");
    p += 4; /* the duration of locks */
    for (int topics = get_length(&p); topics--; p++) {
        p += sizeof topic_id;
        for (int count = get_length(&p); count--; p++) {
            int partition = get(&p, 4);
            struct acquired *acquired = &member->acquired[partition];
            if (is_fetch) check(get_error(&p), "a fetch");
            if (get_error(&p)) refused += acquired->records;
            else accepted += acquired->records * measured_part(member);
            unanswered -= acquired->records;
            acquired->records = 0;
            p += 9; /* the leader */
            if (is_fetch) take_records(&p, acquired);
            records += acquired->records;
            delivering |= (acquired->records > 0) << partition;
        }
    }
    if (unanswered) errx(1, "no response to the accepts of %d records", unanswered);
    member->work_begin = now();
    member->work_end = member->work_begin + records * work;
    if (!is_fetch) closed++;
    else if (records && work && member->work_begin < end) member->leader.due = member->work_end;
    else send_accepts(member);
}

static void take_response(struct connection *connection, char *p) {
    /* Before the error code Produce has its topic and partition, and the others a throttle time. */
    p += connection->api == PRODUCE ? 2 + strlen(topic) + 5 : 4;
    switch (connection->api) {
    case PRODUCE: check(get(&p, 2), "a produce"); in_flight--; break;
    case FIND_COORDINATOR: send_heartbeat(connection->member); break;
    case HEARTBEAT: take_heartbeat(connection->member, p); break;
    default: take_partitions(connection->member, p);
    }
}

static void receive(struct connection *connection) {
    ssize_t got = read(connection->descriptor, connection->buffer + connection->filled, BUFFER_BYTES - connection->filled);
    if (got <= 0) errx(1, "closed, or a response is too large");
    for (connection->filled += got; connection->filled >= 4;) {
        char *p = connection->buffer;
        size_t size = 4 + get(&p, 4);
        if (connection->filled < size) return;
        take_response(connection, p + 5);
        memmove(connection->buffer, connection->buffer + size, connection->filled -= size);
    }
}

/* The run */

static void open_connection(struct connection *connection, struct member *member) {
    int descriptor = connect_to(port);
    *connection = (struct connection){.descriptor = descriptor, .buffer = malloc(BUFFER_BYTES), .due = INFINITY, .member = member};
    if (epoll_ctl(poller, EPOLL_CTL_ADD, descriptor, &(struct epoll_event){EPOLLIN, {.ptr = connection}}) < 0) err(1, "epoll_ctl");
}

/* Moves to the next phase if this one is over. */
static void advance(double time) {
    switch (phase) {
    case JOINING:
        for (int i = 0; i < member_count; i++) if (!members[i].assigned || members[i].epoch != members[0].epoch) return;
        for (int i = 0; i < member_count; i++) members[i].leader.due = time;
        if (rate) producer.due = time;
        break;
    case STARTING:
        if (__builtin_popcount(delivering) < (lead_in > 0 ? partitions : 1)) return;
        begin = time + lead_in;
        end = begin + seconds;
        break;
    case LEADING_IN:
    case MEASURING:
        if (time < (phase == MEASURING ? end : begin)) return;
        broker_cpu = read_clock(broker_clock) - broker_cpu;
        own_cpu = read_clock(CLOCK_PROCESS_CPUTIME_ID) - own_cpu;
        break;
    case DRAINING:
        if (producer.due < end || delivered < produced) return;
        /* The rest of the work would not count. */
        for (int i = 0; i < member_count; i++) if (isfinite(members[i].leader.due)) members[i].leader.due = time;
        break;
    case CLOSING:
        if (closed < member_count) return;
        for (int i = 0; i < member_count; i++) if (isfinite(members[i].coordinator.due)) members[i].coordinator.due = time;
        break;
    default:
        if (left < member_count) return;
    }
    phase++;
}

/* Returns when the next request is due. */
static double send_due_requests(double time) {
    if (producer.due <= time && in_flight < MAX_IN_FLIGHT) send_records(time);
    double next = in_flight < MAX_IN_FLIGHT ? producer.due : INFINITY;
    for (struct member *member = members; member < members + member_count; member++) {
        if (member->coordinator.due <= time) send_heartbeat(member);
        if (member->leader.due <= time) send_accepts(member);
        next = fmin(next, fmin(member->coordinator.due, member->leader.due));
    }
    return next;
}

int main(int argc, char **argv) {
    if (argc != 12) return 2;
    port = atoi(argv[1]), group = argv[3], topic = argv[4], partitions = atoi(argv[5]), backlog = atoll(argv[6]);
    member_count = atoi(argv[7]), work = atof(argv[8]), rate = atof(argv[9]), lead_in = atof(argv[10]), seconds = atof(argv[11]);
    if (partitions > MOST_PARTITIONS || clock_getcpuclockid(atoi(argv[2]), &broker_clock)) return 2;
    latencies = calloc(rate * seconds + 2, sizeof *latencies);
    members = calloc(member_count, sizeof *members);
    poller = epoll_create1(0);
    open_connection(&producer, NULL);
    for (int i = 0; i < member_count; i++) {
        /* As a UUID in Base64. */
        snprintf(members[i].id, sizeof members[i].id, "%021dA", i);
        open_connection(&members[i].coordinator, &members[i]);
        open_connection(&members[i].leader, &members[i]);
        send_find_coordinator(&members[i].coordinator);
    }
    for (; phase != DONE; advance(now())) {
        struct epoll_event events[64];
        double next = send_due_requests(now()), wait = fmin(fmax(next - now(), 0), 0.01);
        int count = epoll_pwait2(poller, events, 64, &(struct timespec){.tv_nsec = wait * 1e9}, NULL);
        if (count < 0) err(1, "epoll_pwait2");
        for (int i = 0; i < count; i++) receive(events[i].data.ptr);
    }
    printf("%f %.0f %.0f %f %f %f\n", end - begin, accepted, refused, broker_cpu, own_cpu, percentile99(latencies, delivered));
}
