/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/init_input.h"

#include "base/buf.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/job.h"
#include "core/job/pretrained/timm.h"
#include "data/sets/rules.h"
#include "nn/tensors.h"

#include <stdlib.h>
#include <string.h>

/* ---- photos -------------------------------------------------------------- */

static bool
is_same_normalize(const struct augment_config *a,
                  const struct augment_config *b)
{
    int n = a->n_norm > b->n_norm ? a->n_norm : b->n_norm;

    for (int i = 0; i < n; i++) {
        int k = a->n_norm > 1 ? i : 0, m = b->n_norm > 1 ? i : 0;
        float mean_a = a->n_norm ? a->mean[k] : 0;
        float mean_b = b->n_norm ? b->mean[m] : 0;
        float deviation_a = a->n_norm ? a->deviation[k] : 1;
        float deviation_b = b->n_norm ? b->deviation[m] : 1;

        if (mean_a != mean_b || deviation_a != deviation_b)
            return false;
    }
    return true;
}

/* `augment` is the value that `then` was read from. */
static void
compare_normalize(const struct job *job, const struct augment_config *then,
                  const json_t *augment, const char *file, struct buf *to)
{
    const json_t *normalize = json_object_get(augment, "normalize");
    char *text;

    if (is_same_normalize(&job->augment, then))
        return;
    text = json_dumps(normalize, JSON_COMPACT | JSON_REAL_PRECISION(9));
    buf_addf(to, "another augment.normalize than %s has: %s\n", file,
             text ? text : "none");
    free(text);
}

void
init_input_compare_timm(const struct job *job, const struct pretrained *model,
                        struct buf *to)
{
    struct json_doc doc = model->config; /* for its name and its text */
    struct augment_config then;
    struct jcur augment;

    doc.root = json_pack("{s:o}", "normalize", timm_read_normalize(model));
    augment = jcur_root(&doc);
    if (doc.root &&
        augment_config_parse(&then, &augment, graph_get_input(job->graph),
                             NULL) == 0)
        compare_normalize(job, &then, doc.root, doc.name, to);
    json_decref(doc.root);
}

/* ---- tables -------------------------------------------------------------- */

static const char *
name_of(const json_t *column, char to[STR_SHOWN])
{
    const char *name = json_string_value(json_object_get(column, "name"));

    return str_show(to, name ? name : "");
}

/* Tells of the first column that differs, and returns whether one does. */
static bool
compare_columns(const json_t *now, const json_t *then, const char *file,
                struct buf *to)
{
    char a[STR_SHOWN], b[STR_SHOWN];

    for (size_t i = 0; i < json_array_size(now) && i < json_array_size(then);
         i++) {
        const json_t *x = json_array_get(now, i), *y = json_array_get(then, i);
        const json_t *words = json_object_get(x, "words");
        const json_t *words_then = json_object_get(y, "words");
        bool same = words == words_then || json_equal(words, words_then);

        name_of(x, a);
        name_of(y, b);
        if (same && strcmp(a, b) == 0)
            continue;
        if (strcmp(a, b) != 0)
            buf_addf(to, "column \"%s\" is in the place of \"%s\" in %s\n", a,
                     b, file);
        else
            buf_addf(to, "column \"%s\" has other words than in %s\n", a, file);
        return true;
    }
    return false;
}

static void
compare_tables(const json_t *now, const json_t *then, bool has_moved,
               const char *file, struct buf *to)
{
    const json_int_t rules = json_integer_value(json_object_get(then, "rules"));

    if ((has_moved ||
         compare_columns(json_object_get(now, "columns"),
                         json_object_get(then, "columns"), file, to)) &&
        json_integer_value(json_object_get(now, "rules")) > rules)
        buf_addf(to,
                 "%s has read its table by earlier rules; see --set "
                 "data.rules=%d\n",
                 file, rules ? DATA_RULES_FIFTH : DATA_RULES_FIRST);
}

/* ---- arrays -------------------------------------------------------------- */

static void
compare_scales(const json_t *now, const json_t *then, const char *file,
               struct buf *to)
{
    bool is = json_object_get(now, "mean"), was = json_object_get(then, "mean");

    if (json_object_get(now, "numbers") && is != was)
        buf_addf(to,
                 "%s has learned from numbers that were %sstandardized; see "
                 "--set data.standardize=%s\n",
                 file, was ? "" : "not ", was ? "true" : "false");
}

/* ---- all ----------------------------------------------------------------- */

void
init_input_compare(const struct job *job, const json_t *encoding,
                   bool has_moved, const char *file, struct buf *to)
{
    char *text = tensors_load_meta(file, "ebsp_job", NULL);
    char *data = tensors_load_meta(file, "ebsp_data", NULL);
    struct json_doc doc = {0};
    struct job then;

    if (text && job_parse(&then, file, ".", text, strlen(text), NULL) == 0) {
        compare_normalize(job, &then.augment,
                          json_object_get(then.doc.root, "augment"), file, to);
        job_release(&then);
    }
    if (data && json_doc_parse(&doc, file, data, strlen(data), NULL) == 0) {
        compare_tables(encoding, doc.root, has_moved, file, to);
        compare_scales(encoding, doc.root, file, to);
        json_doc_release(&doc);
    }
    mem_free(text);
    mem_free(data);
}
