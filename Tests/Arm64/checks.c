/* Calls Martlet's C code as the Swift code does. test_c_code.py builds it for arm64, and names one check as its argument. */
#undef NDEBUG
#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "martlet_crc32c.h"
#include "martlet_curl.h"
#include "martlet_event_loop.h"
#include "martlet_linux.h"
#include "martlet_memory.h"
#include "martlet_microhttpd.h"
#include "martlet_program.h"
#include "martlet_protobuf.h"
#include "martlet_re2.h"
#include "martlet_simulation.h"

static void print_machine(void) {
    printf("char %d, epoll_event %zu, page %ld\n", (char)-1, sizeof(struct epoll_event), sysconf(_SC_PAGESIZE));
}

static uint32_t crc32c_by_bits(uint32_t seed, const uint8_t *bytes, size_t count) {
    uint32_t crc = ~seed;
    for (size_t index = 0; index < count; index++) {
        crc ^= bytes[index];
        for (int bit = 0; bit < 8; bit++) crc = crc >> 1 ^ (crc & 1 ? 0x82F63B78u : 0);
    }
    return ~crc;
}

static void check_crc32c(void) {
    assert(martlet_crc32c_has(MARTLET_CRC32C_HARDWARE));
    assert(martlet_crc32c(0, "123456789", 9) == 0xE3069283u);
    uint8_t bytes[300];
    for (size_t index = 0; index < sizeof bytes; index++) bytes[index] = (uint8_t)rand();
    for (size_t start = 0; start < 8; start++) {
        for (size_t count = 0; start + count <= sizeof bytes; count++) {
            const uint32_t seed = (uint32_t)rand();
            const uint32_t expected = crc32c_by_bits(seed, bytes + start, count);
            assert(martlet_crc32c_by(MARTLET_CRC32C_HARDWARE, seed, bytes + start, count) == expected);
            assert(martlet_crc32c_by(MARTLET_CRC32C_TABLE, seed, bytes + start, count) == expected);
        }
    }
}

/* There are several events, since a wrong size of epoll_event shows only from the second one on. */
static void check_events(void) {
    enum { count = 5 };
    const uint64_t first_key = 0xFEDCBA9876543210u;
    const int epoll = epoll_create1(0);
    for (int index = 0; index < count; index++) {
        assert(martlet_epoll_control(epoll, EPOLL_CTL_ADD, eventfd(1, 0), EPOLLIN, first_key + index) == 0);
    }
    struct epoll_event *events = martlet_epoll_events(count);
    assert(epoll_wait(epoll, events, count, -1) == count);
    for (int index = 0; index < count; index++) {
        assert(martlet_epoll_event_flags(events, index) == EPOLLIN);
        assert(martlet_epoll_event_data(events, index) == first_key + index);
    }
}

static void check_signals(void) {
    sigset_t mask;
    sigemptyset(&mask);
    sigaddset(&mask, SIGTERM);
    assert(sigprocmask(SIG_BLOCK, &mask, NULL) == 0);
    const int signals = martlet_signal_descriptor(&mask);
    assert(martlet_next_signal(signals) == 0);
    raise(SIGTERM);
    assert(martlet_next_signal(signals) == SIGTERM);
}

/* O_DIRECT has the value on arm64 that O_DIRECTORY has on x86-64. */
static void check_files(void) {
    const int file = open("file", O_CREAT | O_RDWR, 0600);
    struct stat status;
    assert(martlet_fallocate_keep_size(file, 0, 1 << 20) == 0);
    assert(fstat(file, &status) == 0);
    assert(status.st_size == 0 && status.st_blocks * 512 >= 1 << 20);

    char *block = aligned_alloc(4096, 4096);
    memset(block, 'x', 4096);
    assert(martlet_set_direct(file, true));
    assert(pwrite(file, block, 4096, 4096) == 4096);
    assert(martlet_set_direct(file, false));
    assert(pwrite(file, "abc", 3, 1) == 3);
    assert(martlet_syncfs(file) == 0);

    /* qemu 7.2 has no preadv2, which the C library then reports as it would for a file system without RWF_NOWAIT. */
    char read_back[3];
    const ssize_t count = martlet_pread_nowait(file, read_back, sizeof read_back, 1);
    assert(count < 0 ? errno == EOPNOTSUPP : martlet_contains(read_back, count, "abc", 3));
}

/* The sizes are multiples of 4 KiB, as those of input buffers are, but not of a larger page. */
static void check_memory(void) {
    const size_t small = 33 * 4096, large = 301 * 4096;
    char *pages = martlet_map_pages(small);
    assert(pages && pages[small - 1] == 0);
    memset(pages, 'x', small);
    pages = martlet_resize_pages(pages, small, large);
    assert(pages && pages[0] == 'x' && pages[small - 1] == 'x' && pages[large - 1] == 0);
    martlet_unmap_pages(pages, large);

    martlet_tune_allocator();
    const size_t before = martlet_allocated_bytes();
    void *volatile piece = malloc(4 << 20);
    assert(martlet_allocated_bytes() >= before + (4 << 20));
    free(piece);
    martlet_trim_own_heap(0);
    martlet_trim_allocator();
    assert(martlet_allocated_bytes() < before + (1 << 20));
}

static void *read_wall_clock(void *nanoseconds) {
    *(int64_t *)nanoseconds = martlet_wall_ns();
    return NULL;
}

/* The simulated clocks are thread-local variables, which each processor addresses in its own way. */
static void check_clocks(void) {
    const int64_t before = martlet_wall_ns();
    martlet_set_simulation(NULL, 1, 2);
    assert(martlet_monotonic_ns() == 1 && martlet_wall_ns() == 2);
    pthread_t other;
    int64_t on_other_thread = 0;
    assert(pthread_create(&other, NULL, read_wall_clock, &on_other_thread) == 0);
    assert(pthread_join(other, NULL) == 0);
    assert(on_other_thread >= before);
    int64_t error;
    assert(martlet_clock_is_synchronised(&error) >= 0);
}

static void check_regular_expressions(void) {
    const char expression[] = "(?i)é(\\p{Hangul}+)", text[] = "É제비";
    martlet_re2_problem problem;
    martlet_re2 *compiled = martlet_re2_compile(expression, strlen(expression), 1 << 20, true, &problem);
    martlet_re2_range groups[2];
    assert(compiled && martlet_re2_groups(compiled, text, strlen(text), groups));
    assert(groups[1].start == 2 && groups[1].length == 6);
    assert(!martlet_re2_compile("\xFF", 1, 1 << 20, false, &problem) && problem == MARTLET_RE2_UTF8);
}

/* The server responds with the request's target. */

static bool admits(void *owner) { return true; }
static void opened(void *owner, martlet_http_connection *connection, int fd) {}
static void closed(void *owner, martlet_http_connection *connection) {}
static void *began(void *owner, martlet_http_connection *connection, const char *target) { return strdup(target); }
static void ended(void *owner, void *target, bool completed) { free(target); }
static void says(void *owner, const char *text) { fputs(text, stderr); }

static bool respond(void *owner, martlet_http_connection *connection, void *target, const char *method,
                    const char *bytes, size_t *size) {
    return martlet_http_respond(connection, 200, martlet_http_bytes(target, strlen(target)));
}

/* The client has one socket, and prints the response's body. */

static void watch(void *socket, int fd, int events) {
    const short wanted = (events & MARTLET_CURL_INPUT ? POLLIN : 0) | (events & MARTLET_CURL_OUTPUT ? POLLOUT : 0);
    *(struct pollfd *)socket = (struct pollfd){.fd = events ? fd : -1, .events = wanted};
}
static void timer(void *socket, long milliseconds) {}
static bool skip(void *socket, uint64_t request, const void *bytes, size_t count) { return true; }
static bool print(void *socket, uint64_t request, const void *bytes, size_t count) {
    return fwrite(bytes, 1, count, stdout) == count;
}

/* Both libraries are loaded at run time, and take their options as variadic arguments of mixed sizes. */
static void print_http_response(void) {
    assert(!martlet_http_load() && !martlet_curl_load());
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t length = sizeof address;
    assert(bind(listener, (struct sockaddr *)&address, length) == 0 && listen(listener, 1) == 0);
    assert(getsockname(listener, (struct sockaddr *)&address, &length) == 0);
    const martlet_http_settings server = {
        .connections = 4,
        .memory = 32 << 10,
        .timeout = 60,
        .callbacks = {admits, opened, closed, began, respond, ended, says},
    };
    martlet_http_daemon *daemon = martlet_http_start(listener, &server);
    assert(daemon);

    char url[64];
    snprintf(url, sizeof url, "http://127.0.0.1:%d/a%%2Fb", ntohs(address.sin_port));
    struct pollfd client = {.fd = -1};
    martlet_curl *curl = martlet_curl_open(&client, (martlet_curl_callbacks){watch, timer, skip, print});
    const martlet_curl_settings request = {.url = url, .headers = (const char *[]){NULL}, .timeout = 60000};
    assert(martlet_curl_begin(curl, UINT64_MAX, &request));
    martlet_curl_result result;
    while (!martlet_curl_next(curl, &result)) {
        if (poll(&client, 1, 10) > 0) martlet_curl_ready(curl, client.fd, 0);
        martlet_curl_timeout(curl);
    }
    assert(result.number == UINT64_MAX && result.status == 200 && !result.error);
    martlet_http_stop(daemon);
}

/* Reads the descriptors of a message Bird, and prints such a message in hexadecimal. */
static void print_protobuf_message(void) {
    char files[4096];
    const size_t count = fread(files, 1, sizeof files, stdin);
    martlet_protobuf_converter *converter = martlet_protobuf_converter_new(files, count);
    const char json[] = "{\"name\": \"제비\"}";
    martlet_protobuf_output message;
    assert(martlet_protobuf_convert(converter, MARTLET_PROTOBUF_FROM_JSON, "Bird", json, strlen(json), &message));
    for (size_t index = 0; index < message.count; index++) printf("%02x", message.bytes[index]);
}

static const struct {
    const char *name;
    void (*run)(void);
} checks[] = {
    {"machine", print_machine},
    {"crc32c", check_crc32c},
    {"events", check_events},
    {"signals", check_signals},
    {"files", check_files},
    {"memory", check_memory},
    {"clocks", check_clocks},
    {"regular-expressions", check_regular_expressions},
    {"http", print_http_response},
    {"protobuf", print_protobuf_message},
};

int main(int count, char **arguments) {
    for (size_t index = 0; count == 2 && index < sizeof checks / sizeof *checks; index++) {
        if (strcmp(arguments[1], checks[index].name) != 0) continue;
        checks[index].run();
        return EXIT_SUCCESS;
    }
    fputs("there is no such check\n", stderr);
    return EXIT_FAILURE;
}
