/* Shared libraries that are loaded when they are needed. */
#pragma once
#include <stdbool.h>
#include <stddef.h>

/* Loads a library, and writes the address of each named function to `functions`, in the order of the names.

   The list of names ends with NULL. If the library cannot be loaded or has no such function, false is returned, and `error`
   gets the reason. */
bool martlet_load_library(const char *file, const char *const *names, void *functions, char *error, size_t error_size);
