/* What the files of this module share: the loaded library, and its errors. */
#pragma once

#include "gssapi_abi.h"
#include "krb5_abi.h"
#include "martlet_kerberos.h"

/* What is used of libgssapi_krb5, and of libkrb5 behind it. The two `_abi.h` files give each its type. */
#define FUNCTIONS(X) \
    X(gss_import_name) X(gss_display_name) X(gss_release_name) X(gss_acquire_cred_from) X(gss_krb5_import_cred) \
    X(gss_release_cred) X(gss_accept_sec_context) X(gss_init_sec_context) X(gss_delete_sec_context) X(gss_wrap) \
    X(gss_unwrap) X(gss_display_status) X(gss_release_buffer) \
    X(krb5_init_context) X(krb5_free_context) X(krb5_get_error_message) X(krb5_free_error_message) \
    X(krb5_get_default_realm) X(krb5_free_default_realm) X(krb5_timeofday) \
    X(krb5_parse_name) X(krb5_unparse_name) X(krb5_free_unparsed_name) X(krb5_sname_to_principal) \
    X(krb5_build_principal_ext) X(krb5_principal_compare) X(krb5_free_principal) \
    X(krb5_kt_default) X(krb5_kt_resolve) X(krb5_kt_close) X(krb5_kt_start_seq_get) X(krb5_kt_next_entry) \
    X(krb5_kt_end_seq_get) X(krb5_kt_add_entry) X(krb5_free_keytab_entry_contents) \
    X(krb5_cc_default) X(krb5_cc_resolve) X(krb5_cc_new_unique) X(krb5_cc_initialize) X(krb5_cc_store_cred) \
    X(krb5_cc_retrieve_cred) X(krb5_cc_get_principal) X(krb5_cc_move) X(krb5_cc_close) X(krb5_cc_destroy) \
    X(krb5_get_init_creds_keytab) X(krb5_get_renewed_creds) X(krb5_get_credentials) X(krb5_free_creds) \
    X(krb5_free_cred_contents)

struct martlet_krb5_functions {
#define DECLARE(name) __typeof__(&name) name;
    FUNCTIONS(DECLARE)
#undef DECLARE
};

extern struct martlet_krb5_functions martlet_krb5_library;
#define library martlet_krb5_library

struct martlet_krb5_context {
    gss_ctx_id_t handle;
};

/* The object identifier of Kerberos 5 (RFC 1964). */
extern gss_OID_desc martlet_krb5_mechanism;

/* Loads the library if necessary, and reads krb5.conf. */
krb5_context martlet_krb5_begin(martlet_krb5_error *error);

/* These fill `error`. */
void martlet_krb5_fail(krb5_context krb5, krb5_error_code code, martlet_krb5_error *error);
void martlet_krb5_fail_gss(OM_uint32 major, OM_uint32 minor, martlet_krb5_error *error);

/* Zeroed memory, or NULL. */
void *martlet_krb5_allocate(size_t size, martlet_krb5_error *error);

/* Opens a keytab, or the default one for NULL. */
krb5_error_code martlet_krb5_keytab_open(krb5_context krb5, const char *name, krb5_keytab *keytab);

/* Takes a principal as it is written: its host is not looked up. */
gss_name_t martlet_krb5_import_principal(const char *principal, martlet_krb5_error *error);

static inline martlet_krb5_buffer martlet_krb5_buffer_of(gss_buffer_desc buffer) {
    return (martlet_krb5_buffer){.bytes = buffer.value, .count = buffer.length};
}
