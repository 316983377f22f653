/* What this module uses of the binary interface of libcurl.so.4, so that it builds without the library's headers.
   With MARTLET_LIBRARY_HEADERS it takes those instead. A test checks that both give the same machine code. */
#pragma once
#ifdef MARTLET_LIBRARY_HEADERS
#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>
#else
#include <stddef.h>

typedef void CURL;
typedef void CURLM;
typedef int curl_socket_t;
typedef long curl_off_t;
struct curl_slist;

struct curl_blob {
    void *data;
    size_t len;
    unsigned int flags;
};

typedef enum {
    CURLE_OK = 0,
    CURLE_COULDNT_RESOLVE_PROXY = 5,
    CURLE_ABORTED_BY_CALLBACK = 42,
    CURLE_SSL_CERTPROBLEM = 58,
    CURLE_PEER_FAILED_VERIFICATION = 60,
    CURLE_SSL_CACERT_BADFILE = 77,
} CURLcode;

typedef enum { CURLM_OK = 0 } CURLMcode;

typedef enum { CURLMSG_DONE = 1 } CURLMSG;

typedef enum {
    CURLOPT_LOW_SPEED_LIMIT = 19,
    CURLOPT_LOW_SPEED_TIME = 20,
    CURLOPT_NOBODY = 44,
    CURLOPT_FRESH_CONNECT = 74,
    CURLOPT_HTTP_VERSION = 84,
    CURLOPT_DNS_CACHE_TIMEOUT = 92,
    CURLOPT_NOSIGNAL = 99,
    CURLOPT_TIMEOUT_MS = 155,
    CURLOPT_CONNECTTIMEOUT_MS = 156,
    CURLOPT_PROTOCOLS = 181,
    CURLOPT_TCP_KEEPALIVE = 213,
    CURLOPT_MAXLIFETIME_CONN = 314,
    CURLOPT_CA_CACHE_TIMEOUT = 321,
    CURLOPT_WRITEDATA = 10001,
    CURLOPT_URL = 10002,
    CURLOPT_PROXY = 10004,
    CURLOPT_ERRORBUFFER = 10010,
    CURLOPT_POSTFIELDS = 10015,
    CURLOPT_HTTPHEADER = 10023,
    CURLOPT_SSLCERT = 10025,
    CURLOPT_HEADERDATA = 10029,
    CURLOPT_CUSTOMREQUEST = 10036,
    CURLOPT_CAINFO = 10065,
    CURLOPT_SSLKEY = 10087,
    CURLOPT_CAPATH = 10097,
    CURLOPT_PRIVATE = 10103,
    CURLOPT_RESOLVE = 10203,
    CURLOPT_RESOLVER_START_DATA = 10273,
    CURLOPT_PREREQDATA = 10313,
    CURLOPT_PROTOCOLS_STR = 10318,
    CURLOPT_WRITEFUNCTION = 20011,
    CURLOPT_HEADERFUNCTION = 20079,
    CURLOPT_RESOLVER_START_FUNCTION = 20272,
    CURLOPT_PREREQFUNCTION = 20312,
    CURLOPT_POSTFIELDSIZE_LARGE = 30120,
    CURLOPT_CAINFO_BLOB = 40309,
} CURLoption;

typedef enum {
    CURLMOPT_SOCKETDATA = 10002,
    CURLMOPT_TIMERDATA = 10005,
    CURLMOPT_SOCKETFUNCTION = 20001,
    CURLMOPT_TIMERFUNCTION = 20004,
} CURLMoption;

typedef enum {
    CURLINFO_PRIVATE = 1048597,
    CURLINFO_REDIRECT_URL = 1048607,
    CURLINFO_RESPONSE_CODE = 2097154,
} CURLINFO;

enum {
    CURLPROTO_HTTP = 1,
    CURLPROTO_HTTPS = 2,
    CURL_BLOB_COPY = 1,
    CURL_CSELECT_ERR = 4,
    CURL_CSELECT_IN = 1,
    CURL_CSELECT_OUT = 2,
    CURL_ERROR_SIZE = 256,
    CURL_GLOBAL_DEFAULT = 3,
    CURL_HTTP_VERSION_1_1 = 2,
    CURL_POLL_IN = 1,
    CURL_POLL_INOUT = 3,
    CURL_POLL_OUT = 2,
    CURL_PREREQFUNC_ABORT = 1,
    CURL_PREREQFUNC_OK = 0,
    CURL_SOCKET_TIMEOUT = -1,
};

typedef struct {
    CURLMSG msg;
    CURL *easy_handle;
    union {
        void *whatever;
        CURLcode result;
    } data;
} CURLMsg;

CURLcode curl_global_init(long flags);

CURLM *curl_multi_init(void);
CURLMcode curl_multi_cleanup(CURLM *multi);
CURLMcode curl_multi_setopt(CURLM *multi, CURLMoption option, ...);
CURLMcode curl_multi_add_handle(CURLM *multi, CURL *easy);
CURLMcode curl_multi_remove_handle(CURLM *multi, CURL *easy);
CURLMcode curl_multi_socket_action(CURLM *multi, curl_socket_t socket, int events, int *running);
CURLMsg *curl_multi_info_read(CURLM *multi, int *left);

CURL *curl_easy_init(void);
CURLcode curl_easy_setopt(CURL *easy, CURLoption option, ...);
CURLcode curl_easy_getinfo(CURL *easy, CURLINFO info, ...);
void curl_easy_cleanup(CURL *easy);
const char *curl_easy_strerror(CURLcode code);

struct curl_slist *curl_slist_append(struct curl_slist *list, const char *text);
void curl_slist_free_all(struct curl_slist *list);
#endif
