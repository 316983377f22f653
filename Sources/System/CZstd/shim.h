#pragma once
#if !__has_include(<zstd.h>)
#error "a library is missing: sudo apt install libzstd-dev"
#endif

#include <zstd.h>
#include <zstd_errors.h>
