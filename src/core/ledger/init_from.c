/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/init_from.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "base/vec.h"
#include "core/checkpoint/checkpoint.h"
#include "core/job/job.h"
#include "core/ledger/init_input.h"
#include "core/ledger/init_match.h"
#include "data/sets/numtype.h"

#include <stdio.h>
#include <string.h>

#define MAX_SHOWN 4      /* names in a message */
#define MAX_NOTES 65536  /* bytes */
#define CHUNK     65536u /* numbers converted at a time */

/* ---- the file ------------------------------------------------------------ */

/* PyTorch's own files are zip archives, older ones begin with a pickle. */
static bool
is_pickled(const char *path)
{
    unsigned char begin[4] = {0};
    FILE *f = fs_is_dir(path) ? NULL : fopen(path, "re");
    size_t n = f ? fread(begin, 1, sizeof begin, f) : 0;

    if (f)
        fclose(f);
    return n == sizeof begin && (memcmp(begin, "PK\3\4", 4) == 0 ||
                                 (begin[0] == 0x80 && begin[1] <= 5));
}

/* A folder in the layout of the Hugging Face hub has a config.json, which
 * neither a run nor a checkpoint has. */
static char *
find_in_folder(const char *dir, struct log *log, struct err *err)
{
    char *config = fs_join(dir, "config.json"), *file;
    bool is_of_hub = config && fs_exists(config);

    mem_free(config);
    if (!is_of_hub)
        return checkpoint_find_model(dir, log, err);
    file = fs_join(dir, "model.safetensors");
    if (!file) {
        err_nomem(err);
        return NULL;
    }
    if (fs_exists(file))
        return file;
    err_set(err, ERR_CONFIG,
            "%s has no model.safetensors; weights in other formats or in "
            "several files are not read",
            dir);
    mem_free(file);
    return NULL;
}

/* The safetensors file that the job means, freed with mem_free. */
static char *
find_file(const struct job *job, struct log *log, struct err *err)
{
    struct jcur root = jcur_root(&job->doc), at = jcur_key(&root, "init_from");
    const char *path = job->init_from;
    char *file = NULL, shown[STR_SHOWN];

    str_show(shown, path);
    if (strstr(path, "://"))
        jcur_fail(&at, err,
                  "%s: expected a file or folder of this machine; fetch it "
                  "first",
                  shown);
    else if (!fs_exists(path))
        jcur_fail(&at, err, "%s: no such file or folder", shown);
    else if (is_pickled(path))
        jcur_fail(&at, err,
                  "%s: expected a safetensors file; PyTorch writes one with "
                  "safetensors.torch.save_file(torch.load(\"%s\", "
                  "map_location=\"cpu\"), \"model.safetensors\")",
                  shown, shown);
    else if (fs_is_dir(path))
        file = find_in_folder(path, log, err);
    else if (!(file = mem_strdup(path)))
        err_nomem(err);
    return file;
}

/* ---- numbers ------------------------------------------------------------- */

static const struct {
    const char *name;
    struct numtype type;
} types[] = {
    {"F32", {'f', 4, false}},
    {"F64", {'f', 8, false}},
    {"F16", {'f', 2, false}},
    {"BF16", {'f', 2, false}},
};

/* Converts bfloat16 numbers, each of which is the upper half of a float32.
 * Returns n, or 0 if one is not finite. */
static size_t
convert_bfloat16(const unsigned char *from, size_t n, float *to)
{
    for (size_t i = 0; i < n; i++) {
        uint32_t bits = (uint32_t)(from[2 * i] | from[2 * i + 1] << 8) << 16;

        memcpy(&to[i], &bits, sizeof bits);
    }
    return vec_all_finite(to, n) ? n : 0;
}

static int
convert(const struct tensors_list *l, const struct stored_tensor *x,
        const struct numtype *type, size_t count, float *to, struct err *err)
{
    unsigned char *part = mem_alloc(CHUNK, type->n_bytes);
    size_t n = 0, good = 0;
    int r = part ? 0 : err_nomem(err);

    for (size_t i = 0; r == 0 && good == n && i < count; i += n) {
        n = count - i < CHUNK ? count - i : CHUNK;
        r = tensors_list_read(l, x, i * type->n_bytes, part, n * type->n_bytes,
                              err);
        if (r == 0)
            good = *x->type == 'B' ? convert_bfloat16(part, n, to + i)
                                   : numtype_to_float(type, part, n, to + i);
    }
    mem_free(part);
    return r == 0 && good < n ? 1 : r;
}

/* Reads a tensor into `to`. If `to` is NULL, it only checks type and size. */
static int
read_tensor(const struct tensors_list *l, const struct stored_tensor *x,
            const struct segment *s, const char *file, float *to,
            struct err *err)
{
    size_t k = 0;
    int r = 0;

    while (k < ARRAY_LEN(types) && strcmp(types[k].name, x->type) != 0)
        k++;
    if (k == ARRAY_LEN(types))
        return err_set(err, ERR_CONFIG,
                       "%s: tensor of \"%s\": expected dtype F32, F64, F16 or "
                       "BF16",
                       file, s->name);
    if (x->n_bytes != s->count * types[k].type.n_bytes)
        return err_set(err, ERR_CONFIG,
                       "%s: tensor of \"%s\": %llu bytes, expected %llu", file,
                       s->name, (unsigned long long)x->n_bytes,
                       (unsigned long long)s->count * types[k].type.n_bytes);
    if (!to)
        return 0;
    if (k > 0)
        r = convert(l, x, &types[k].type, s->count, to, err);
    else if (tensors_list_read(l, x, 0, to, x->n_bytes, err) != 0)
        r = -1;
    else if (!vec_all_finite(to, s->count))
        r = 1;
    return r <= 0 ? r
                  : err_set(err, ERR_CONFIG,
                            "%s: tensor of \"%s\" has NaN or numbers that are "
                            "too large",
                            file, s->name);
}

/* ---- layers -------------------------------------------------------------- */

struct start {
    const struct job *job;
    const struct segtab *t;
    const char *file;
    struct tensors_list *list;
    const struct stored_tensor *x; /* all tensors of the file */
    size_t n;
    const struct stored_tensor **of; /* the tensor for each segment, or NULL */
    struct buf anew, left;           /* texts for notes */
    size_t n_anew, n_left, n_taken;
    const struct segment *missed; /* first frozen segment not found, or NULL */
};

static void
put_shape(struct buf *to, int n_dims, const int64_t *dim)
{
    for (int i = 0; i < n_dims; i++)
        buf_addf(to, "%s%lld", i ? "x" : "", (long long)dim[i]);
    if (n_dims <= 0)
        buf_adds(to, n_dims ? "more dimensions" : "one number");
}

static void
put_name(struct buf *to, const struct stored_tensor *x)
{
    char shown[128];

    buf_adds(to, str_escape(shown, sizeof shown, x->name, strlen(x->name)));
}

/* Takes a layer as a whole or not at all, because a bias is worthless with
 * other weights. The file may lack any tensor but the layer's first; such a
 * tensor keeps its initial value. */
static void
take_layer(struct start *b, size_t first, size_t end, size_t len)
{
    size_t bad = first;

    while (bad < end &&
           (b->of[bad] ? init_match_shape(&b->t->seg[bad], b->of[bad])
                       : bad > first))
        bad++;
    if (bad == end) {
        b->n_taken++;
        return;
    }
    if (b->t->seg[bad].frozen && !b->missed)
        b->missed = &b->t->seg[bad];
    if (b->n_anew++ < MAX_SHOWN) {
        buf_addf(&b->anew, "%s%.*s", b->anew.len ? ", " : "", (int)len,
                 b->t->seg[bad].name);
        if (b->of[bad]) {
            buf_adds(&b->anew, " (");
            put_shape(&b->anew, b->t->seg[bad].n_dims, b->t->seg[bad].dim);
            buf_adds(&b->anew, ", there ");
            put_shape(&b->anew, b->of[bad]->n_dims, b->of[bad]->dim);
            buf_adds(&b->anew, ")");
        }
    }
    for (size_t i = first; i < end; i++)
        b->of[i] = NULL;
}

/* Some tensors have no use here: in one PyTorch counts the mini-batches of
 * batch normalization, and GPT-2 stores the mask of its attention. */
static bool
is_bookkeeping(const char *name)
{
    static const char *const endings[] = {"num_batches_tracked", ".attn.bias",
                                          ".attn.masked_bias"};
    const size_t len = strlen(name);

    for (size_t i = 0; i < ARRAY_LEN(endings); i++)
        if (len >= strlen(endings[i]) &&
            !strcmp(name + len - strlen(endings[i]), endings[i]))
            return true;
    return false;
}

/* Lists the tensors of the file whose names match no layer. */
static void
find_left(struct start *b, const struct stored_tensor *const *named)
{
    for (size_t i = 0; i < b->n; i++) {
        size_t k = 0;

        while (k < b->t->n && named[k] != &b->x[i])
            k++;
        if (k < b->t->n || is_bookkeeping(b->x[i].name))
            continue;
        if (b->n_left++ < MAX_SHOWN) {
            buf_adds(&b->left, b->left.len ? ", " : "");
            put_name(&b->left, &b->x[i]);
        }
    }
}

static int
refuse_all(const struct start *b, struct err *err)
{
    struct jcur root = jcur_root(&b->job->doc),
                at = jcur_key(&root, "init_from");
    struct buf text = BUF_INIT(MAX_NOTES);

    for (size_t i = 0; i < b->n && i < MAX_SHOWN; i++) {
        buf_adds(&text, i ? ", " : "");
        put_name(&text, &b->x[i]);
        buf_adds(&text, " ");
        put_shape(&text, b->x[i].n_dims, b->x[i].dim);
    }
    buf_adds(&text,
             b->n ? "; this network has " : "nothing; this network has ");
    for (size_t i = 0; i < b->t->n && i < MAX_SHOWN; i++) {
        buf_addf(&text, "%s%s ", i ? ", " : "", b->t->seg[i].name);
        put_shape(&text, b->t->seg[i].n_dims, b->t->seg[i].dim);
    }
    if (buf_ok(&text, err) == 0)
        jcur_fail(&at, err,
                  "no tensor fits by name and shape: %s has %s; call the "
                  "layers of the job as the file does",
                  b->file, text.data);
    buf_release(&text);
    return -1;
}

static int
check_taken(const struct start *b, struct err *err)
{
    struct jcur root = jcur_root(&b->job->doc), at = jcur_key(&root, "freeze");

    if (b->n_taken == 0)
        return refuse_all(b, err);
    return b->missed ? jcur_fail(&at, err,
                                 "\"%s\" is frozen, but %s has none that fits",
                                 b->missed->name, b->file)
                     : 0;
}

static int
match(struct start *b, struct err *err)
{
    const struct stored_tensor **named = mem_alloc(b->t->n, sizeof *named);
    int r = named ? init_match(b->t, b->x, b->n, b->of, err) : err_nomem(err);
    size_t end, len;

    if (r == 0)
        memcpy(named, b->of, b->t->n * sizeof *named);
    for (size_t i = 0; r == 0 && i < b->t->n; i = end) {
        end = init_match_layer(b->t, i, &len);
        take_layer(b, i, end, len);
    }
    if (r == 0)
        find_left(b, named);
    mem_free(named);
    return r == 0 ? check_taken(b, err) : -1;
}

static void
put_more(struct buf *to, size_t n)
{
    if (n > MAX_SHOWN)
        buf_addf(to, " and %zu more", n - MAX_SHOWN);
}

static void
put_notes(const struct start *b, struct buf *to)
{
    if (b->n_anew) {
        buf_addf(to, "initialized anew, not from %s: ", b->file);
        buf_add(to, b->anew.data, b->anew.len);
        put_more(to, b->n_anew);
        buf_adds(to, "\n");
    }
    if (b->n_left) {
        buf_addf(to, "not used of %s: ", b->file);
        buf_add(to, b->left.data, b->left.len);
        put_more(to, b->n_left);
        buf_adds(to, "\n");
    }
}

static int
take(struct start *b, float *params, struct err *err)
{
    int r = match(b, err);

    for (size_t i = 0; r == 0 && i < b->t->n; i++)
        if (b->of[i])
            r = read_tensor(b->list, b->of[i], &b->t->seg[i], b->file,
                            params ? params + b->t->seg[i].offset : NULL, err);
    return r;
}

/* Notes that the job freezes layers without "init_from", so that they keep
 * random values. */
static void
note_random(const struct job *job, struct buf *to)
{
    const struct segtab *t = job_get_segments(job);

    for (size_t i = 0; i < t->n; i++)
        if (t->seg[i].frozen) {
            buf_adds(to, "frozen layers keep random values: the job has no "
                         "\"init_from\"\n");
            return;
        }
}

int
init_from_read(const struct job *job, float *params, struct init_notes *notes,
               struct err *err)
{
    struct start b = {.job = job,
                      .t = job_get_segments(job),
                      .anew = BUF_INIT(MAX_NOTES),
                      .left = BUF_INIT(MAX_NOTES)};
    char *file;
    int r = -1;

    if (!job->init_from && notes)
        note_random(job, &notes->text);
    if (!job->init_from)
        return 0;
    file = find_file(job, notes ? notes->log : NULL, err);
    if (!file)
        return -1;
    b.file = file;
    b.list = tensors_list_open(file, err);
    b.of = mem_alloc(b.t->n, sizeof *b.of);
    if (!b.of)
        err_nomem(err);
    if (b.list && b.of) {
        b.x = tensors_list_get(b.list, &b.n);
        r = take(&b, params, err);
    }
    if (r == 0 && notes) {
        put_notes(&b, &notes->text);
        init_input_compare(job, notes->encoding, file, &notes->text);
    }
    tensors_list_close(b.list);
    buf_release(&b.anew);
    buf_release(&b.left);
    mem_free(b.of);
    mem_free(file);
    return r;
}
