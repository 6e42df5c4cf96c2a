/* SPDX-License-Identifier: Apache-2.0 */
/* XXH3-64 with AVX2, for a library of xxHash that does not choose vector
 * instructions itself, such as that of conda-forge. */
#ifndef EBSP_NET_WIRE_HASH_AVX2_H
#define EBSP_NET_WIRE_HASH_AVX2_H

#include <stddef.h>
#include <stdint.h>

#ifdef HAVE_CONFIG_H
#    include "config.h"
#endif

#if defined(__x86_64__) && !defined(__clang__) && !defined(XXHASH_DISPATCHES)
#    define HASH_AVX2 1
#endif

/* These exist with HASH_AVX2, and need a processor that has AVX2.  `state` is
 * an XXH3_state_t. */
uint64_t hash_avx2(const void *p, size_t n);
void hash_avx2_add(void *state, const void *p, size_t n);

#endif
