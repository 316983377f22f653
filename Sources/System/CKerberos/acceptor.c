#include "library.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

struct martlet_krb5_acceptor {
    /* The library makes a krb5_context for each call. They share the parsed krb5.conf, but only while one of them exists. */
    krb5_context krb5;
    char *default_realm;
    gss_cred_id_t credential;
};

/* The acceptors that name no replay cache share one, so a token for one listener cannot be repeated at another.

   It is in memory, as Java's is. The library's default is a file in /var/tmp, and a login fails if that cannot be written. On a
   full disk, nobody could then log in to make space. The library has no type of cache for memory, so it gets an anonymous file. */
static pthread_once_t memory_cache_once = PTHREAD_ONCE_INIT;
static char memory_cache[64] = "";
static int memory_cache_errno;

static void create_memory_cache(void) {
    int descriptor = memfd_create("kerberos-replay-cache", MFD_CLOEXEC);
    if (descriptor < 0) {
        memory_cache_errno = errno;
        return;
    }
    snprintf(memory_cache, sizeof memory_cache, "file2:/proc/self/fd/%d", descriptor);
}

/* The credential is for Kerberos alone, so the library refuses SPNEGO and all other mechanisms. */
static bool acquire(
    martlet_krb5_acceptor *acceptor, const char *keytab, const char *principal, const char *replay_cache, martlet_krb5_error *error) {
    pthread_once(&memory_cache_once, create_memory_cache);
    if (!memory_cache[0]) {
        martlet_krb5_fail(acceptor->krb5, memory_cache_errno, error);
        return false;
    }
    gss_name_t name = martlet_krb5_import_principal(principal, error);
    if (name == GSS_C_NO_NAME) return false;
    gss_key_value_element_desc elements[] = {{"rcache", replay_cache ? replay_cache : memory_cache}, {"keytab", keytab}};
    gss_key_value_set_desc store = {.count = keytab ? 2 : 1, .elements = elements};
    gss_OID_set_desc mechanisms = {.count = 1, .elements = &martlet_krb5_mechanism};
    OM_uint32 minor;
    OM_uint32 major = library.gss_acquire_cred_from(
        &minor, name, GSS_C_INDEFINITE, &mechanisms, GSS_C_ACCEPT, &store, &acceptor->credential, NULL, NULL);
    if (GSS_ERROR(major)) martlet_krb5_fail_gss(major, minor, error);
    library.gss_release_name(&minor, &name);
    return !GSS_ERROR(major);
}

martlet_krb5_acceptor *martlet_krb5_acceptor_open(
    const char *keytab, const char *principal, const char *replay_cache, martlet_krb5_error *error) {
    martlet_krb5_acceptor *acceptor = martlet_krb5_allocate(sizeof *acceptor, error);
    if (!acceptor) return NULL;
    acceptor->krb5 = martlet_krb5_begin(error);
    if (!acceptor->krb5 || !acquire(acceptor, keytab, principal, replay_cache, error)) {
        martlet_krb5_acceptor_free(acceptor);
        return NULL;
    }
    if (library.krb5_get_default_realm(acceptor->krb5, &acceptor->default_realm)) acceptor->default_realm = NULL;
    return acceptor;
}

const char *martlet_krb5_acceptor_default_realm(const martlet_krb5_acceptor *acceptor) {
    return acceptor->default_realm ? acceptor->default_realm : "";
}

void martlet_krb5_acceptor_free(martlet_krb5_acceptor *acceptor) {
    OM_uint32 ignored;
    if (acceptor->credential != GSS_C_NO_CREDENTIAL) library.gss_release_cred(&ignored, &acceptor->credential);
    if (acceptor->default_realm) library.krb5_free_default_realm(acceptor->krb5, acceptor->default_realm);
    if (acceptor->krb5) library.krb5_free_context(acceptor->krb5);
    free(acceptor);
}

martlet_krb5_context *martlet_krb5_accept(
    const martlet_krb5_acceptor *acceptor, const void *token, size_t count, martlet_krb5_buffer *client,
    martlet_krb5_buffer *reply, uint32_t *seconds, martlet_krb5_error *error) {
    martlet_krb5_context *context = martlet_krb5_allocate(sizeof *context, error);
    if (!context) return NULL;
    OM_uint32 minor, ignored;
    gss_name_t name = GSS_C_NO_NAME;
    gss_buffer_desc input = {count, (void *)token}, output = GSS_C_EMPTY_BUFFER, name_text = GSS_C_EMPTY_BUFFER;
    OM_uint32 major = library.gss_accept_sec_context(
        &minor, &context->handle, acceptor->credential, &input, GSS_C_NO_CHANNEL_BINDINGS, &name, NULL, &output, NULL, seconds,
        NULL);
    /* Kerberos needs one token. GSS_S_CONTINUE_NEEDED is no error, but it has authenticated nobody. */
    if (major == GSS_S_COMPLETE) major = library.gss_display_name(&minor, name, &name_text, NULL);
    if (major != GSS_S_COMPLETE) martlet_krb5_fail_gss(major, minor, error);
    if (name != GSS_C_NO_NAME) library.gss_release_name(&ignored, &name);
    *client = martlet_krb5_buffer_of(name_text);
    *reply = martlet_krb5_buffer_of(output);
    if (major == GSS_S_COMPLETE) return context;
    martlet_krb5_context_free(context);
    return NULL;
}
