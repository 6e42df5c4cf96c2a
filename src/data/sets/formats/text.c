/* SPDX-License-Identifier: Apache-2.0 */
/* A text, as tokens for a language model (sets/windows.h).  It is read twice,
 * piece by piece: to measure it and to find its characters, then to write its
 * tokens into the cache. */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "data/sets/formats/text_files.h"
#include "data/sets/prepared.h"
#include "data/sets/progress.h"
#include "data/sets/rules.h"
#include "data/sets/windows.h"
#include "data/table/charset.h"
#include "data/text/folder.h"

#include <string.h>

#define MAKER     "text 3"
#define MEGA      1000000
#define MAX_NOTED 3 /* stray files that the note names */

static int
read_options(struct text_options *o, const struct jcur *data, struct err *err)
{
    const char *field = "text";
    bool reads_json;

    *o = (struct text_options){.encoding = NULL};
    if (data_rules_read(data, &o->rules, err) != 0)
        return -1;
    reads_json = o->rules >= DATA_RULES_FOURTH || jcur_has(data, "field");
    if (charset_read_key(data, &o->encoding, err) != 0 ||
        jcur_str_or(data, "field", &field, err) != 0 ||
        jcur_bool_or(data, "json", &reads_json, err) != 0)
        return -1;
    o->field = reads_json ? field : NULL;
    return 0;
}

static int
text_check(const struct jcur *data, struct err *err)
{
    static const char *const known[] = {DATA_KEYS, "path",     "tokenizer",
                                        "windows", "encoding", "field",
                                        "json",    "rules",    NULL};
    struct text_options options;
    const char *text;
    int64_t windows;

    if (jcur_object(data, known, err) != 0 ||
        jcur_str(data, "path", &text, err) != 0 ||
        jcur_int_or(data, "windows", 1, DATA_MAX_SAMPLES, &windows, err) != 0 ||
        read_options(&options, data, err) != 0)
        return -1;
    if (json_is_object(json_object_get(data->v, "tokenizer")))
        return 0;
    return jcur_str_or(data, "tokenizer", &text, err);
}

/* The path of a file that a key names, or NULL with an error. */
static char *
find(const struct data_request *r, const char *key, const char *name,
     struct err *err)
{
    char *path = data_find(r, name, err);

    if (!path)
        (void)data_missing(r, key, name, err);
    return path;
}

/* The path may be relative to the job.  A name with a colon is none. */
static bool
is_absent(const struct data_request *r, const char *model)
{
    return *model && !strchr(model, ':') && !fs_exists(model) &&
           !(r->job_dir && fs_has(r->job_dir, model));
}

static int
refuse_absent(const struct data_request *r, const struct jcur *key,
              const char *name, struct err *err)
{
    const struct jcur job = jcur_root(key->doc),
                      start = jcur_key(&job, "init_from");
    const char *model = json_get_text(job.v, "init_from");
    const char *advice = "; a job takes the tokenizer of the model that "
                         "--init-from names, such as hf:distilbert/distilgpt2";

    if (is_absent(r, model))
        return jcur_fail(&start, err, "%s: no such file or folder", model);
    if (start.v)
        advice = json_doc_origin(key->doc, "data.tokenizer")
                     ? ""
                     : ", and the model has no tokenizer; --set "
                       "data.tokenizer=PATH names one";
    return jcur_fail(key, err, "no \"%s\" beside the job or the data%s", name,
                     advice);
}

/* The key names a tokenizer, or has one as a model stores it.  A new job has
 * the latter in place of a path (job/fit.h).  The runs that have stored the
 * path of a file did not read the settings beside it. */
static struct tokenizer *
open_tokenizer(const struct data_request *r, struct err *err)
{
    struct jcur stored = jcur_key(r->data, "tokenizer");
    const char *name = "characters";
    struct tokenizer *t;
    char *path;

    if (json_is_object(stored.v))
        return tokenizer_restore(&stored, err);
    if (jcur_str_or(r->data, "tokenizer", &name, err) != 0)
        return NULL;
    if (!tokenizer_is_file(name))
        return tokenizer_open(name, err);
    path = data_find(r, name, err);
    if (!path) {
        refuse_absent(r, &stored, name, err);
        return NULL;
    }
    t = fs_is_dir(path) ? tokenizer_open_folder(path, err)
                        : tokenizer_open(path, err);
    mem_free(path);
    return t;
}

struct text {
    struct dataset *d;
    struct text_files files;
    struct text_options options;
    struct tokenizer *tokenizer;
    const json_t *stored; /* the same, as the job has it; or NULL */
    struct prepared *kept;
    uint64_t n_bytes; /* of UTF-8 in all documents */
    uint64_t n_documents;

    /* The state of the second reading. */
    struct data_progress progress;
    uint64_t n_read; /* bytes */
    bool has_ended;  /* the last piece has ended a document */
    struct token_stream stream;
    struct buf tokens; /* of one piece, as uint32_t */
    void *to;          /* has room for `room` tokens, and n_tokens are there */
    size_t room, n_tokens;
};

/* ---- the key in the cache ---- */

/* The tokens depend on the files, on how they are read and on the tokenizer,
 * and on no other key. */
static int
begin_key(struct text *t, bool is_other, struct err *err)
{
    const struct text_options *o = &t->options;
    const struct jcur stored = {
        .v = json_pack("{s:o, s:s?, s:s?, s:i}", "tokenizer",
                       tokenizer_store(t->tokenizer), "encoding", o->encoding,
                       "field", o->field, "rules", (int)o->rules)};

    t->kept = stored.v ? prepared_new(MAKER, &stored, err) : NULL;
    if (!stored.v)
        err_nomem(err);
    json_decref(stored.v);
    if (!t->kept)
        return -1;
    prepared_add(t->kept, &is_other, sizeof is_other);
    for (size_t i = 0; i < t->files.n; i++) {
        const struct stat *st = &t->files.file[i].st;

        prepared_add(t->kept, &st->st_ino, sizeof st->st_ino);
        prepared_add_file(t->kept, t->files.file[i].name, (uint64_t)st->st_size,
                          &st->st_mtim);
    }
    return 0;
}

/* ---- the first reading ---- */

static int
survey_piece(void *ctx, const char *text, size_t n, bool is_last, size_t *used,
             struct err *err)
{
    struct text *t = ctx;

    *used = n;
    t->n_documents += is_last;
    t->n_bytes += n;
    return tokenizer_learns(t->tokenizer)
               ? tokenizer_learn(t->tokenizer, text, n, err)
               : 0;
}

static void
note_strays(const struct text_files *files, struct buf *note)
{
    size_t n = 0, n_noted = 0;

    for (size_t i = 0; i < files->n; i++)
        n += files->file[i].stray != NULL;
    if (n > 0)
        buf_addf(note,
                 "%spassed over %zu of %zu files: ", note->len ? "; " : "", n,
                 files->n);
    for (size_t i = 0; i < files->n && n_noted < MAX_NOTED; i++)
        if (files->file[i].stray)
            buf_addf(note, "%s%.60s (%s)", n_noted++ ? ", " : "",
                     files->file[i].name, files->file[i].stray);
    if (n > n_noted)
        buf_adds(note, " and more");
}

static void
note_windows(const struct text_files *files, struct buf *note)
{
    const char *first = NULL;
    size_t n = 0;

    for (size_t i = 0; i < files->n; i++)
        if (files->file[i].is_windows && n++ == 0)
            first = files->file[i].name;
    if (!first)
        return;
    buf_addf(note, "%s%.60s", note->len ? "; " : "", *first ? first : "it");
    if (n > 1)
        buf_addf(note, " and %zu more", n - 1);
    buf_addf(note, " %s " CHARSET_NOTE, n > 1 ? "are" : "is");
}

static void
note_mended(const struct text_files *files, struct buf *note)
{
    size_t n = 0;

    for (size_t i = 0; i < files->n; i++)
        n += files->file[i].n_mended;
    if (n > 0)
        buf_addf(note,
                 "%sdocuments with U+FFFD in place of a cut emoji or a zero "
                 "character: %zu",
                 note->len ? "; " : "", n);
}

static int
write_note(struct text *t, struct err *err)
{
    struct buf note = BUF_INIT(JSON_MAX_BYTES);
    int r;

    tokenizer_describe_difference(t->stored, &note);
    note_strays(&t->files, &note);
    note_windows(&t->files, &note);
    note_mended(&t->files, &note);
    r = buf_ok(&note, err);
    if (note.len > 0)
        str_escape(t->d->note, sizeof t->d->note, note.data, note.len);
    buf_release(&note);
    return r;
}

/* True if a file of JSON that was passed over is probably what the user means:
 * the folder has no other text, or a shorter one such as a README. */
static bool
is_meant(const struct text_file *f, uint64_t n_text_bytes)
{
    if (!f->stray || strcmp(f->stray, TEXT_WITHOUT_FIELD) != 0)
        return false;
    return n_text_bytes == 0 ||
           (f->lacks_field && (uint64_t)f->st.st_size > n_text_bytes &&
            !strcasestr(f->name, "meta"));
}

/* A file that is read again gives its texts, or the reason why it has none. */
static int
survey_files(struct text *t, struct err *err)
{
    uint64_t n_bytes;

    for (size_t i = 0; i < t->files.n; i++)
        if (text_file_read(&t->files.file[i], &t->options, survey_piece, t,
                           err) != 0)
            return -1;
    n_bytes = t->n_bytes;
    for (size_t i = 0; i < t->files.n; i++) {
        struct text_file *f = &t->files.file[i];

        if (!is_meant(f, n_bytes))
            continue;
        f->stray = NULL;
        f->is_needed = true;
        if (text_file_read(f, &t->options, survey_piece, t, err) != 0)
            return -1;
    }
    return 0;
}

static int
survey(struct text *t, struct err *err)
{
    struct dataset *d = t->d;
    uint32_t end;

    /* Without a token between them, two records would run into one word. */
    t->options.ends_lines = !tokenizer_find_end(t->tokenizer, &end);
    if (survey_files(t, err) != 0 || write_note(t, err) != 0)
        return -1;
    if (t->n_bytes == 0)
        return err_set(err, ERR_CONFIG, "%s: no text%s%s", d->source,
                       *d->note ? "; " : "", d->note);
    d->type = DATA_TOKENS;
    d->shape = (struct shape){1, {1}};
    d->n_classes = tokenizer_get_count(t->tokenizer);
    if (d->n_classes > DATA_MAX_CLASSES)
        return err_set(err, ERR_CONFIG, "the tokenizer has more than %d tokens",
                       DATA_MAX_CLASSES);
    d->encoding = json_pack("{s:s, s:o}", "type", "text", "tokenizer",
                            tokenizer_store(t->tokenizer));
    return d->encoding ? 0 : err_nomem(err);
}

/* ---- the second reading ---- */

static int
put(struct text *t, const uint32_t *token, size_t n, struct err *err)
{
    if (n > t->room - t->n_tokens)
        return err_set(err, ERR_CONFIG, "more than %zu tokens: %s", t->room,
                       t->room == DATA_MAX_SAMPLES
                           ? "the text is too long"
                           : "it has grown while it was read");
    windows_put_tokens(t->d, t->to, t->n_tokens, token, n);
    t->n_tokens += n;
    return 0;
}

static int
tokenize_piece(void *ctx, const char *text, size_t n, bool is_last,
               size_t *used, struct err *err)
{
    struct text *t = ctx;
    uint32_t end;

    if (t->has_ended && tokenizer_find_separator(t->tokenizer, &end) &&
        put(t, &end, 1, err) != 0)
        return -1;
    t->has_ended = is_last;
    buf_clear(&t->tokens);
    if (tokenizer_encode(t->tokenizer, &t->stream, text, n, is_last, used,
                         &t->tokens, err) != 0)
        return -1;
    t->n_read += *used;
    data_progress_show(&t->progress, (size_t)(t->n_read / MEGA));
    return put(t, (const void *)t->tokens.data,
               t->tokens.len / sizeof(uint32_t), err);
}

static int
note_losses(struct text *t, struct err *err)
{
    struct buf note = BUF_INIT(JSON_MAX_BYTES);
    int r;

    token_losses_describe(&t->stream.lost, &note);
    if (note.len > 0 && *t->d->note)
        buf_addf(&note, "; %s", t->d->note);
    r = buf_ok(&note, err);
    if (note.len > 0)
        (void)str_printf(t->d->note, sizeof t->d->note, "%s", note.data);
    buf_release(&note);
    return r;
}

static int
tokenize(struct text *t, struct err *err)
{
    int r = 0;

    t->progress =
        data_progress_begin("MB of text", (size_t)(t->n_bytes / MEGA));
    for (size_t i = 0; r == 0 && i < t->files.n; i++)
        r = text_file_read(&t->files.file[i], &t->options, tokenize_piece, t,
                           err);
    data_progress_end(&t->progress);
    return r;
}

/* The tokens for testing, of n. */
static size_t
last_tenth(size_t n)
{
    return n - n * 9 / 10;
}

/* The number of tokens is known only at the end.  So there is room for as
 * many as the tokenizer can give.  Behind the first GiB, which the cache
 * allocates at once, pages that stay empty take no memory. */
static int
fill(struct text *t, struct err *err)
{
    struct dataset *d = t->d;
    struct data_room to[2];
    size_t n_train;

    t->room =
        data_min(tokenizer_bound(t->tokenizer, t->n_bytes, t->n_documents),
                 DATA_MAX_SAMPLES);
    if (prepared_alloc(t->kept, d, d->is_other ? 0 : t->room,
                       d->is_other ? t->room : last_tenth(t->room), to,
                       err) != 0)
        return -1;
    t->to = to[d->is_other].x;
    if (tokenize(t, err) != 0 || note_losses(t, err) != 0)
        return -1;
    n_train = d->is_other ? 0 : t->n_tokens - last_tenth(t->n_tokens);
    memmove(to[1].x, (char *)t->to + n_train * data_sample_bytes(d),
            (t->n_tokens - n_train) * data_sample_bytes(d));
    if (prepared_trim(t->kept, d, n_train, t->n_tokens - n_train, err) != 0)
        return -1;
    return prepared_finish(t->kept, d, err);
}

/* ---- all ---- */

static int
read_text(struct text *t, const struct data_request *r, struct err *err)
{
    struct dataset *d = t->d;
    const char *name;

    if (jcur_str(r->data, "path", &name, err) != 0 ||
        read_options(&t->options, r->data, err) != 0 ||
        !(d->source = find(r, "path", name, err)) ||
        !(t->tokenizer = open_tokenizer(r, err)) ||
        text_files_list(&t->files, d->source, t->options.rules, err) != 0 ||
        begin_key(t, r->learned, err) != 0)
        return -1;
    d->is_other = r->learned;
    if (prepared_find(t->kept, d))
        return 0;
    d->is_other = r->learned; /* a damaged file of the cache has cleared it */
    return survey(t, err) == 0 ? fill(t, err) : -1;
}

static int
text_open(struct dataset *d, const struct data_request *r, struct err *err)
{
    struct text t = {.d = d,
                     .stored = jcur_key(r->data, "tokenizer").v,
                     .tokens = BUF_INIT(SIZE_MAX / 2)};
    int status = read_text(&t, r, err);

    token_stream_release(&t.stream);
    buf_release(&t.tokens);
    prepared_free(t.kept);
    tokenizer_free(t.tokenizer);
    text_files_release(&t.files);
    return status;
}

const struct data_kind data_text = {"text", text_check, text_open};
