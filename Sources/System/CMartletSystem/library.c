#include "martlet_library.h"

#include <dlfcn.h>
#include <stdio.h>
#include <string.h>

bool martlet_load_library(const char *file, const char *const *names, void *functions, char *error, size_t error_size) {
    void *library = dlopen(file, RTLD_NOW | RTLD_LOCAL);
    if (!library) {
        const char *reason = dlerror();
        snprintf(error, error_size, "%s", reason ? reason : "the library cannot be loaded");
        return false;
    }
    char *place = functions;
    for (; *names; names++) {
        void *function = dlsym(library, *names);
        if (!function) {
            snprintf(error, error_size, "%s has no %s", file, *names);
            return false;
        }
        memcpy(place, &function, sizeof function);
        place += sizeof function;
    }
    return true;
}
