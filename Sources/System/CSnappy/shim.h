#pragma once
#if !__has_include(<snappy-c.h>)
#error "a library is missing: sudo apt install libsnappy-dev"
#endif

#include <snappy-c.h>
