/* SPDX-License-Identifier: Apache-2.0 */
#include "base/err.h"
#include "base/hint.h"
#include "base/number.h"
#include "base/str.h"
#include "net/codec/impl.h"

#include <math.h>
#include <string.h>

#define DEFAULT_SHARE 0.01

const char *const codec_names[] = {"none", "fp16",    "bf16", "int8", "int4",
                                   "topk", "randomk", "sign", NULL};

static int
read_share(struct codec_spec *s, const char *text, const char *share,
           struct err *err)
{
    if (s->kind != CODEC_TOPK && s->kind != CODEC_RANDOMK)
        return err_set(err, ERR_CONFIG, "\"%s\": %s has no share", text,
                       codec_names[s->kind]);
    if (!number_real(share, strlen(share), NUMBER_SHARE, &s->share, NULL) ||
        s->share <= 0 || s->share > 1)
        return err_set(err, ERR_CONFIG,
                       "\"%s\": expected a share above 0, at most 1, such as "
                       "\"%s:0.01\"",
                       text, codec_names[s->kind]);
    return 0;
}

int
codec_spec_parse(struct codec_spec *s, const char *text, struct err *err)
{
    size_t len = strcspn(text, ":");
    char word[16] = "", known[HINT_CAP];

    *s = (struct codec_spec){.feedback = true, .share = DEFAULT_SHARE};
    if (len < sizeof word)
        memcpy(word, text, len);
    for (int i = 0; codec_names[i]; i++) {
        if (strcmp(word, codec_names[i]) != 0)
            continue;
        s->kind = (enum codec_kind)i;
        return text[len] ? read_share(s, text, text + len + 1, err) : 0;
    }
    return err_set(err, ERR_CONFIG, "\"%.100s\": no such codec%s", text,
                   hint(known, word, "codecs", codec_names));
}

size_t
codec_keep(const struct codec_spec *s, size_t n)
{
    double k = ceil(s->share * (double)n);

    return k < 1 ? 1 : k > (double)n ? n : (size_t)k;
}
