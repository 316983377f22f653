#include "library.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

struct martlet_krb5_ticket {
    krb5_context krb5;
    /* Holds the service ticket alone. Without a ticket-granting ticket, the GSS calls have nothing to ask a KDC with. */
    krb5_ccache cache;
    gss_cred_id_t credential;
    char *service;
    gss_name_t target;
    int64_t start, end, clock_offset;
};

/* The library's times are unsigned, although their type is not. */
static int64_t seconds(krb5_timestamp time) { return (uint32_t)time; }

static int64_t start_of(const krb5_creds *ticket) {
    return seconds(ticket->times.starttime ? ticket->times.starttime : ticket->times.authtime);
}

/* The caller destroys `cache`, also after a failure. */
static krb5_error_code store_in_memory(krb5_context krb5, krb5_creds *ticket, krb5_ccache *cache) {
    krb5_error_code code = library.krb5_cc_new_unique(krb5, "MEMORY", NULL, cache);
    if (!code) code = library.krb5_cc_initialize(krb5, *cache, ticket->client);
    if (!code) code = library.krb5_cc_store_cred(krb5, *cache, ticket);
    return code;
}

/* ---- The ticket-granting ticket (TGT) ---- */

/* A keytab in memory ends when it is closed. Its name is global, and the address of `krb5` makes it unique. */
static krb5_error_code make_keytab(
    krb5_context krb5, const martlet_krb5_request *request, krb5_principal client, krb5_keytab *keytab) {
    char name[64];
    snprintf(name, sizeof name, "MEMORY:martlet-%p", (void *)krb5);
    krb5_error_code code = library.krb5_kt_resolve(krb5, name, keytab);
    for (size_t index = 0; !code && index < request->key_count; index++) {
        const martlet_krb5_key *key = &request->keys[index];
        krb5_keytab_entry entry = {
            .principal = client,
            .vno = key->version,
            .key = {.enctype = key->encryption_type, .length = (unsigned)key->count, .contents = (krb5_octet *)key->bytes},
        };
        code = library.krb5_kt_add_entry(krb5, *keytab, &entry);
    }
    return code;
}

static krb5_error_code get_tgt_by_key(krb5_context krb5, const martlet_krb5_request *request, krb5_creds *tgt) {
    krb5_principal client = NULL;
    krb5_keytab keytab = NULL;
    krb5_error_code code = library.krb5_parse_name(krb5, request->client, &client);
    if (!code && request->source == MARTLET_KRB5_FROM_KEYS) code = make_keytab(krb5, request, client, &keytab);
    if (!code && request->source == MARTLET_KRB5_FROM_KEYTAB) code = martlet_krb5_keytab_open(krb5, request->location, &keytab);
    if (!code) code = library.krb5_get_init_creds_keytab(krb5, tgt, client, keytab, 0, NULL, NULL);
    if (keytab) library.krb5_kt_close(krb5, keytab);
    library.krb5_free_principal(krb5, client);
    return code;
}

static bool is_renewal_due(krb5_context krb5, const krb5_creds *tgt, double factor) {
    krb5_timestamp now;
    if (library.krb5_timeofday(krb5, &now)) return false;
    int64_t end = seconds(tgt->times.endtime);
    bool is_renewable = seconds(tgt->times.renew_till) > end;
    return is_renewable && seconds(now) - start_of(tgt) >= (end - start_of(tgt)) * factor;
}

/* Does what `kinit -R` does. If the KDC refuses, the old ticket serves until it ends. If only the cache cannot be written, the
   new ticket serves this request. */
static void renew_tgt(krb5_context krb5, krb5_ccache cache, krb5_creds *tgt) {
    krb5_creds renewed = {0};
    if (library.krb5_get_renewed_creds(krb5, &renewed, tgt->client, cache, NULL)) return;
    library.krb5_free_cred_contents(krb5, tgt);
    *tgt = renewed;
    krb5_ccache replacement = NULL;
    krb5_error_code code = store_in_memory(krb5, tgt, &replacement);
    /* This replaces the file in one step, and destroys `replacement` if it succeeds. */
    if (!code) code = library.krb5_cc_move(krb5, replacement, cache);
    if (code && replacement) library.krb5_cc_destroy(krb5, replacement);
}

static krb5_error_code get_tgt_from_cache(krb5_context krb5, const martlet_krb5_request *request, krb5_creds *tgt) {
    krb5_ccache cache = NULL;
    krb5_creds wanted = {0};
    krb5_error_code code =
        request->location ? library.krb5_cc_resolve(krb5, request->location, &cache) : library.krb5_cc_default(krb5, &cache);
    if (code) return code;
    code = request->client ? library.krb5_parse_name(krb5, request->client, &wanted.client)
                           : library.krb5_cc_get_principal(krb5, cache, &wanted.client);
    if (!code) {
        const krb5_data *realm = &wanted.client->realm;
        code = library.krb5_build_principal_ext(
            krb5, &wanted.server, realm->length, realm->data, KRB5_TGS_NAME_SIZE, KRB5_TGS_NAME, realm->length, realm->data, 0);
    }
    if (!code) code = library.krb5_cc_retrieve_cred(krb5, cache, 0, &wanted, tgt);
    if (!code && is_renewal_due(krb5, tgt, request->renewal_factor)) renew_tgt(krb5, cache, tgt);
    library.krb5_free_cred_contents(krb5, &wanted);
    library.krb5_cc_close(krb5, cache);
    return code;
}

/* ---- The service ticket ---- */

/* With KRB5_NT_UNKNOWN the host is taken as it is. With KRB5_NT_SRV_HST it is looked up as krb5.conf says. */
static krb5_error_code ask_for_service(
    krb5_context krb5, const martlet_krb5_request *request, krb5_int32 name_type, krb5_principal client, krb5_ccache tgt_cache,
    krb5_creds **ticket) {
    krb5_creds wanted = {.client = client};
    krb5_error_code code = request->host
        ? library.krb5_sname_to_principal(krb5, request->host, request->service, name_type, &wanted.server)
        : library.krb5_parse_name(krb5, request->service, &wanted.server);
    if (!code) code = library.krb5_get_credentials(krb5, 0, tgt_cache, &wanted, ticket);
    library.krb5_free_principal(krb5, wanted.server);
    return code;
}

/* Java asks for the host as it is advertised, and librdkafka for its canonical name. A cluster may have either principal. */
static krb5_error_code get_service_ticket(
    krb5_context krb5, const martlet_krb5_request *request, krb5_creds *tgt, krb5_creds **ticket) {
    krb5_ccache tgt_cache = NULL;
    krb5_error_code code = store_in_memory(krb5, tgt, &tgt_cache);
    if (!code) code = ask_for_service(krb5, request, KRB5_NT_UNKNOWN, tgt->client, tgt_cache, ticket);
    if (code == KRB5KDC_ERR_S_PRINCIPAL_UNKNOWN && request->host) {
        code = ask_for_service(krb5, request, KRB5_NT_SRV_HST, tgt->client, tgt_cache, ticket);
    }
    if (tgt_cache) library.krb5_cc_destroy(krb5, tgt_cache);
    return code;
}

static krb5_error_code fetch(martlet_krb5_ticket *ticket, const martlet_krb5_request *request) {
    krb5_context krb5 = ticket->krb5;
    krb5_creds tgt = {0}, *issued = NULL;
    krb5_error_code code = request->source == MARTLET_KRB5_FROM_CACHE ? get_tgt_from_cache(krb5, request, &tgt)
                                                                      : get_tgt_by_key(krb5, request, &tgt);
    if (!code) code = get_service_ticket(krb5, request, &tgt, &issued);
    if (!code) code = store_in_memory(krb5, issued, &ticket->cache);
    if (!code) code = library.krb5_unparse_name(krb5, issued->server, &ticket->service);
    if (!code) {
        /* The KDC has issued the ticket just now, so its start is the KDC's time. */
        ticket->start = time(NULL);
        ticket->clock_offset = start_of(issued) - ticket->start;
        ticket->end = seconds(issued->times.endtime) - ticket->clock_offset;
    }
    library.krb5_free_creds(krb5, issued);
    library.krb5_free_cred_contents(krb5, &tgt);
    return code;
}

static bool prepare(martlet_krb5_ticket *ticket, const martlet_krb5_request *request, martlet_krb5_error *error) {
    krb5_error_code code = fetch(ticket, request);
    if (code) {
        martlet_krb5_fail(ticket->krb5, code, error);
        return false;
    }
    OM_uint32 minor;
    OM_uint32 major = library.gss_krb5_import_cred(&minor, ticket->cache, NULL, NULL, &ticket->credential);
    if (GSS_ERROR(major)) {
        martlet_krb5_fail_gss(major, minor, error);
        return false;
    }
    ticket->target = martlet_krb5_import_principal(ticket->service, error);
    return ticket->target != GSS_C_NO_NAME;
}

martlet_krb5_ticket *martlet_krb5_ticket_request(const martlet_krb5_request *request, martlet_krb5_error *error) {
    martlet_krb5_ticket *ticket = martlet_krb5_allocate(sizeof *ticket, error);
    if (!ticket) return NULL;
    ticket->krb5 = martlet_krb5_begin(error);
    if (ticket->krb5 && prepare(ticket, request, error)) return ticket;
    martlet_krb5_ticket_free(ticket);
    return NULL;
}

martlet_krb5_ticket_facts martlet_krb5_ticket_describe(const martlet_krb5_ticket *ticket) {
    return (martlet_krb5_ticket_facts){
        .service = ticket->service, .start = ticket->start, .end = ticket->end, .clock_offset = ticket->clock_offset,
    };
}

void martlet_krb5_ticket_free(martlet_krb5_ticket *ticket) {
    OM_uint32 ignored;
    if (ticket->target != GSS_C_NO_NAME) library.gss_release_name(&ignored, &ticket->target);
    if (ticket->credential != GSS_C_NO_CREDENTIAL) library.gss_release_cred(&ignored, &ticket->credential);
    if (ticket->service) library.krb5_free_unparsed_name(ticket->krb5, ticket->service);
    if (ticket->cache) library.krb5_cc_destroy(ticket->krb5, ticket->cache);
    if (ticket->krb5) library.krb5_free_context(ticket->krb5);
    free(ticket);
}

/* ---- The security context ---- */

static OM_uint32 advance(
    OM_uint32 *minor, const martlet_krb5_ticket *ticket, martlet_krb5_context *context, gss_buffer_t input, gss_buffer_t output) {
    return library.gss_init_sec_context(
        minor, ticket->credential, &context->handle, ticket->target, &martlet_krb5_mechanism,
        GSS_C_MUTUAL_FLAG | GSS_C_SEQUENCE_FLAG | GSS_C_INTEG_FLAG, 0, GSS_C_NO_CHANNEL_BINDINGS, input, NULL, output, NULL, NULL);
}

martlet_krb5_context *martlet_krb5_initiate(
    const martlet_krb5_ticket *ticket, martlet_krb5_buffer *token, martlet_krb5_error *error) {
    martlet_krb5_context *context = martlet_krb5_allocate(sizeof *context, error);
    if (!context) return NULL;
    OM_uint32 minor;
    gss_buffer_desc output = GSS_C_EMPTY_BUFFER;
    OM_uint32 major = advance(&minor, ticket, context, GSS_C_NO_BUFFER, &output);
    *token = martlet_krb5_buffer_of(output);
    if (major == GSS_S_CONTINUE_NEEDED) return context;
    martlet_krb5_fail_gss(major, minor, error);
    martlet_krb5_context_free(context);
    return NULL;
}

bool martlet_krb5_verify_reply(
    const martlet_krb5_ticket *ticket, martlet_krb5_context *context, const void *reply, size_t count,
    martlet_krb5_error *error) {
    OM_uint32 minor, ignored;
    gss_buffer_desc input = {count, (void *)reply}, output = GSS_C_EMPTY_BUFFER;
    OM_uint32 major = advance(&minor, ticket, context, &input, &output);
    if (major != GSS_S_COMPLETE) martlet_krb5_fail_gss(major, minor, error);
    library.gss_release_buffer(&ignored, &output);
    return major == GSS_S_COMPLETE;
}
