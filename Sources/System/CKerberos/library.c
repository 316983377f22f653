#include "library.h"
#include "martlet_library.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SONAME "libgssapi_krb5.so.2"

struct martlet_krb5_functions library;

gss_OID_desc martlet_krb5_mechanism = {9, "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"};
static gss_OID_desc principal_name_type = {10, "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01"};

#define NAME(name) #name,
static const char *const names[] = {FUNCTIONS(NAME) NULL};
#undef NAME

static pthread_once_t load_once = PTHREAD_ONCE_INIT;
static char load_error[256] = "";

static void load(void) { martlet_load_library(SONAME, names, &library, load_error, sizeof load_error); }

krb5_context martlet_krb5_begin(martlet_krb5_error *error) {
    pthread_once(&load_once, load);
    if (load_error[0]) {
        error->problem = MARTLET_KRB5_NO_LIBRARY;
        snprintf(error->text, sizeof error->text, "%s", load_error);
        return NULL;
    }
    krb5_context krb5 = NULL;
    krb5_error_code code = library.krb5_init_context(&krb5);
    if (code) martlet_krb5_fail(NULL, code, error);
    return krb5;
}

static martlet_krb5_problem problem_of(krb5_error_code code) {
    switch (code) {
    case KRB5_REALM_UNKNOWN:
    case KRB5_CONFIG_NODEFREALM: return MARTLET_KRB5_UNKNOWN_REALM;
    case KRB5_KDC_UNREACH:
    case KRB5_REALM_CANT_RESOLVE:
    case KRB5KDC_ERR_SVC_UNAVAILABLE: return MARTLET_KRB5_UNREACHABLE;
    case KRB5KRB_AP_ERR_SKEW:
    case KRB5_KDCREP_SKEW: return MARTLET_KRB5_CLOCK;
    case KRB5KDC_ERR_C_PRINCIPAL_UNKNOWN: return MARTLET_KRB5_UNKNOWN_CLIENT;
    case KRB5KDC_ERR_S_PRINCIPAL_UNKNOWN: return MARTLET_KRB5_UNKNOWN_SERVICE;
    case KRB5KDC_ERR_PREAUTH_FAILED:
    case KRB5_PREAUTH_FAILED:
    case KRB5KRB_AP_ERR_BAD_INTEGRITY:
    case KRB5KRB_AP_ERR_BADKEYVER:
    case KRB5KRB_AP_ERR_NOKEY: return MARTLET_KRB5_WRONG_KEY;
    case KRB5_FCC_NOFILE:
    case KRB5_CC_NOTFOUND:
    case KRB5KRB_AP_ERR_TKT_EXPIRED: return MARTLET_KRB5_NO_TICKET;
    case KRB5KRB_AP_ERR_REPEAT: return MARTLET_KRB5_REPLAY;
    case KRB5KRB_AP_ERR_TKT_NYV: return MARTLET_KRB5_NOT_YET_VALID;
    default: return MARTLET_KRB5_OTHER;
    }
}

void martlet_krb5_fail(krb5_context krb5, krb5_error_code code, martlet_krb5_error *error) {
    const char *message = library.krb5_get_error_message(krb5, code);
    error->problem = problem_of(code);
    snprintf(error->text, sizeof error->text, "%s", message);
    library.krb5_free_error_message(krb5, message);
}

/* Returns false if the library has no text for the status. */
static bool write_status(OM_uint32 status, int type, martlet_krb5_error *error) {
    OM_uint32 ignored, position = 0;
    gss_buffer_desc text = GSS_C_EMPTY_BUFFER;
    if (GSS_ERROR(library.gss_display_status(&ignored, status, type, &martlet_krb5_mechanism, &position, &text))) return false;
    snprintf(error->text, sizeof error->text, "%.*s", (int)text.length, (const char *)text.value);
    library.gss_release_buffer(&ignored, &text);
    return true;
}

/* The major status is mostly GSS_S_FAILURE, "unspecified". Then the minor one, which is libkrb5's code, says more. */
void martlet_krb5_fail_gss(OM_uint32 major, OM_uint32 minor, martlet_krb5_error *error) {
    error->problem = problem_of((krb5_error_code)minor);
    bool is_minor_telling = GSS_ROUTINE_ERROR(major) == GSS_S_FAILURE || GSS_ROUTINE_ERROR(major) == GSS_S_NO_CRED;
    if (is_minor_telling && minor && write_status(minor, GSS_C_MECH_CODE, error)) return;
    if (!write_status(major, GSS_C_GSS_CODE, error)) snprintf(error->text, sizeof error->text, "GSS status %x", major);
}

void *martlet_krb5_allocate(size_t size, martlet_krb5_error *error) {
    void *memory = calloc(1, size);
    if (!memory) *error = (martlet_krb5_error){.problem = MARTLET_KRB5_OTHER, .text = "there is no memory"};
    return memory;
}

gss_name_t martlet_krb5_import_principal(const char *principal, martlet_krb5_error *error) {
    OM_uint32 minor;
    gss_name_t name = GSS_C_NO_NAME;
    gss_buffer_desc text = {strlen(principal), (void *)principal};
    OM_uint32 major = library.gss_import_name(&minor, &text, &principal_name_type, &name);
    if (GSS_ERROR(major)) martlet_krb5_fail_gss(major, minor, error);
    return name;
}

void martlet_krb5_buffer_free(martlet_krb5_buffer *buffer) {
    if (!buffer->bytes) return;
    OM_uint32 ignored;
    gss_buffer_desc own = {buffer->count, buffer->bytes};
    library.gss_release_buffer(&ignored, &own);
    *buffer = (martlet_krb5_buffer){0};
}
