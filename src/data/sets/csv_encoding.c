/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/csv_encoding.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "data/sets/archive.h"
#include "data/sets/kind.h"
#include "data/table/charset.h"

#include <string.h>

#define HEAD     ((size_t)1 << 20) /* bytes that are looked at */
#define ORIGIN   "guessed"
#define MIN_WORD 4 /* bytes above 127 in a row */

/* A Western word has hardly ever four letters with accents in a row.  It may
 * have two, as "CRIAÇÃO" does, which uchardet takes for a Korean or Chinese
 * character if many rows repeat them. */
static bool
has_other_script(const char *p, size_t n)
{
    size_t n_high = 0;

    for (size_t i = 0; i < n && n_high < MIN_WORD; i++)
        n_high = p[i] & 0x80 ? n_high + 1 : 0;
    return n_high == MIN_WORD;
}

/* Decodes the beginning of a table as if nobody had named its encoding. */
static int
judge(const struct data_request *r, const char *name, struct charset *c,
      struct err *err)
{
    char *path = *name ? data_find(r, name, NULL) : NULL;
    struct input *in = path ? input_open(path, INPUT_GZIP, NULL) : NULL;
    char *head = mem_alloc(HEAD, 1);
    struct buf text = BUF_INIT(4 * HEAD);
    const int result = head ? 0 : err_nomem(err);
    size_t n = 0, used;

    *c = (struct charset){.is = CHARSET_UNKNOWN};
    if (in && head && input_read_some(in, head, HEAD, &n, NULL) == 0)
        (void)charset_decode(c, head, n, n < HEAD, &used, &text);
    if (*c->other && !has_other_script(head, n))
        *c->other = '\0';
    charset_release(c);
    buf_release(&text);
    mem_free(head);
    input_close(in);
    mem_free(path);
    return result;
}

int
csv_encoding_guess(struct json_doc *job, const char *data_dir,
                   const char *job_dir, struct err *err)
{
    const struct data_request r = {.data_dir = data_dir, .job_dir = job_dir};
    const json_t *data = json_object_get(job->root, "data");
    struct charset c;

    if (!json_is_type(data, "csv") || json_object_get(data, "encoding") ||
        json_object_get(data, "rules"))
        return 0;
    /* The key holds for both tables, but Unicode ignores it. */
    if (judge(&r, json_get_text(data, "path"), &c, err) != 0 ||
        (c.is != CHARSET_WINDOWS &&
         judge(&r, json_get_text(data, "test_path"), &c, err) != 0))
        return -1;
    return *c.other ? json_doc_set(job, "data.encoding", c.other, ORIGIN, err)
                    : 0;
}

const char *
csv_encoding_find_guess(const struct jcur *data)
{
    const char *origin = json_doc_origin(data->doc, "data.encoding");

    return origin && !strcmp(origin, ORIGIN)
               ? json_get_text(data->v, "encoding")
               : NULL;
}
