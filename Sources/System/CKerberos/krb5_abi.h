/* What this module uses of the binary interface of libkrb5.so.3, so that it builds without the library's headers.
   With MARTLET_LIBRARY_HEADERS it takes those instead. A test checks that both give the same machine code. */
#pragma once
#ifdef MARTLET_LIBRARY_HEADERS
#include <krb5.h>
#else
#include <stdint.h>

typedef uint8_t krb5_octet;
typedef int32_t krb5_int32, krb5_deltat, krb5_enctype, krb5_error_code, krb5_flags, krb5_magic, krb5_timestamp;
typedef unsigned int krb5_boolean, krb5_kvno;

typedef struct _krb5_context *krb5_context;
typedef struct _krb5_ccache *krb5_ccache;
typedef struct _krb5_kt *krb5_keytab;
typedef void *krb5_kt_cursor;
typedef struct _krb5_address krb5_address;
typedef struct _krb5_authdata krb5_authdata;
typedef struct _krb5_get_init_creds_opt krb5_get_init_creds_opt;

typedef struct {
    krb5_magic magic;
    unsigned int length;
    char *data;
} krb5_data;

typedef struct {
    krb5_magic magic;
    krb5_data realm;
    krb5_data *data;
    krb5_int32 length;
    krb5_int32 type;
} krb5_principal_data;

typedef krb5_principal_data *krb5_principal;
typedef const krb5_principal_data *krb5_const_principal;

typedef struct {
    krb5_magic magic;
    krb5_enctype enctype;
    unsigned int length;
    krb5_octet *contents;
} krb5_keyblock;

typedef struct {
    krb5_timestamp authtime;
    krb5_timestamp starttime;
    krb5_timestamp endtime;
    krb5_timestamp renew_till;
} krb5_ticket_times;

typedef struct {
    krb5_magic magic;
    krb5_principal client;
    krb5_principal server;
    krb5_keyblock keyblock;
    krb5_ticket_times times;
    krb5_boolean is_skey;
    krb5_flags ticket_flags;
    krb5_address **addresses;
    krb5_data ticket;
    krb5_data second_ticket;
    krb5_authdata **authdata;
} krb5_creds;

typedef struct {
    krb5_magic magic;
    krb5_principal principal;
    krb5_timestamp timestamp;
    krb5_kvno vno;
    krb5_keyblock key;
} krb5_keytab_entry;

#define KRB5_NT_SRV_HST 3
#define KRB5_NT_UNKNOWN 0
#define KRB5_TGS_NAME "krbtgt"
#define KRB5_TGS_NAME_SIZE 6

#define KRB5KDC_ERR_C_PRINCIPAL_UNKNOWN (-1765328378L)
#define KRB5KDC_ERR_S_PRINCIPAL_UNKNOWN (-1765328377L)
#define KRB5KDC_ERR_PREAUTH_FAILED (-1765328360L)
#define KRB5KDC_ERR_SVC_UNAVAILABLE (-1765328355L)
#define KRB5KRB_AP_ERR_BAD_INTEGRITY (-1765328353L)
#define KRB5KRB_AP_ERR_TKT_EXPIRED (-1765328352L)
#define KRB5KRB_AP_ERR_TKT_NYV (-1765328351L)
#define KRB5KRB_AP_ERR_REPEAT (-1765328350L)
#define KRB5KRB_AP_ERR_SKEW (-1765328347L)
#define KRB5KRB_AP_ERR_BADKEYVER (-1765328340L)
#define KRB5KRB_AP_ERR_NOKEY (-1765328339L)
#define KRB5_CC_NOTFOUND (-1765328243L)
#define KRB5_KDCREP_SKEW (-1765328236L)
#define KRB5_REALM_UNKNOWN (-1765328230L)
#define KRB5_KDC_UNREACH (-1765328228L)
#define KRB5_KT_END (-1765328202L)
#define KRB5_FCC_NOFILE (-1765328189L)
#define KRB5_PREAUTH_FAILED (-1765328174L)
#define KRB5_REALM_CANT_RESOLVE (-1765328164L)
#define KRB5_CONFIG_NODEFREALM (-1765328160L)

krb5_error_code krb5_init_context(krb5_context *context);
void krb5_free_context(krb5_context context);
const char *krb5_get_error_message(krb5_context ctx, krb5_error_code code);
void krb5_free_error_message(krb5_context ctx, const char *msg);
krb5_error_code krb5_get_default_realm(krb5_context context, char **lrealm);
void krb5_free_default_realm(krb5_context context, char *lrealm);
krb5_error_code krb5_timeofday(krb5_context context, krb5_timestamp *timeret);
krb5_error_code krb5_parse_name(krb5_context context, const char *name, krb5_principal *principal_out);
krb5_error_code krb5_unparse_name(krb5_context context, krb5_const_principal principal, char **name);
void krb5_free_unparsed_name(krb5_context context, char *val);
krb5_error_code krb5_sname_to_principal(
    krb5_context context, const char *hostname, const char *sname, krb5_int32 type, krb5_principal *ret_princ);
krb5_error_code krb5_build_principal_ext(
    krb5_context context, krb5_principal *princ, unsigned int rlen, const char *realm, ...);
krb5_boolean krb5_principal_compare(krb5_context context, krb5_const_principal princ1, krb5_const_principal princ2);
void krb5_free_principal(krb5_context context, krb5_principal val);
krb5_error_code krb5_kt_default(krb5_context context, krb5_keytab *id);
krb5_error_code krb5_kt_resolve(krb5_context context, const char *name, krb5_keytab *ktid);
krb5_error_code krb5_kt_close(krb5_context context, krb5_keytab keytab);
krb5_error_code krb5_kt_start_seq_get(krb5_context context, krb5_keytab keytab, krb5_kt_cursor *cursor);
krb5_error_code krb5_kt_next_entry(
    krb5_context context, krb5_keytab keytab, krb5_keytab_entry *entry, krb5_kt_cursor *cursor);
krb5_error_code krb5_kt_end_seq_get(krb5_context context, krb5_keytab keytab, krb5_kt_cursor *cursor);
krb5_error_code krb5_kt_add_entry(krb5_context context, krb5_keytab id, krb5_keytab_entry *entry);
krb5_error_code krb5_free_keytab_entry_contents(krb5_context context, krb5_keytab_entry *entry);
krb5_error_code krb5_cc_default(krb5_context context, krb5_ccache *ccache);
krb5_error_code krb5_cc_resolve(krb5_context context, const char *name, krb5_ccache *cache);
krb5_error_code krb5_cc_new_unique(krb5_context context, const char *type, const char *hint, krb5_ccache *id);
krb5_error_code krb5_cc_initialize(krb5_context context, krb5_ccache cache, krb5_principal principal);
krb5_error_code krb5_cc_store_cred(krb5_context context, krb5_ccache cache, krb5_creds *creds);
krb5_error_code krb5_cc_retrieve_cred(
    krb5_context context, krb5_ccache cache, krb5_flags flags, krb5_creds *mcreds, krb5_creds *creds);
krb5_error_code krb5_cc_get_principal(krb5_context context, krb5_ccache cache, krb5_principal *principal);
krb5_error_code krb5_cc_move(krb5_context context, krb5_ccache src, krb5_ccache dst);
krb5_error_code krb5_cc_close(krb5_context context, krb5_ccache cache);
krb5_error_code krb5_cc_destroy(krb5_context context, krb5_ccache cache);
krb5_error_code krb5_get_init_creds_keytab(
    krb5_context context, krb5_creds *creds, krb5_principal client, krb5_keytab arg_keytab, krb5_deltat start_time,
    const char *in_tkt_service, krb5_get_init_creds_opt *k5_gic_options);
krb5_error_code krb5_get_renewed_creds(
    krb5_context context, krb5_creds *creds, krb5_principal client, krb5_ccache ccache, const char *in_tkt_service);
krb5_error_code krb5_get_credentials(
    krb5_context context, krb5_flags options, krb5_ccache ccache, krb5_creds *in_creds, krb5_creds **out_creds);
void krb5_free_creds(krb5_context context, krb5_creds *val);
void krb5_free_cred_contents(krb5_context context, krb5_creds *val);
#endif
