/* SPDX-License-Identifier: Apache-2.0 */
/* The inside of TLS, shared by tls.c and tls_ctx.c. */
#ifndef EBSP_NET_IO_TLS_IMPL_H
#define EBSP_NET_IO_TLS_IMPL_H

#include "net/io/tls.h"

#include <openssl/ssl.h>

/* The identity of a PSK, which a holder may follow. */
#define TLS_IDENTITY "ebsp"

struct tls_ctx {
    int n_refs; /* the owner, and each struct tls */
    bool server;
    SSL_CTX *ssl;
    BIO_METHOD *bio;
    uint8_t psk[AUTH_KEY_BYTES];
    /* The identity of the PSK that a client sends. */
    uint8_t identity[sizeof TLS_IDENTITY - 1 + AUTH_HOLDER_BYTES];
    size_t identity_len;
    tls_find_key_fn *find_key; /* NULL: a server accepts only `psk` */
    void *find_arg;
};

/* What the identity of a client has named; the application data of an SSL. */
struct tls_claim {
    bool has_holder;
    struct auth_holder holder;
};

/* tls.c: input and output of an SSL. */
BIO_METHOD *tls_bio_new(void);
/* Returns OpenSSL's text for an error code, or `otherwise`. */
const char *tls_reason(unsigned long code, const char *otherwise);

#endif
