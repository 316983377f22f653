#include "console_files.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char openapi[] = {
#embed "openapi.json"
};
static const unsigned char index_html[] = {
#embed "web/index.html"
};

#define FILE_AT(path, bytes) {path, bytes, sizeof bytes}

static const martlet_console_file files[] = {
    FILE_AT("/api/v1/openapi.json", openapi),
    FILE_AT("/index.html", index_html),
};

const martlet_console_file *martlet_console_file_at(size_t index) {
    return index < sizeof files / sizeof *files ? &files[index] : NULL;
}
