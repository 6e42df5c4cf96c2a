/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/range_codec.h"

#include "core/job/job.h"

void
range_codec_forget(struct range_codec *c)
{
    codec_memory_free(c->remainder);
    c->remainder = NULL;
}

void
range_codec_release(struct range_codec *c)
{
    range_codec_forget(c);
    codec_free(c->codec);
    c->codec = NULL;
    c->is_chosen = false;
}

int
range_codec_choose(struct range_codec *c, uint32_t bits, struct err *err)
{
    struct codec_spec spec = codecs_get_spec(c->job, c->way, bits);

    if (c->is_chosen && c->bits == bits)
        return 0;
    range_codec_release(c);
    if (job_codec_for(c->job, &spec, &c->codec, err) != 0)
        return -1;
    c->bits = bits;
    c->is_chosen = true;
    return 0;
}

int
range_codec_begin(struct range_codec *c, bool has_moves, struct err *err)
{
    if (c->has_moves != has_moves)
        range_codec_forget(c);
    c->has_moves = has_moves;
    if (c->codec && !c->remainder)
        c->remainder = codec_memory_new(c->codec, err);
    return c->remainder || !c->codec ? 0 : -1;
}
