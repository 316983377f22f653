#pragma once
#include <openssl/md5.h>

// Deprecated in favour of EVP, which fails where the system's configuration allows only FIPS algorithms. This function cannot fail.
static inline void martlet_MD5(const unsigned char *message, size_t count, unsigned char *digest) {
#pragma clang diagnostic push
#pragma clang diagnostic ignored "-Wdeprecated-declarations"
    MD5(message, count, digest);
#pragma clang diagnostic pop
}
