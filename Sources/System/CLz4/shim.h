#pragma once
#if !__has_include(<lz4frame.h>)
#error "a library is missing: sudo apt install liblz4-dev"
#endif

#include <lz4frame.h>
