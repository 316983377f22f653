#pragma once
#if !__has_include(<sqlite3.h>)
#error "a library is missing: sudo apt install libsqlite3-dev"
#endif

#include <sqlite3.h>
