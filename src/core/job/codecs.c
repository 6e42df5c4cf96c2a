/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/codecs.h"

#include "core/job/job.h"
#include "net/codec/copy.h"

static const struct {
    uint32_t bits;
    enum codec_kind kind;
} widths[CODECS_BY_BITS] = {{16, CODEC_BF16}, {8, CODEC_INT8}, {4, CODEC_INT4}};

struct codec_spec
codecs_get_spec(const struct job *j, enum codec_way way, uint32_t bits)
{
    struct codec_spec spec = {.feedback = j && j->compress.feedback};

    if (j && bits == 0)
        return way == CODEC_PUSH ? j->compress : j->compress_back;
    for (size_t i = 0; i < CODECS_BY_BITS; i++)
        if (bits == widths[i].bits)
            spec.kind = widths[i].kind;
    return spec;
}

/* n_plain 0: for the job's tensors. */
static int
make(const struct job *j, size_t n_plain, struct codec_spec spec,
     struct codec **codec, struct err *err)
{
    if (spec.kind == CODEC_NONE)
        return 0;
    if (n_plain == 0)
        return job_codec_for(j, &spec, codec, err);
    *codec =
        codec_new(&spec, &(struct codec_part){.n = n_plain}, 1, n_plain, err);
    return *codec ? 0 : -1;
}

int
codecs_init_plain(struct codecs *c, const struct job *j, size_t n,
                  struct err *err)
{
    *c = (struct codecs){0};
    for (size_t i = 0; i < CODECS_BY_BITS; i++)
        if (make(j, n, codecs_get_spec(j, CODEC_PUSH, widths[i].bits),
                 &c->by_bits[i], err) != 0)
            return -1;
    for (enum codec_way way = CODEC_PUSH; way < CODEC_WAYS; way++)
        if (make(j, n, codecs_get_spec(j, way, 0), &c->named[way], err) != 0)
            return -1;
    return 0;
}

int
codecs_init(struct codecs *c, const struct job *j, struct err *err)
{
    return codecs_init_plain(c, j, 0, err);
}

void
codecs_release(struct codecs *c)
{
    for (size_t i = 0; i < CODEC_WAYS; i++)
        codec_free(c->named[i]);
    for (size_t i = 0; i < CODECS_BY_BITS; i++)
        codec_free(c->by_bits[i]);
    *c = (struct codecs){0};
}

const struct codec *
codecs_get(const struct codecs *c, enum codec_way way, uint32_t bits)
{
    for (size_t i = 0; i < CODECS_BY_BITS; i++)
        if (bits == widths[i].bits)
            return c->by_bits[i];
    return bits == 0 ? c->named[way] : NULL;
}

size_t
codecs_bound(const struct codecs *c, enum codec_way way, size_t n)
{
    size_t most = 0;

    for (size_t i = 0; i <= CODECS_BY_BITS; i++) {
        const struct codec *x =
            i < CODECS_BY_BITS ? c->by_bits[i] : c->named[way];
        size_t bound = 0;

        if (x)
            bound = (way == CODEC_PULL ? copy_bound : codec_bound)(x, 0, n);
        most = bound > most ? bound : most;
    }
    return most;
}
