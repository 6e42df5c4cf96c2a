/* SPDX-License-Identifier: Apache-2.0 */
/* TLS 1.3 between two processes that know the run key, without a socket: the
 * caller passes in bytes of the peer and takes out bytes for the peer.
 *
 * The PSK derived from the key (auth_derive_psk) authenticates both sides.  An
 * X25519 exchange gives each connection its own keys: an attacker who gets the
 * run key later cannot decrypt recorded traffic.  There are no certificates, no
 * tickets, no early data, and no other version. */
#ifndef EBSP_NET_IO_TLS_H
#define EBSP_NET_IO_TLS_H

#include "net/io/auth.h"

#include <stddef.h>
#include <stdint.h>

struct err;
struct tls;
struct tls_ctx;

#define TLS_MAX_PLAIN 16384 /* bytes in one record */

/* Settings shared by the connections of one side.  Connections keep a
 * reference, so it may be freed before them. */
struct tls_ctx *tls_ctx_new(const uint8_t key[AUTH_KEY_BYTES], bool server,
                            struct err *err);
void tls_ctx_free(struct tls_ctx *ctx);
/* Sets the preferred cipher.  Default: AES-128-GCM where the processor has
 * instructions for it, else ChaCha20-Poly1305, which is faster then.  ChaCha20
 * is used when either side prefers it. */
int tls_ctx_prefer(struct tls_ctx *ctx, bool aes, struct err *err);

/* For a client: its key is good for this holder only, whom the server is told.
 */
void tls_ctx_set_holder(struct tls_ctx *ctx, struct auth_holder holder);
/* For a server: also accepts clients that name a holder.  `find` returns
 * whether the holder has a key. */
typedef bool tls_find_key_fn(void *arg, struct auth_holder of,
                             uint8_t key[AUTH_KEY_BYTES]);
void tls_ctx_accept_holders(struct tls_ctx *ctx, tls_find_key_fn *find,
                            void *arg);

struct tls *tls_new(struct tls_ctx *ctx, struct err *err);
void tls_free(struct tls *t);

/* Passes in n bytes of the peer, borrowed until tls_greet or tls_read needs
 * more. */
void tls_feed(struct tls *t, const void *p, size_t n);
/* Continues the handshake, and starts it on the client's side: 1 it is done, 0
 * needs more of the peer, -1 failed. */
int tls_greet(struct tls *t, struct err *err);
/* For a server after the handshake: the holder whose key the client has proved;
 * NULL: it has the key of the context. */
const struct auth_holder *tls_get_holder(const struct tls *t);
/* Decrypts: 1 *got bytes, 0 needs more of the peer or has seen its close
 * (tls_is_ended), -1 failed. */
int tls_read(struct tls *t, void *to, size_t n, size_t *got, struct err *err);
/* The peer has announced that it sends no more. */
bool tls_is_ended(const struct tls *t);
/* Encrypts all of it. */
int tls_write(struct tls *t, const void *p, size_t n, struct err *err);
/* Announces that this side sends no more; only the first time. */
void tls_end(struct tls *t);
/* After a failure only tls_take may be used. */
bool tls_is_broken(const struct tls *t);

/* How many bytes for the peer there are, and these bytes: valid until the next
 * tls_take. */
size_t tls_get_waiting(const struct tls *t);
const void *tls_take(struct tls *t, size_t *n);

/* ---- for tests ----------------------------------------------------------- */

const char *tls_get_cipher(const struct tls *t);
/* Records until there is a new key. */
void tls_set_rekey(struct tls *t, uint64_t n_records);

#endif
