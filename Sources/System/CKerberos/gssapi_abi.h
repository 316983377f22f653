/* What this module uses of the binary interface of libgssapi_krb5.so.2: RFC 2744, with MIT's extensions. See krb5_abi.h. */
#pragma once
#ifdef MARTLET_LIBRARY_HEADERS
#include <gssapi/gssapi_ext.h>
#include <gssapi/gssapi_krb5.h>
#else
#include "krb5_abi.h"

#include <stddef.h>
#include <stdint.h>

typedef uint32_t OM_uint32, gss_qop_t;
typedef int gss_cred_usage_t;

typedef struct gss_name_struct *gss_name_t;
typedef struct gss_cred_id_struct *gss_cred_id_t;
typedef struct gss_ctx_id_struct *gss_ctx_id_t;
typedef struct gss_channel_bindings_struct *gss_channel_bindings_t;

typedef struct {
    OM_uint32 length;
    void *elements;
} gss_OID_desc, *gss_OID;

typedef struct {
    size_t count;
    gss_OID elements;
} gss_OID_set_desc, *gss_OID_set;

typedef struct {
    size_t length;
    void *value;
} gss_buffer_desc, *gss_buffer_t;

typedef struct {
    const char *key;
    const char *value;
} gss_key_value_element_desc;

typedef struct {
    OM_uint32 count;
    gss_key_value_element_desc *elements;
} gss_key_value_set_desc;

typedef const gss_key_value_set_desc *gss_const_key_value_set_t;

#define GSS_C_EMPTY_BUFFER {0, NULL}
#define GSS_C_NO_BUFFER ((gss_buffer_t)0)
#define GSS_C_NO_CHANNEL_BINDINGS ((gss_channel_bindings_t)0)
#define GSS_C_NO_CONTEXT ((gss_ctx_id_t)0)
#define GSS_C_NO_CREDENTIAL ((gss_cred_id_t)0)
#define GSS_C_NO_NAME ((gss_name_t)0)

#define GSS_C_ACCEPT 2
#define GSS_C_INDEFINITE 0xffffffffu
#define GSS_C_QOP_DEFAULT 0
#define GSS_C_GSS_CODE 1
#define GSS_C_MECH_CODE 2
#define GSS_C_MUTUAL_FLAG 2
#define GSS_C_SEQUENCE_FLAG 8
#define GSS_C_INTEG_FLAG 32

/* A major status has a calling error in its highest byte, a routine error in the next, and then supplementary bits. */
#define GSS_ERROR(status) ((status) & 0xffff0000u)
#define GSS_ROUTINE_ERROR(status) ((status) & 0x00ff0000u)
#define GSS_S_COMPLETE 0
#define GSS_S_CONTINUE_NEEDED 1
#define GSS_S_NO_CRED (7u << 16)
#define GSS_S_FAILURE (13u << 16)

OM_uint32 gss_import_name(OM_uint32 *, gss_buffer_t, gss_OID, gss_name_t *);
OM_uint32 gss_display_name(OM_uint32 *, gss_name_t, gss_buffer_t, gss_OID *);
OM_uint32 gss_release_name(OM_uint32 *, gss_name_t *);
OM_uint32 gss_acquire_cred_from(
    OM_uint32 *, gss_name_t, OM_uint32, gss_OID_set, gss_cred_usage_t, gss_const_key_value_set_t, gss_cred_id_t *,
    gss_OID_set *, OM_uint32 *);
OM_uint32 gss_krb5_import_cred(
    OM_uint32 *minor_status, krb5_ccache id, krb5_principal keytab_principal, krb5_keytab keytab, gss_cred_id_t *cred);
OM_uint32 gss_release_cred(OM_uint32 *, gss_cred_id_t *);
OM_uint32 gss_accept_sec_context(
    OM_uint32 *, gss_ctx_id_t *, gss_cred_id_t, gss_buffer_t, gss_channel_bindings_t, gss_name_t *, gss_OID *,
    gss_buffer_t, OM_uint32 *, OM_uint32 *, gss_cred_id_t *);
OM_uint32 gss_init_sec_context(
    OM_uint32 *, gss_cred_id_t, gss_ctx_id_t *, gss_name_t, gss_OID, OM_uint32, OM_uint32, gss_channel_bindings_t,
    gss_buffer_t, gss_OID *, gss_buffer_t, OM_uint32 *, OM_uint32 *);
OM_uint32 gss_delete_sec_context(OM_uint32 *, gss_ctx_id_t *, gss_buffer_t);
OM_uint32 gss_wrap(OM_uint32 *, gss_ctx_id_t, int, gss_qop_t, gss_buffer_t, int *, gss_buffer_t);
OM_uint32 gss_unwrap(OM_uint32 *, gss_ctx_id_t, gss_buffer_t, gss_buffer_t, int *, gss_qop_t *);
OM_uint32 gss_display_status(OM_uint32 *, OM_uint32, int, gss_OID, OM_uint32 *, gss_buffer_t);
OM_uint32 gss_release_buffer(OM_uint32 *, gss_buffer_t);
#endif
