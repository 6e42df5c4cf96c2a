/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/hash_avx2.h"

#ifdef HASH_AVX2
#    pragma GCC target("avx2")
#    define XXH_INLINE_ALL
#    include <xxhash.h>

uint64_t
hash_avx2(const void *p, size_t n)
{
    return XXH3_64bits(p, n);
}

void
hash_avx2_add(void *state, const void *p, size_t n)
{
    XXH3_64bits_update(state, p, n);
}
#endif
