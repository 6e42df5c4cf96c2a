/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/init_from.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/checkpoint/checkpoint.h"
#include "core/job/job.h"
#include "core/job/pretrained/timm.h"
#include "core/ledger/init_input.h"
#include "core/ledger/init_match.h"
#include "core/ledger/init_names.h"
#include "core/ledger/init_numbers.h"
#include "core/ledger/init_tables.h"
#include "nn/tensors.h"

#include <stdio.h>
#include <string.h>

#define MAX_SHOWN 4     /* names in a message */
#define MAX_NOTES 65536 /* bytes */
#define MAX_LIST  160   /* bytes of a list in an error, which has two */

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

/* The file of tensors that the job means, freed with mem_free. */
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
    else if (is_pickled(path) && !tensors_is_container(path))
        jcur_fail(&at, err,
                  "%s: expected a safetensors file; PyTorch writes one with "
                  "safetensors.torch.save_file(torch.load(\"%s\", "
                  "map_location=\"cpu\"), \"model.safetensors\")",
                  shown, shown);
    else if (pretrained_is_folder(path))
        file = pretrained_find_weights(path, err);
    else if (fs_is_dir(path))
        file = checkpoint_find_model(path, log, err);
    else if (!(file = mem_strdup(path)))
        err_nomem(err);
    return file;
}

/* ---- layers -------------------------------------------------------------- */

struct start {
    const struct job *job;
    const struct segtab *t;
    const char *file;
    struct pretrained model;
    struct init_tables tables;
    struct init_names names;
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

static bool
fits(const struct start *b, size_t i)
{
    if (init_names_moves(&b->names, &b->t->seg[i]))
        return init_names_fits(&b->names, &b->t->seg[i], b->of[i]);
    return init_match_shape(&b->t->seg[i], b->of[i]) ||
           init_tables_moves(&b->tables, &b->t->seg[i], b->of[i]);
}

/* Takes a layer as a whole or not at all, because a bias is worthless with
 * other weights. The file may lack any tensor but the layer's first; such a
 * tensor keeps its initial value. */
static void
take_layer(struct start *b, size_t first, size_t end, size_t len)
{
    size_t bad = first;

    while (bad < end && (b->of[bad] ? fits(b, bad) : bad > first))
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
        if (b->of[bad] && !init_match_shape(&b->t->seg[bad], b->of[bad])) {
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
 * batch normalization, and GPT-2 stores the mask of its attention and the
 * constants of xielu. */
static bool
is_bookkeeping(const char *name)
{
    static const char *const endings[] = {"num_batches_tracked", ".attn.bias",
                                          ".attn.masked_bias", ".act.beta",
                                          ".act.eps"};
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

/* Appends a tensor to a list in an error, if there is room for it. */
static void
put_example(struct buf *list, size_t *n_shown, const struct stored_tensor *x)
{
    const size_t before = list->len;

    if (*n_shown == MAX_SHOWN || is_bookkeeping(x->name))
        return;
    buf_adds(list, before ? ", " : "");
    put_name(list, x);
    buf_adds(list, " ");
    put_shape(list, x->n_dims, x->dim);
    ++*n_shown;
    if (before > 0 && list->len > MAX_LIST) {
        list->data[list->len = before] = '\0';
        *n_shown = MAX_SHOWN;
    }
}

static int
refuse_all(const struct start *b, struct err *err)
{
    struct jcur root = jcur_root(&b->job->doc),
                at = jcur_key(&root, "init_from");
    struct buf theirs = BUF_INIT(MAX_NOTES), ours = BUF_INIT(MAX_NOTES);
    const char *other = timm_find_model(b->job->name);

    for (size_t i = 0, n = 0; i < b->n; i++)
        put_example(&theirs, &n, &b->x[i]);
    for (size_t i = 0, n = 0; i < b->t->n; i++) {
        const struct segment *s = &b->t->seg[i];
        struct stored_tensor x = {.name = s->name, .n_dims = s->n_dims};

        memcpy(x.dim, s->dim, sizeof x.dim);
        put_example(&ours, &n, &x);
    }
    if (buf_ok(&theirs, err) == 0 && buf_ok(&ours, err) == 0)
        jcur_fail(&at, err,
                  "no tensor fits by name and shape: the model has %s; this "
                  "network has %s; call the layers of the job as the model "
                  "does%s%s",
                  theirs.len ? theirs.data : "nothing",
                  ours.len ? ours.data : "nothing", other ? ", or take " : "",
                  other ? other : "");
    buf_release(&theirs);
    buf_release(&ours);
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

    if (r == 0) {
        init_tables_match(&b->tables, b->x, b->n, b->of);
        memcpy(named, b->of, b->t->n * sizeof *named);
    }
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
take_tensor(const struct start *b, const struct segment *s,
            const struct stored_tensor *x, float *params, struct err *err)
{
    const bool by_name = init_names_moves(&b->names, s);
    const bool moves = by_name || init_tables_moves(&b->tables, s, x);
    float *to = params ? params + s->offset : NULL, *all = NULL;
    size_t count = 1;
    int r;

    for (int i = 0; i < x->n_dims; i++)
        count *= (size_t)x->dim[i];
    if (moves && to && !(all = mem_alloc(count, sizeof *all)))
        return err_nomem(err);
    r = init_numbers_read(b->list, x, s->name, count, moves ? all : to, err);
    if (r == 0 && all && by_name)
        init_names_move(&b->names, s, all, to);
    else if (r == 0 && all)
        init_tables_move(&b->tables, s, x, all, to);
    mem_free(all);
    return r;
}

static int
take(struct start *b, const json_t *encoding, float *params, struct err *err)
{
    int r;

    b->list = tensors_list_open(b->file, err);
    b->of = mem_alloc(b->t->n, sizeof *b->of);
    if (!b->list || !b->of)
        return err_nomem(err); /* unless the file has an error */
    b->x = tensors_list_get(b->list, &b->n);
    if (pretrained_open(&b->model, b->job->init_from, err) != 0 ||
        init_tables_open(&b->tables, b->job->graph, encoding, &b->model, err) !=
            0 ||
        init_names_open(&b->names, b->job->graph, encoding, b->model.data.root,
                        err) != 0)
        return -1;
    r = match(b, err);
    for (size_t i = 0; r == 0 && i < b->t->n; i++)
        if (b->of[i])
            r = take_tensor(b, &b->t->seg[i], b->of[i], params, err);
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
init_from_read(const struct job *job, const json_t *encoding, float *params,
               struct init_notes *notes, struct err *err)
{
    struct start b = {.job = job,
                      .t = job_get_segments(job),
                      .anew = BUF_INIT(MAX_NOTES),
                      .left = BUF_INIT(MAX_NOTES)};
    char *file;
    int r;

    if (!job->init_from && notes)
        note_random(job, &notes->text);
    if (!job->init_from)
        return 0;
    file = find_file(job, notes ? notes->log : NULL, err);
    if (!file)
        return -1;
    b.file = file;
    r = take(&b, encoding, params, err);
    if (r == 0 && notes) {
        bool has_moved;

        if (job->start_note)
            buf_addf(&notes->text, "%s\n", job->start_note);
        put_notes(&b, &notes->text);
        init_tables_put_notes(&b.tables, b.of, file, &notes->text);
        has_moved =
            init_names_put_notes(&b.names, b.t, b.of, file, &notes->text);
        init_input_compare(job, encoding, has_moved, file, &notes->text);
        init_input_compare_timm(job, &b.model, &notes->text);
    }
    init_names_release(&b.names);
    init_tables_release(&b.tables);
    pretrained_release(&b.model);
    tensors_list_close(b.list);
    buf_release(&b.anew);
    buf_release(&b.left);
    mem_free(b.of);
    mem_free(file);
    return r;
}
