/* libprotobuf for callers that do not speak C++. */
#pragma once
#if !__has_include(<google/protobuf/descriptor.h>)
#error "a library is missing: sudo apt install libprotobuf-dev libprotoc-dev"
#endif

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Bytes that the caller must give to `martlet_protobuf_output_free`, whatever the outcome of the call that set them. */
typedef struct martlet_protobuf_output {
    uint8_t *bytes;
    size_t count;
} martlet_protobuf_output;

void martlet_protobuf_output_free(martlet_protobuf_output output);

/* What the process that compiles one schema may use. All are positive. */
typedef struct martlet_protobuf_limits {
    uint32_t cpu_milliseconds;
    uint32_t wall_milliseconds;
    /* Address space in addition to what the program needs to start. */
    uint32_t memory_bytes;
    uint32_t response_bytes;
} martlet_protobuf_limits;

typedef enum martlet_protobuf_outcome {
    MARTLET_PROTOBUF_COMPILED,
    /* The schema is invalid or too expensive. */
    MARTLET_PROTOBUF_REFUSED,
    /* The machine is at fault, and another attempt may succeed. */
    MARTLET_PROTOBUF_UNAVAILABLE,
} martlet_protobuf_outcome;

/* Parses and links a schema in a new process, and waits for that. Any number of threads may call this at a time.

   The request and the response are sequences of strings, each with its length as a varint in front.
   Request: the schema's text, then the name and the text of each dependency.
   Response: the canonical text, the normalized text, and a FileDescriptorSet in which each file follows its imports.
   If the schema was not compiled, the output is the reason instead. */
martlet_protobuf_outcome martlet_protobuf_compile(
    const void *request, size_t count, martlet_protobuf_limits limits, martlet_protobuf_output *output);

/* Serves conversions and exits, if the program was started for that. To be called first in `main`. */
void martlet_protobuf_convert_if_child(void);

/* Has all conversions done in a child process of each thread. For a program that calls the function above, before it starts threads. */
void martlet_protobuf_isolate_conversions(void);

/* Converts messages to and from JSON. Any number of threads may use it at a time. */
typedef struct martlet_protobuf_converter martlet_protobuf_converter;

/* Copies the FileDescriptorSet of a response. The library does not see it before the first conversion. */
martlet_protobuf_converter *martlet_protobuf_converter_new(const void *files, size_t count);

void martlet_protobuf_converter_free(martlet_protobuf_converter *converter);

typedef enum martlet_protobuf_direction {
    MARTLET_PROTOBUF_TO_JSON,
    /* Also with the fields that have their default value. */
    MARTLET_PROTOBUF_TO_JSON_WITH_DEFAULTS,
    MARTLET_PROTOBUF_FROM_JSON,
    /* From a message to bytes that do not depend on the order or the packing of its fields. Unknown fields are kept. */
    MARTLET_PROTOBUF_TO_COMPARABLE_FORM,
} martlet_protobuf_direction;

/* Converts a message of the type with this full name. If that fails, returns false, and the output is the reason. */
bool martlet_protobuf_convert(
    martlet_protobuf_converter *converter, martlet_protobuf_direction direction, const char *type, const void *input,
    size_t count, martlet_protobuf_output *output);

#ifdef __cplusplus
}
#endif
