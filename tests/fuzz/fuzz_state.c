/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a program in lockstep, as a hostile lead may send it. */
#include "core/checkpoint/program_state.h"
#include "net/io/blob/blob.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct segment segments[] = {
    {.count = 16}, {.offset = 16, .count = 31}, {.offset = 48, .count = 1}};
static const struct segtab table = {segments, 3, 64, 48};

/* The hash reads every value. */
int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct blob b = {
        .shm = {.base = size ? malloc(size) : NULL, .n_bytes = size}};
    struct program_state s;
    uint64_t hash;

    if (!b.shm.base)
        return 0;
    memcpy(b.shm.base, data, size);
    if (program_state_read(&s, &b, &table, NULL) == 0 &&
        (s.note_at > size || s.n_note > size - s.note_at ||
         s.has_all != (program_state_hash(&b, &table, &hash, NULL) == 0)))
        abort();
    free(b.shm.base);
    return 0;
}
