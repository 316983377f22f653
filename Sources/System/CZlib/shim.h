#pragma once
#if !__has_include(<zlib.h>)
#error "a library is missing: sudo apt install zlib1g-dev"
#endif

#include <zlib.h>
