/* SPDX-License-Identifier: Apache-2.0 */
/* A job with "models" on its way to a worker, which builds each model from a
 * text of its own. */
#include "core/job/models/models.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/rng.h"
#include "base/str.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

int
models_add_hashes(const struct models *all, json_t *job, struct err *err)
{
    json_t *list = json_array();
    int r = 0;

    for (uint32_t m = 0; m < all->n; m++) {
        char hex[17];

        (void)str_printf(hex, sizeof hex, "%016" PRIx64, all->data_hash[m]);
        r |= json_array_append_new(list, json_string(hex));
    }
    r |= json_object_set_new(job, "data_hashes", list);
    return r == 0 ? 0 : err_nomem(err);
}

uint64_t
models_hash_next(uint64_t hash, const struct segtab *t, uint64_t data_hash)
{
    return rng_hash(hash, segtab_fingerprint(t), data_hash);
}

static int
split_one(const json_t *job, uint32_t m, struct model_text *to, struct err *err)
{
    const char *hex = json_string_value(
        json_array_get(json_object_get(job, "data_hashes"), m));
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    size_t len;

    if (m == MODELS_MAX || !hex)
        return err_set(err, ERR_PROTO, "job: model %u has no data set", m);
    if (json_dump(json_array_get(json_object_get(job, "models"), m), 0, &text,
                  err) != 0) {
        buf_release(&text);
        return -1;
    }
    to[m] = (struct model_text){buf_take(&text, &len), strtoull(hex, NULL, 16)};
    return to[m].job ? 0 : err_nomem(err);
}

int
models_split(const char *text, struct model_text to[MODELS_MAX], uint32_t *n,
             struct err *err)
{
    struct json_doc doc = {0};
    int r = json_doc_parse(&doc, "job.json", text, strlen(text), err);

    for (*n = 0;
         r == 0 && *n < json_array_size(json_object_get(doc.root, "models"));
         *n += r == 0)
        r = split_one(doc.root, *n, to, err);
    json_doc_release(&doc);
    return r;
}
