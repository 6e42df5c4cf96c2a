/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/codec_bytes.h"

#include "base/mem.h"
#include "core/job/job.h"

int
job_count_codec_bytes(const struct job *j, uint64_t *bytes, struct err *err)
{
    const struct codec_spec *specs[] = {&j->compress, &j->compress_back};
    size_t n = job_get_segments(j)->n_floats;

    *bytes = 0;
    if (j->compress.kind == CODEC_NONE && j->compress_back.kind == CODEC_NONE)
        return 0;
    for (size_t i = 0; i < ARRAY_LEN(specs); i++) {
        struct codec *codec;

        if (job_codec_for(j, specs[i], &codec, err) != 0)
            return -1;
        *bytes += codec ? codec_bound(codec, 0, n) : n * sizeof(float);
        codec_free(codec);
    }
    return 0;
}
