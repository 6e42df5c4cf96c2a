/* SPDX-License-Identifier: Apache-2.0 */
/* Proofs that a peer knows the run key, without sending it. */
#ifndef EBSP_NET_IO_AUTH_H
#define EBSP_NET_IO_AUTH_H

#include "net/wire/msg.h"

#include <stdint.h>

struct err;

#define AUTH_KEY_BYTES 32

/* The one rank and life that a key is good for.  The run key has no such limit.
 */
struct auth_holder {
    uint32_t rank, life;
};

/* What both sides know of a handshake.  Each side adds a fresh nonce, so
 * neither side can be fooled by a recorded proof. */
struct auth_talk {
    uint8_t challenge[WIRE_NONCE_BYTES]; /* from the coordinator */
    uint8_t hello[WIRE_NONCE_BYTES];     /* from the worker */
    uint32_t rank, life;
};

/* HMAC-SHA256(key, "ebsp hello" 0 challenge hello rank life version): proves
 * that the worker knows the key, for this rank and this incarnation (`life`) of
 * it. */
int auth_prove_hello(const uint8_t key[AUTH_KEY_BYTES],
                     const struct auth_talk *talk,
                     uint8_t proof[WIRE_PROOF_BYTES], struct err *err);
/* HMAC-SHA256(key, "ebsp welcome" 0 challenge hello).  The different label
 * prevents that a proof is sent back to its sender. */
int auth_prove_welcome(const uint8_t key[AUTH_KEY_BYTES],
                       const struct auth_talk *talk,
                       uint8_t proof[WIRE_PROOF_BYTES], struct err *err);
/* HKDF-Expand(key, "ebsp tls psk", 32), RFC 5869: derives the PSK for TLS. */
int auth_derive_psk(const uint8_t key[AUTH_KEY_BYTES],
                    uint8_t psk[AUTH_KEY_BYTES], struct err *err);
/* HKDF-Expand(key, "ebsp own key" rank life, 32): derives the key with which
 * one worker gets into the listeners that have `key`.  It reveals neither `key`
 * nor what is derived for other workers. */
int auth_derive_own(const uint8_t key[AUTH_KEY_BYTES], struct auth_holder of,
                    uint8_t own[AUTH_KEY_BYTES], struct err *err);
/* Writes rank and life as two u32. */
#define AUTH_HOLDER_BYTES 8
void auth_put_holder(uint8_t to[AUTH_HOLDER_BYTES], struct auth_holder h);
/* Compares in constant time. */
bool auth_is_equal(const uint8_t a[WIRE_PROOF_BYTES],
                   const uint8_t b[WIRE_PROOF_BYTES]);
/* Overwrites a secret in a way that the compiler keeps. */
void auth_wipe(void *secret, size_t n);

#endif
