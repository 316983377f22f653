#include "library.h"

#include <stdlib.h>

bool martlet_krb5_wrap(
    martlet_krb5_context *context, const void *message, size_t count, martlet_krb5_buffer *token, martlet_krb5_error *error) {
    OM_uint32 minor;
    gss_buffer_desc input = {count, (void *)message}, output = GSS_C_EMPTY_BUFFER;
    const int encrypts = 0;
    OM_uint32 major = library.gss_wrap(&minor, context->handle, encrypts, GSS_C_QOP_DEFAULT, &input, NULL, &output);
    *token = martlet_krb5_buffer_of(output);
    if (GSS_ERROR(major)) martlet_krb5_fail_gss(major, minor, error);
    return !GSS_ERROR(major);
}

/* An unexpected sequence number sets a supplementary bit of the status, which GSS_ERROR leaves out. sarama and franz-go
   always send 0. Only one token is unwrapped in a context, so there is no order to keep. */
bool martlet_krb5_unwrap(
    martlet_krb5_context *context, const void *token, size_t count, martlet_krb5_buffer *message, martlet_krb5_error *error) {
    OM_uint32 minor;
    gss_buffer_desc input = {count, (void *)token}, output = GSS_C_EMPTY_BUFFER;
    OM_uint32 major = library.gss_unwrap(&minor, context->handle, &input, &output, NULL, NULL);
    *message = martlet_krb5_buffer_of(output);
    if (GSS_ERROR(major)) martlet_krb5_fail_gss(major, minor, error);
    return !GSS_ERROR(major);
}

void martlet_krb5_context_free(martlet_krb5_context *context) {
    OM_uint32 ignored;
    if (context->handle != GSS_C_NO_CONTEXT) library.gss_delete_sec_context(&ignored, &context->handle, GSS_C_NO_BUFFER);
    free(context);
}
