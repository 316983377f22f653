/* MIT Kerberos, loaded when it is first needed. Every function may read files, and `martlet_krb5_ticket_request` waits for
   the KDC. A function that fails returns NULL or false, and fills `error`. */
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef enum martlet_krb5_problem {
    MARTLET_KRB5_OTHER,
    MARTLET_KRB5_NO_LIBRARY,
    MARTLET_KRB5_UNKNOWN_REALM,
    MARTLET_KRB5_UNREACHABLE,
    MARTLET_KRB5_CLOCK,
    MARTLET_KRB5_UNKNOWN_CLIENT,
    MARTLET_KRB5_UNKNOWN_SERVICE,
    MARTLET_KRB5_WRONG_KEY,
    MARTLET_KRB5_NO_TICKET,
    MARTLET_KRB5_REPLAY,
    MARTLET_KRB5_NOT_YET_VALID,
} martlet_krb5_problem;

typedef struct martlet_krb5_error {
    martlet_krb5_problem problem;
    /* The library's message, which ends with a NUL. */
    char text[512];
} martlet_krb5_error;

/* Bytes that the library has allocated. They belong to the caller, also after a failure. */
typedef struct martlet_krb5_buffer {
    void *bytes;
    size_t count;
} martlet_krb5_buffer;

void martlet_krb5_buffer_free(martlet_krb5_buffer *buffer);

/* ---- Keytabs ---- */

typedef struct martlet_krb5_key {
    uint32_t version;
    int32_t encryption_type;
    const uint8_t *bytes;
    size_t count;
} martlet_krb5_key;

/* `is_wanted` says whether the entry belongs to the principal that was asked for. The arguments end with the call. */
typedef void martlet_krb5_visitor(void *owner, const char *principal, bool is_wanted, martlet_krb5_key key);

/* Visits each entry. `keytab` is NULL for the default one, here and below. */
bool martlet_krb5_keytab_read(
    const char *keytab, const char *principal, void *owner, martlet_krb5_visitor *visit, martlet_krb5_error *error);

/* ---- Security contexts (RFC 2743) ---- */

/* For one thread at a time. */
typedef struct martlet_krb5_context martlet_krb5_context;

/* Signs a message, without encrypting it. */
bool martlet_krb5_wrap(
    martlet_krb5_context *context, const void *message, size_t count, martlet_krb5_buffer *token, martlet_krb5_error *error);
/* Takes signed and encrypted tokens, with any sequence number. */
bool martlet_krb5_unwrap(
    martlet_krb5_context *context, const void *token, size_t count, martlet_krb5_buffer *message, martlet_krb5_error *error);
void martlet_krb5_context_free(martlet_krb5_context *context);

/* ---- The server's side ---- */

/* A service principal with its keytab, which is read for each token. Any number of threads may use it at a time. */
typedef struct martlet_krb5_acceptor martlet_krb5_acceptor;

/* `replay_cache` is the library's name of a cache, or NULL for the one in the memory of this process. */
martlet_krb5_acceptor *martlet_krb5_acceptor_open(
    const char *keytab, const char *principal, const char *replay_cache, martlet_krb5_error *error);
/* The default realm of krb5.conf; empty if there is none. */
const char *martlet_krb5_acceptor_default_realm(const martlet_krb5_acceptor *acceptor);
void martlet_krb5_acceptor_free(martlet_krb5_acceptor *acceptor);

/* Checks a client's initial token. `client` gets its principal. `reply` stays empty unless it wants mutual authentication.
   `seconds` gets how much longer its ticket is accepted, which includes the tolerance for clocks in krb5.conf. */
martlet_krb5_context *martlet_krb5_accept(
    const martlet_krb5_acceptor *acceptor, const void *token, size_t count, martlet_krb5_buffer *client,
    martlet_krb5_buffer *reply, uint32_t *seconds, martlet_krb5_error *error);

/* ---- The client's side ---- */

/* A ticket for one service. Any number of threads may use it at a time, and no use of it asks the KDC. */
typedef struct martlet_krb5_ticket martlet_krb5_ticket;

typedef enum martlet_krb5_source {
    MARTLET_KRB5_FROM_CACHE,
    MARTLET_KRB5_FROM_KEYTAB,
    MARTLET_KRB5_FROM_KEYS,
} martlet_krb5_source;

typedef struct martlet_krb5_request {
    /* Where the ticket-granting ticket comes from. */
    martlet_krb5_source source;
    /* The name of the cache or of the keytab; NULL for the default one. */
    const char *location;
    const martlet_krb5_key *keys;
    size_t key_count;
    /* May be NULL for a cache. */
    const char *client;
    /* The ticket is for SERVICE/HOST. If `host` is NULL, `service` is a whole principal. */
    const char *service;
    const char *host;
    /* The fraction of its lifetime after which the ticket-granting ticket in a cache is renewed. */
    double renewal_factor;
} martlet_krb5_request;

typedef struct martlet_krb5_ticket_facts {
    /* Valid as long as the ticket. */
    const char *service;
    /* When the ticket was received and when it ends, in seconds since 1970 by this machine's clock. */
    int64_t start, end;
    /* How many seconds the KDC's clock is ahead of this machine's. */
    int64_t clock_offset;
} martlet_krb5_ticket_facts;

martlet_krb5_ticket *martlet_krb5_ticket_request(const martlet_krb5_request *request, martlet_krb5_error *error);
martlet_krb5_ticket_facts martlet_krb5_ticket_describe(const martlet_krb5_ticket *ticket);
void martlet_krb5_ticket_free(martlet_krb5_ticket *ticket);

/* Makes an initial token that asks for mutual authentication. */
martlet_krb5_context *martlet_krb5_initiate(
    const martlet_krb5_ticket *ticket, martlet_krb5_buffer *token, martlet_krb5_error *error);
/* Checks the server's reply to that token, which completes the context. */
bool martlet_krb5_verify_reply(
    const martlet_krb5_ticket *ticket, martlet_krb5_context *context, const void *reply, size_t count,
    martlet_krb5_error *error);
