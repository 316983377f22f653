#pragma once
#if !__has_include(<yaml.h>)
#error "a library is missing: sudo apt install libyaml-dev"
#endif

#include <yaml.h>
