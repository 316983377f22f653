#pragma once

#include <stddef.h>

/// A file that is part of the program.
typedef struct {
    /// Its address on the HTTP listener, such as "/console/app.js".
    const char *_Nonnull path;
    const unsigned char *_Nonnull bytes;
    size_t size;
} martlet_console_file;

/// The file with this index, from 0; NULL behind the last.
const martlet_console_file *_Nullable martlet_console_file_at(size_t index);
