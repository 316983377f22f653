#pragma once
#if !__has_include(<expat.h>)
#error "a library is missing: sudo apt install libexpat1-dev"
#endif

#include <expat.h>
