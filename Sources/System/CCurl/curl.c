#include "curl_abi.h"
#include "martlet_curl.h"
#include "martlet_library.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SONAME "libcurl.so.4"

/* After this many seconds a connection gets no more requests, because its host's name may lead to another machine by then. */
#define CONNECTION_LIFETIME 60L

/* What is used of the library. `curl_abi.h` gives each its type, so that a wrong call does not compile. */
#define FUNCTIONS(X) \
    X(curl_global_init) X(curl_multi_init) X(curl_multi_cleanup) X(curl_multi_setopt) X(curl_multi_add_handle) \
    X(curl_multi_remove_handle) X(curl_multi_socket_action) X(curl_multi_info_read) X(curl_easy_init) \
    X(curl_easy_setopt) X(curl_easy_getinfo) X(curl_easy_cleanup) X(curl_easy_strerror) X(curl_slist_append) \
    X(curl_slist_free_all)

static struct {
#define DECLARE(name) __typeof__(&name) name;
    FUNCTIONS(DECLARE)
#undef DECLARE
} library;

#define NAME(name) #name,
static const char *const names[] = {FUNCTIONS(NAME) NULL};
#undef NAME

static pthread_once_t load_once = PTHREAD_ONCE_INIT;
static char load_error[256] = "";

static void load(void) {
    if (!martlet_load_library(SONAME, names, &library, load_error, sizeof load_error)) return;
    if (library.curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
        snprintf(load_error, sizeof load_error, SONAME " cannot be initialized");
    }
}

const char *martlet_curl_load(void) {
    pthread_once(&load_once, load);
    return load_error[0] ? load_error : NULL;
}

struct martlet_curl {
    CURLM *multi;
    void *owner;
    martlet_curl_callbacks callbacks;
};

struct martlet_curl_request {
    CURL *easy;
    struct curl_slist *headers;
    struct curl_slist *addresses;
    bool has_stopped_at_lookup;
    /* Whether a request that is sent only once has gone out. */
    bool is_spent;
    martlet_curl *curl;
    uint64_t number;
    char error[CURL_ERROR_SIZE];
};

static int on_socket(CURL *easy, curl_socket_t fd, int what, void *argument, void *unused) {
    (void)easy, (void)unused;
    const martlet_curl *curl = argument;
    int events = 0;
    if (what == CURL_POLL_IN || what == CURL_POLL_INOUT) events |= MARTLET_CURL_INPUT;
    if (what == CURL_POLL_OUT || what == CURL_POLL_INOUT) events |= MARTLET_CURL_OUTPUT;
    curl->callbacks.watch(curl->owner, fd, events);
    return 0;
}

static int on_timer(CURLM *multi, long milliseconds, void *argument) {
    (void)multi;
    const martlet_curl *curl = argument;
    curl->callbacks.timer(curl->owner, milliseconds);
    return 0;
}

static size_t on_header(char *bytes, size_t size, size_t count, void *argument) {
    const martlet_curl_request *request = argument;
    const martlet_curl *curl = request->curl;
    return curl->callbacks.received_header(curl->owner, request->number, bytes, size * count) ? size * count : 0;
}

static size_t on_body(char *bytes, size_t size, size_t count, void *argument) {
    const martlet_curl_request *request = argument;
    const martlet_curl *curl = request->curl;
    return curl->callbacks.received(curl->owner, request->number, bytes, size * count) ? size * count : 0;
}

static int on_lookup(void *resolver, void *reserved, void *argument) {
    (void)resolver, (void)reserved;
    martlet_curl_request *request = argument;
    request->has_stopped_at_lookup = true;
    return 1;
}

static int on_sending_once(void *argument, char *remote, char *local, int remote_port, int local_port) {
    (void)remote, (void)local, (void)remote_port, (void)local_port;
    martlet_curl_request *request = argument;
    if (request->is_spent) return CURL_PREREQFUNC_ABORT;
    request->is_spent = true;
    return CURL_PREREQFUNC_OK;
}

martlet_curl *martlet_curl_open(void *owner, martlet_curl_callbacks callbacks) {
    martlet_curl *curl = calloc(1, sizeof *curl);
    if (!curl) return NULL;
    curl->owner = owner;
    curl->callbacks = callbacks;
    curl->multi = library.curl_multi_init();
    if (!curl->multi) {
        free(curl);
        return NULL;
    }
    library.curl_multi_setopt(curl->multi, CURLMOPT_SOCKETFUNCTION, on_socket);
    library.curl_multi_setopt(curl->multi, CURLMOPT_SOCKETDATA, curl);
    library.curl_multi_setopt(curl->multi, CURLMOPT_TIMERFUNCTION, on_timer);
    library.curl_multi_setopt(curl->multi, CURLMOPT_TIMERDATA, curl);
    return curl;
}

void martlet_curl_close(martlet_curl *curl) {
    library.curl_multi_setopt(curl->multi, CURLMOPT_SOCKETFUNCTION, NULL);
    library.curl_multi_setopt(curl->multi, CURLMOPT_TIMERFUNCTION, NULL);
    library.curl_multi_cleanup(curl->multi);
    free(curl);
}

static void release(martlet_curl_request *request) {
    if (request->easy) library.curl_easy_cleanup(request->easy);
    library.curl_slist_free_all(request->headers);
    library.curl_slist_free_all(request->addresses);
    free(request);
}

static bool append(struct curl_slist **list, const char *line) {
    struct curl_slist *longer = library.curl_slist_append(*list, line);
    if (longer) *list = longer;
    return longer != NULL;
}

static bool add_headers(martlet_curl_request *request, const char *const *lines) {
    for (; *lines; lines++) {
        if (!append(&request->headers, *lines)) return false;
    }
    return true;
}

#define SET(option, value) (library.curl_easy_setopt(request->easy, option, value) == CURLE_OK)

/* The option with names came with version 7.85, which deprecated the one with bits. Ubuntu 22.04 has version 7.81. */
static bool allow_only_http(martlet_curl_request *request) {
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
    return SET(CURLOPT_PROTOCOLS_STR, "http,https") || SET(CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
#pragma GCC diagnostic pop
}

/* Debian's library has a default folder of authorities, which would count beside the given ones. */
static bool distrust_system(martlet_curl_request *request) { return SET(CURLOPT_CAPATH, (const char *)NULL); }

/* From version 7.87 on, the library can keep the parsed authorities of a file, but only if there is no folder of them. By
   default it keeps them for a day, and would not notice that the file was renewed. */
static bool prepare_authorities(martlet_curl_request *request, const martlet_curl_settings *settings) {
    /* Earlier versions refuse this option, and have no such cache. */
    (void)SET(CURLOPT_CA_CACHE_TIMEOUT, settings->caches_authorities ? CONNECTION_LIFETIME : 0L);
    const char *text = settings->authorities_text;
    if (text) {
        struct curl_blob blob = {(void *)text, strlen(text), CURL_BLOB_COPY};
        return SET(CURLOPT_CAINFO_BLOB, &blob) && distrust_system(request);
    }
    if (settings->authorities) return SET(CURLOPT_CAINFO, settings->authorities) && distrust_system(request);
    if (!settings->system_authorities) return true;
    return SET(CURLOPT_CAINFO, settings->system_authorities) && (!settings->caches_authorities || distrust_system(request));
}

/* Versions before 7.80 have no such callback. A request on a new connection is never sent again. */
static bool send_once(martlet_curl_request *request) {
    return (SET(CURLOPT_PREREQFUNCTION, on_sending_once) && SET(CURLOPT_PREREQDATA, request)) ||
        SET(CURLOPT_FRESH_CONNECT, 1L);
}

static bool prepare_lookups(martlet_curl_request *request, const martlet_curl_settings *settings) {
    /* Versions before 7.80 refuse this option. */
    (void)SET(CURLOPT_MAXLIFETIME_CONN, CONNECTION_LIFETIME);
    if (settings->server_addresses && !append(&request->addresses, settings->server_addresses)) return false;
    if (settings->proxy_addresses && !append(&request->addresses, settings->proxy_addresses)) return false;
    /* The library keeps no result of its own lookups: a restarted container has a new address at once. */
    return SET(CURLOPT_DNS_CACHE_TIMEOUT, 0L) && SET(CURLOPT_RESOLVE, request->addresses) &&
        (!settings->stops_at_lookup ||
         (SET(CURLOPT_RESOLVER_START_FUNCTION, on_lookup) && SET(CURLOPT_RESOLVER_START_DATA, request)));
}

static bool prepare(martlet_curl_request *request, const martlet_curl_settings *settings) {
    return SET(CURLOPT_URL, settings->url) && allow_only_http(request) &&
        SET(CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) && SET(CURLOPT_HTTPHEADER, request->headers) &&
        SET(CURLOPT_NOSIGNAL, 1L) && SET(CURLOPT_TCP_KEEPALIVE, 1L) &&
        (settings->uses_proxy_variables || SET(CURLOPT_PROXY, "")) &&
        (!settings->idle_timeout ||
         (SET(CURLOPT_LOW_SPEED_LIMIT, 1L) && SET(CURLOPT_LOW_SPEED_TIME, settings->idle_timeout))) &&
        SET(CURLOPT_CONNECTTIMEOUT_MS, settings->connect_timeout) && SET(CURLOPT_TIMEOUT_MS, settings->timeout) &&
        prepare_lookups(request, settings) &&
        SET(CURLOPT_ERRORBUFFER, request->error) && SET(CURLOPT_PRIVATE, request) &&
        SET(CURLOPT_HEADERFUNCTION, on_header) && SET(CURLOPT_HEADERDATA, request) &&
        SET(CURLOPT_WRITEFUNCTION, on_body) && SET(CURLOPT_WRITEDATA, request) &&
        (!settings->body || (SET(CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)settings->body_size) &&
                             SET(CURLOPT_POSTFIELDS, settings->body))) &&
        (!settings->method || SET(CURLOPT_CUSTOMREQUEST, settings->method)) &&
        (!settings->method || strcmp(settings->method, "HEAD") != 0 || SET(CURLOPT_NOBODY, 1L)) &&
        (!settings->needs_new_connection || SET(CURLOPT_FRESH_CONNECT, 1L)) &&
        (!settings->is_sent_once || send_once(request)) && prepare_authorities(request, settings) &&
        (!settings->certificate || SET(CURLOPT_SSLCERT, settings->certificate)) &&
        (!settings->key || SET(CURLOPT_SSLKEY, settings->key));
}

martlet_curl_request *martlet_curl_begin(martlet_curl *curl, uint64_t number, const martlet_curl_settings *settings) {
    martlet_curl_request *request = calloc(1, sizeof *request);
    if (!request) return NULL;
    request->curl = curl;
    request->number = number;
    request->easy = library.curl_easy_init();
    if (!request->easy || !add_headers(request, settings->headers) || !prepare(request, settings) ||
        library.curl_multi_add_handle(curl->multi, request->easy) != CURLM_OK) {
        release(request);
        return NULL;
    }
    return request;
}

void martlet_curl_end(martlet_curl *curl, martlet_curl_request *request) {
    library.curl_multi_remove_handle(curl->multi, request->easy);
    release(request);
}

void martlet_curl_ready(martlet_curl *curl, int fd, int events) {
    int mask = 0, running;
    if (events & MARTLET_CURL_INPUT) mask |= CURL_CSELECT_IN;
    if (events & MARTLET_CURL_OUTPUT) mask |= CURL_CSELECT_OUT;
    if (events & MARTLET_CURL_ERROR) mask |= CURL_CSELECT_ERR;
    library.curl_multi_socket_action(curl->multi, fd, mask, &running);
}

void martlet_curl_timeout(martlet_curl *curl) {
    int running;
    library.curl_multi_socket_action(curl->multi, CURL_SOCKET_TIMEOUT, 0, &running);
}

static bool is_tls_refusal(CURLcode code, const char *error) {
    if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CERTPROBLEM || code == CURLE_SSL_CACERT_BADFILE) {
        return true;
    }
    /* The server's alert has no code of its own. With TLS 1.3 it arrives after the handshake, as the error of a read. */
    return strstr(error, " alert ") != NULL;
}

bool martlet_curl_next(martlet_curl *curl, martlet_curl_result *result) {
    int left;
    CURLMsg *message;
    while ((message = library.curl_multi_info_read(curl->multi, &left))) {
        if (message->msg != CURLMSG_DONE) continue;
        martlet_curl_request *request = NULL;
        library.curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &request);
        *result = (martlet_curl_result){.number = request->number};
        library.curl_easy_getinfo(message->easy_handle, CURLINFO_RESPONSE_CODE, &result->status);
        library.curl_easy_getinfo(message->easy_handle, CURLINFO_REDIRECT_URL, &result->redirect);
        if (message->data.result != CURLE_OK) {
            result->error = request->error[0] ? request->error : library.curl_easy_strerror(message->data.result);
            result->is_untrusted = message->data.result == CURLE_PEER_FAILED_VERIFICATION;
            result->is_tls_refusal = is_tls_refusal(message->data.result, result->error);
            bool is_not_repeated =
                request->is_spent && (request->has_stopped_at_lookup || message->data.result == CURLE_ABORTED_BY_CALLBACK);
            if (is_not_repeated) result->error = "the connection was closed before the response";
            result->needs_lookup = request->has_stopped_at_lookup && !is_not_repeated;
            /* A failed handshake for a second sending must not read as "nothing was sent". */
            if (request->is_spent) result->is_untrusted = false;
            result->is_lookup_of_proxy = message->data.result == CURLE_COULDNT_RESOLVE_PROXY;
        }
        return true;
    }
    return false;
}
