/* SPDX-License-Identifier: Apache-2.0 */
/* The types of decoders; see decoder.h. */
#include "base/mem.h"
#include "base/text.h"
#include "data/text/pipeline/decoder.h"
#include "data/text/pipeline/reader.h"
#include "data/text/pipeline/stage.h"
#include "data/text/spelling.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* Takes the pattern of the step. */
static int
add(struct decoder *d, struct decoder_step s, const struct jcur *at,
    struct err *err)
{
    if (d->n == DECODER_MAX_STEPS || d->growth > STAGES_MAX_GROWTH) {
        pattern_free(s.pattern);
        return jcur_fail(at, err, "the decoder has too many or too long steps");
    }
    s.is_behind_fuse = d->has_fused;
    d->step[d->n++] = s;
    return 0;
}

static struct token_text
view(const struct buf *b)
{
    return (struct token_text){b->len ? b->data : "", b->len, false};
}

static bool
begins_with(struct token_text t, const char *start)
{
    return t.n >= strlen(start) && !memcmp(t.text, start, strlen(start));
}

/* Appends the token with `by` in the place of each `what`, which is not empty.
 */
static void
put_replaced(struct token_text t, const char *what, const char *by,
             struct buf *to)
{
    const char *end = t.text + t.n, *found;

    while (
        (found = memmem(t.text, (size_t)(end - t.text), what, strlen(what)))) {
        buf_add(to, t.text, (size_t)(found - t.text));
        buf_adds(to, by);
        t.text = found + strlen(what);
    }
    buf_add(to, t.text, (size_t)(end - t.text));
}

/* ---- Fuse joins all tokens to one ---- */

static void
take_fuse(struct decoder_flow *f, struct token_text t)
{
    if (f->step->gives_pieces)
        decoder_give(f, t);
    else
        buf_add(&f->held, t.text, t.n);
}

static void
end_fuse(struct decoder_flow *f)
{
    decoder_give(f, view(&f->held));
}

static int
read_fuse(void *to, const struct jcur *at, struct err *err)
{
    const struct decoder_step s = {take_fuse, end_fuse, .takes_pieces = true};
    struct decoder *d = to;
    const int r = add(d, s, at, err);

    d->has_fused = true;
    return r;
}

/* ---- ByteLevel reads the tokens as spellings of bytes, and joins them ---- */

/* `tokenizers` also takes an added token for a spelling, and so loses the "é"
 * of "café". */
static void
take_byte_level(struct decoder_flow *f, struct token_text t)
{
    f->held.len = 0;
    if (t.is_added)
        buf_add(&f->held, t.text, t.n);
    else
        spelling_read(t.text, t.n, &f->held);
    utf8_mend(&f->rest, f->held.data, f->held.len, &f->out);
    decoder_give_out(f);
}

static void
end_byte_level(struct decoder_flow *f)
{
    utf8_mend_end(&f->rest, &f->out);
    decoder_give_out(f);
}

static int
read_byte_level(void *d, const struct jcur *at, struct err *err)
{
    const struct decoder_step s = {take_byte_level, .end = end_byte_level};

    return add(d, s, at, err) == 0 ? read_fuse(d, at, err) : -1;
}

/* ---- ByteFallback turns tokens like "<0x0A>" into characters ---- */

/* If the bytes in a row are not UTF-8, all of them are replaced. */
static void
end_byte_fallback(struct decoder_flow *f)
{
    const struct token_text bytes = view(&f->held);

    f->held.len = 0;
    if (text_count_valid(bytes.text, bytes.n) == bytes.n) {
        if (bytes.n > 0)
            decoder_give(f, bytes);
        return;
    }
    for (size_t i = 0; i < bytes.n; i++) {
        text_put(&f->out, UTF8_REPLACEMENT);
        decoder_give_out(f);
    }
}

static void
take_byte_fallback(struct decoder_flow *f, struct token_text t)
{
    if (t.n == strlen("<0x0A>") && begins_with(t, "<0x") &&
        isxdigit((unsigned char)t.text[3]) &&
        isxdigit((unsigned char)t.text[4]) && t.text[5] == '>') {
        buf_u8(&f->held, (uint8_t)strtoul(t.text + 3, NULL, 16));
    } else {
        end_byte_fallback(f);
        decoder_give(f, t);
    }
}

static int
read_byte_fallback(void *d, const struct jcur *at, struct err *err)
{
    const struct decoder_step s = {take_byte_fallback,
                                   .end = end_byte_fallback};

    return add(d, s, at, err);
}

/* ---- BPEDecoder turns the suffix of a word into a space, but for the last
 * token ---- */

static void
give_held(struct decoder_flow *f, const char *space)
{
    put_replaced(view(&f->held), f->step->text, space, &f->out);
    f->held.len = 0;
    decoder_give_out(f);
}

static void
take_suffix(struct decoder_flow *f, struct token_text t)
{
    const char *suffix =
        memmem(t.text, t.n, f->step->text, strlen(f->step->text));
    size_t n_certain = suffix ? (size_t)(suffix - t.text) : t.n;

    if (f->has_begun)
        give_held(f, " ");
    if (f->step->gives_pieces)
        decoder_give(f, (struct token_text){t.text, n_certain, false});
    else
        n_certain = 0;
    buf_add(&f->held, t.text + n_certain, t.n - n_certain);
}

static void
end_suffix(struct decoder_flow *f)
{
    give_held(f, "");
}

static int
read_suffix(void *d, const struct jcur *at, struct err *err)
{
    struct decoder_step s = {take_suffix, end_suffix, .text = "</w>"};

    return jcur_str_or(at, "suffix", &s.text, err) == 0 ? add(d, s, at, err)
                                                        : -1;
}

/* ---- Metaspace turns its mark into a space ---- */

/* The option tells that the encoder has put a mark before the text. */
static void
take_metaspace(struct decoder_flow *f, struct token_text t)
{
    put_replaced(t, f->step->text, f->step->option && !f->has_begun ? "" : " ",
                 &f->out);
    decoder_give_out(f);
}

static int
read_metaspace(void *to, const struct jcur *at, struct err *err)
{
    struct decoder_step s = {take_metaspace, .option = reader_prepends(at)};
    struct decoder *d = to;

    if (reader_read_character(at, "replacement", &s.text, err) != 0)
        return -1;
    d->space = s.text;
    return add(d, s, at, err);
}

/* ---- Replace ---- */

static void
take_replace(struct decoder_flow *f, struct token_text t)
{
    decoder_replace(f, t);
    decoder_give_out(f);
}

static int
read_replace(void *to, const struct jcur *at, struct err *err)
{
    struct decoder_step s = {.take = take_replace};
    struct decoder *d = to;

    if (reader_read_text(at, "content", &s.text, err) != 0 ||
        !(s.pattern = reader_read_pattern(at, err)))
        return -1;
    d->growth *= *s.text ? strlen(s.text) : 1;
    return add(d, s, at, err);
}

/* ---- Strip takes a character off both ends of a token, so many times ---- */

static void
take_strip(struct decoder_flow *f, struct token_text t)
{
    const struct decoder_step *s = f->step;
    const size_t n = strlen(s->text);

    if (!s->is_behind_fuse)
        f->n_stripped = 0;
    for (; f->n_stripped < s->count[0] && begins_with(t, s->text); t.n -= n) {
        t.text += n;
        f->n_stripped++;
    }
    if (t.n > 0) /* a later piece is not the start */
        f->n_stripped = s->count[0];
    for (int64_t i = 0;
         i < s->count[1] && t.n >= n && !memcmp(t.text + t.n - n, s->text, n);
         i++)
        t.n -= n;
    decoder_give(f, t);
}

static int
read_strip(void *to, const struct jcur *at, struct err *err)
{
    struct decoder_step s = {.take = take_strip};
    struct decoder *d = to;

    if (reader_read_character(at, "content", &s.text, err) != 0 ||
        jcur_int(at, "start", 0, INT64_MAX, &s.count[0], err) != 0 ||
        jcur_int(at, "stop", 0, INT64_MAX, &s.count[1], err) != 0)
        return -1;
    s.takes_pieces = d->has_fused && s.count[1] == 0;
    return add(d, s, at, err);
}

/* ---- WordPiece puts a space before each token that begins a word ---- */

/* Takes back the spaces that English does not have, in f->out. */
static void
clean_up(struct decoder_flow *f)
{
    static const char *const rules[][2] = {
        {" .", "."},   {" ?", "?"},     {" !", "!"},    {" ,", ","},
        {" ' ", "'"},  {" n't", "n't"}, {" 'm", "'m"},  {" do not", " don't"},
        {" 's", "'s"}, {" 've", "'ve"}, {" 're", "'re"}};

    for (size_t i = 0; i < ARRAY_LEN(rules); i++) {
        const struct buf before = f->out;

        f->out = f->held;
        f->out.len = 0;
        f->held = before;
        put_replaced(view(&before), rules[i][0], rules[i][1], &f->out);
    }
}

/* Without a prefix, each token begins a word. */
static void
take_word_piece(struct decoder_flow *f, struct token_text t)
{
    const char *prefix = f->step->text;
    const bool goes_on = f->has_begun && prefix && begins_with(t, prefix);
    const size_t skip = goes_on ? strlen(prefix) : 0;

    buf_adds(&f->out, f->has_begun && !goes_on ? " " : "");
    buf_add(&f->out, t.text + skip, t.n - skip);
    if (f->step->option)
        clean_up(f);
    decoder_give_out(f);
}

static int
read_word_piece(void *d, const struct jcur *at, struct err *err)
{
    struct decoder_step s = {take_word_piece, .text = "##", .option = true};

    if (reader_read_text(at, "prefix", &s.text, err) != 0 ||
        jcur_bool_or(at, "cleanup", &s.option, err) != 0)
        return -1;
    return add(d, s, at, err);
}

/* ---- CTC drops repeated tokens and the padding, as speech recognition needs
 * it ---- */

static void
take_new(struct decoder_flow *f, struct token_text t)
{
    if (f->has_begun && t.n == f->held.len &&
        !memcmp(t.text, view(&f->held).text, t.n))
        return;
    f->held.len = 0;
    buf_add(&f->held, t.text, t.n);
    decoder_give(f, t);
}

static void
take_unpadded(struct decoder_flow *f, struct token_text t)
{
    put_replaced(t, f->step->text, "", &f->out);
    if (f->step->option)
        clean_up(f);
    if (f->out.len > 0)
        decoder_give_out(f);
}

/* The cleanup also turns the delimiter of words into a space. */
static int
read_ctc(void *d, const struct jcur *at, struct err *err)
{
    struct decoder_step pad = {take_unpadded, .text = "<pad>", .option = true};
    struct decoder_step space = {take_metaspace, .text = "|"};

    if (jcur_str_or(at, "pad_token", &pad.text, err) != 0 ||
        jcur_str_or(at, "word_delimiter_token", &space.text, err) != 0 ||
        jcur_bool_or(at, "cleanup", &pad.option, err) != 0 ||
        add(d, (struct decoder_step){.take = take_new}, at, err) != 0 ||
        add(d, pad, at, err) != 0)
        return -1;
    return pad.option ? add(d, space, at, err) : 0;
}

/* ---- all ---- */

static const struct step_reader decoders[] = {
    {"BPEDecoder", read_suffix},
    {"ByteFallback", read_byte_fallback},
    {"ByteLevel", read_byte_level},
    {"CTC", read_ctc},
    {"Fuse", read_fuse},
    {"Metaspace", read_metaspace},
    {"Replace", read_replace},
    {"Strip", read_strip},
    {"WordPiece", read_word_piece},
    {NULL, NULL},
};

int
decoder_read(struct decoder *d, const struct jcur *at, bool is_byte_level,
             struct err *err)
{
    bool gives_pieces = true;
    int r;

    d->growth = 1;
    if (json_is_object(at->v))
        r = reader_read_steps(decoders, "decoders", d, at, err);
    else if (is_byte_level)
        r = read_byte_level(d, at, err);
    else
        r = add(d, (struct decoder_step){.take = take_word_piece}, at, err);
    for (size_t i = d->n; i-- > 0;) {
        d->step[i].gives_pieces = gives_pieces;
        gives_pieces &= d->step[i].takes_pieces;
    }
    return r;
}

void
decoder_release(struct decoder *d)
{
    for (size_t i = 0; i < d->n; i++)
        pattern_free(d->step[i].pattern);
}
