/* The least that a server has to do for a Kerberos login with MIT's library, in C.
 *
 * One epoll thread checks the ticket, reads the client's name, signs the offer and checks the client's choice. The keytab is
 * copied into memory once, and the replay cache is a file in memory. The responses are otherwise constant. There are no rules
 * for names, no limits and no metrics. Each read has to bring one whole request, which holds for the benchmark's client on
 * loopback. That client also waits for each response before it sends more or closes.
 *
 *     kerberos_limit PORT KEYTAB THREADS
 *
 * With 2 threads, the second one checks the ticket. A broker needs that, because the library examines krb5.conf and a folder of
 * plugins for each ticket, wherever the keys are. A slow file system would otherwise hold up all connections of the event loop.
 */
#include <arpa/inet.h>
#include <gssapi/gssapi_ext.h>
#include <gssapi/gssapi_krb5.h>
#include <krb5.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <unistd.h>

enum { SASL_AUTHENTICATE = 36, EVENTS = 64 };
enum { KEY_OFFSET = 4, CORRELATION_OFFSET = 8, CLIENT_ID_OFFSET = 12 };

struct response {
    uint8_t bytes[256];
    size_t count;
};

struct connection {
    int descriptor;
    gss_ctx_id_t context;
    bool is_refused;
    struct response response;
    uint8_t request[4096];
};

static gss_cred_id_t credential;
static bool has_second_thread;
/* Pipes that carry pointers to connections: to the second thread, and back. */
static int unchecked[2], checked[2];

static void require(bool condition, const char *step) {
    if (condition) return;
    fprintf(stderr, "%s has failed\n", step);
    exit(1);
}

static void copy_keytab(const char *from_name, const char *to_name) {
    krb5_context krb5;
    krb5_keytab from, to;
    krb5_kt_cursor cursor;
    krb5_keytab_entry entry;
    require(!krb5_init_context(&krb5), "krb5_init_context");
    require(!krb5_kt_resolve(krb5, from_name, &from) && !krb5_kt_resolve(krb5, to_name, &to), "krb5_kt_resolve");
    require(!krb5_kt_start_seq_get(krb5, from, &cursor), "reading the keytab");
    while (!krb5_kt_next_entry(krb5, from, &entry, &cursor)) require(!krb5_kt_add_entry(krb5, to, &entry), "copying a key");
    /* The context stays, because the library parses krb5.conf again whenever no context exists. */
}

static void acquire_credential(const char *keytab) {
    const char *keys = "MEMORY:keys";
    copy_keytab(keytab, keys);
    char replay_cache[64];
    snprintf(replay_cache, sizeof replay_cache, "file2:/proc/self/fd/%d", memfd_create("replay-cache", 0));
    gss_key_value_element_desc elements[] = {{"rcache", replay_cache}, {"keytab", keys}};
    gss_key_value_set_desc store = {.count = 2, .elements = elements};
    OM_uint32 minor;
    OM_uint32 major = gss_acquire_cred_from(
        &minor, GSS_C_NO_NAME, GSS_C_INDEFINITE, gss_mech_set_krb5, GSS_C_ACCEPT, &store, &credential, NULL, NULL);
    require(major == GSS_S_COMPLETE, "gss_acquire_cred_from");
}

static void append(struct response *response, const void *bytes, size_t count) {
    memcpy(response->bytes + response->count, bytes, count);
    response->count += count;
}

static uint16_t read_uint16(const uint8_t *bytes) { return (uint16_t)(bytes[0] << 8 | bytes[1]); }

/* The token of a SaslAuthenticate request of version 2. Its length is a varint of one or two bytes. */
static gss_buffer_desc token_in(uint8_t *request) {
    const size_t empty_tags = 1;
    uint8_t *length = request + CLIENT_ID_OFFSET + 2 + read_uint16(request + CLIENT_ID_OFFSET) + empty_tags;
    if (length[0] < 0x80) return (gss_buffer_desc){length[0] - 1u, length + 1};
    return (gss_buffer_desc){(length[0] & 0x7F) + (length[1] << 7) - 1u, length + 2};
}

/* Checks the ticket, and reads who has logged in. The library makes a krb5_context for each call that is given a name. */
static bool accept_ticket(struct connection *connection, gss_buffer_desc token) {
    OM_uint32 minor;
    gss_name_t client;
    gss_buffer_desc reply, principal;
    OM_uint32 major = gss_accept_sec_context(
        &minor, &connection->context, credential, &token, GSS_C_NO_CHANNEL_BINDINGS, &client, NULL, &reply, NULL, NULL, NULL);
    gss_release_buffer(&minor, &reply);
    if (major != GSS_S_COMPLETE) return false;
    require(gss_display_name(&minor, client, &principal, NULL) == GSS_S_COMPLETE, "gss_display_name");
    gss_release_buffer(&minor, &principal);
    gss_release_name(&minor, &client);
    return true;
}

/* Takes the next step of the login. Returns false if the token is refused. */
static bool authenticate(struct connection *connection, gss_buffer_desc token, struct response *response) {
    OM_uint32 minor;
    gss_buffer_desc reply = GSS_C_EMPTY_BUFFER;
    if (connection->context == GSS_C_NO_CONTEXT) {
        if (!accept_ticket(connection, token)) return false;
        gss_buffer_desc offer = {4, "\1\1\0\0"};
        if (GSS_ERROR(gss_wrap(&minor, connection->context, 0, GSS_C_QOP_DEFAULT, &offer, NULL, &reply))) return false;
    } else {
        gss_buffer_desc choice;
        if (GSS_ERROR(gss_unwrap(&minor, connection->context, &token, &choice, NULL, NULL))) return false;
        gss_release_buffer(&minor, &choice);
    }
    /* The header's tags, the error code, the error message and the length; after the reply, the lifetime and the tags. */
    const uint8_t before[] = {0, 0, 0, 0, (uint8_t)(reply.length + 1)};
    const uint8_t after[9] = {0};
    append(response, before, sizeof before);
    if (reply.length > 0) append(response, reply.value, reply.length);
    append(response, after, sizeof after);
    gss_release_buffer(&minor, &reply);
    return true;
}

static void pass_on(int pipe_end, struct connection *connection) {
    require(write(pipe_end, &connection, sizeof connection) == sizeof connection, "writing to a pipe");
}

static struct connection *take_from(int pipe_end) {
    struct connection *connection;
    require(read(pipe_end, &connection, sizeof connection) == sizeof connection, "reading from a pipe");
    return connection;
}

static void take_login_step(struct connection *connection) {
    connection->is_refused = !authenticate(connection, token_in(connection->request), &connection->response);
}

_Noreturn static void *check_tickets(void *unused) {
    for (;;) {
        struct connection *connection = take_from(unchecked[0]);
        take_login_step(connection);
        pass_on(checked[1], connection);
    }
}

/* Returns false if the connection is to be closed. */
static bool respond(struct connection *connection) {
    if (connection->is_refused) return false;
    struct response *response = &connection->response;
    response->bytes[3] = (uint8_t)(response->count - 4);
    return send(connection->descriptor, response->bytes, response->count, MSG_NOSIGNAL) > 0;
}

/* Reads one request, and responds unless the second thread has to check it. Returns false if the connection is to be closed. */
static bool serve(struct connection *connection) {
    uint8_t *request = connection->request;
    if (recv(connection->descriptor, request, sizeof connection->request, 0) <= 0) return false;
    connection->response.count = 4;
    append(&connection->response, request + CORRELATION_OFFSET, 4);
    if (read_uint16(request + KEY_OFFSET) != SASL_AUTHENTICATE) {
        /* For SaslHandshake and for ApiVersions: no error, and an empty list. */
        const uint8_t success[6] = {0};
        append(&connection->response, success, sizeof success);
    } else if (has_second_thread && connection->context == GSS_C_NO_CONTEXT) {
        pass_on(unchecked[1], connection);
        return true;
    } else {
        take_login_step(connection);
    }
    return respond(connection);
}

static void close_connection(struct connection *connection) {
    OM_uint32 minor;
    gss_delete_sec_context(&minor, &connection->context, GSS_C_NO_BUFFER);
    close(connection->descriptor);
    free(connection);
}

static int listen_on(uint16_t port) {
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    const int on = 1;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    require(!bind(listener, (struct sockaddr *)&address, sizeof address) && !listen(listener, 64), "listening");
    return listener;
}

static void watch(int poll, int descriptor, void *source) {
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = source};
    epoll_ctl(poll, EPOLL_CTL_ADD, descriptor, &event);
}

static void start_second_thread(int poll) {
    pthread_t thread;
    require(!pipe(unchecked), "making a pipe");
    require(!pipe(checked), "making a pipe");
    require(!pthread_create(&thread, NULL, check_tickets, NULL), "starting a thread");
    watch(poll, checked[0], checked);
}

int main(int argc, char **argv) {
    if (argc != 4) return 2;
    acquire_credential(argv[2]);
    int listener = listen_on((uint16_t)atoi(argv[1]));
    int poll = epoll_create1(0);
    watch(poll, listener, &listener);
    has_second_thread = atoi(argv[3]) == 2;
    if (has_second_thread) start_second_thread(poll);
    puts("ready");
    fflush(stdout);
    for (;;) {
        struct epoll_event events[EVENTS];
        int count = epoll_wait(poll, events, EVENTS, -1);
        for (int index = 0; index < count; index++) {
            void *source = events[index].data.ptr;
            if (source == &listener) {
                struct connection *connection = calloc(1, sizeof *connection);
                connection->descriptor = accept(listener, NULL, NULL);
                watch(poll, connection->descriptor, connection);
            } else if (source == checked) {
                struct connection *connection = take_from(checked[0]);
                if (!respond(connection)) close_connection(connection);
            } else if (!serve(source)) {
                close_connection(source);
            }
        }
    }
}
