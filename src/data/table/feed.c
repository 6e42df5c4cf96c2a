/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/feed.h"

#include "base/compose.h"
#include "base/err.h"
#include "base/mem.h"
#include "data/table/foreign.h"

#include <string.h>

#define PIECE   ((size_t)256 << 10)
#define MAX_ROW ((size_t)64 << 20)

void
feed_init(struct feed *f, const char *name, struct sheet_source source)
{
    *f = (struct feed){
        .name = name, .source = source, .text = BUF_INIT(MAX_ROW)};
}

void
feed_release(struct feed *f)
{
    charset_release(&f->charset);
    buf_release(&f->text);
    mem_free(f->piece);
    f->piece = NULL;
}

static uint32_t
count_lines(const char *p, const char *end)
{
    uint32_t n = 0;

    for (; p < end && (p = memchr(p, '\n', (size_t)(end - p))); p++)
        n++;
    return n;
}

/* The text ends with a zero byte, so p[n] can be read. */
static void
mend_old_ends(char *p, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (p[i] == '\r' && p[i + 1] != '\n')
            p[i] = '\n';
}

/* True if most lines end with "\r" alone.  An editor may have added a "\n" at
 * the end, and cells in quotes may contain any line ends. */
static bool
has_old_ends(const char *p, size_t n)
{
    size_t n_old = 0, n_new = 0;
    bool is_quoted = false;

    if (!memchr(p, '\r', n))
        return false;
    if (!memchr(p, '\n', n))
        return true;
    for (size_t i = 0; i < n; i++) {
        if (p[i] == '"' &&
            (is_quoted || i == 0 || strchr("\"\r\n\t ,;|:", p[i - 1])))
            is_quoted = !is_quoted;
        n_old += !is_quoted && p[i] == '\r' && !strchr("\r\n\t,;|", p[i + 1]);
        n_new += !is_quoted && p[i] == '\n' && i + 1 < n;
    }
    return n_old > n_new + n_new / 2;
}

/* Accents as Mac OS stores them become those that people type, so that a word
 * is the same in all tables.  The first one may belong to the character before
 * the piece. */
static int
compose(struct buf *text, size_t from, struct err *err)
{
    char *composed;

    if (!compose_is_needed(text->data + from, text->len - from))
        return 0;
    while (from > 0 && (text->data[--from] & 0xc0) == 0x80)
        continue;
    composed = compose_text(text->data + from);
    if (!composed)
        return err_nomem(err);
    text->len = from;
    buf_adds(text, composed);
    mem_free(composed);
    return 0;
}

static int
refuse_foreign(const struct feed *f, size_t n, struct err *err)
{
    const struct foreign *is = foreign_find(f->piece, n);

    if (!is)
        return 0;
    return err_set(err, ERR_CONFIG, "%s: %s, no table of text: %s", f->name,
                   is->what, is->todo);
}

int
feed_more(struct feed *f, uint32_t line, struct err *err)
{
    size_t got, used, before;
    const char *why;

    if (!f->piece)
        f->piece = mem_alloc(PIECE, 1);
    if (!f->piece)
        return err_nomem(err);
    f->text.len -= f->at;
    if (f->at > 0)
        memmove(f->text.data, f->text.data + f->at, f->text.len + 1);
    f->at = 0;
    before = f->text.len;
    if (f->source.read(f->source.ctx, f->piece + f->n_left, PIECE - f->n_left,
                       &got, err) != 0)
        return -1;
    f->is_all = got < (f->source.is_live ? 1 : PIECE - f->n_left);
    got += f->n_left;
    if (f->charset.is == CHARSET_UNKNOWN && refuse_foreign(f, got, err) != 0)
        return -1;
    why =
        charset_decode(&f->charset, f->piece, got, f->is_all, &used, &f->text);
    f->n_left = got - used;
    memmove(f->piece, f->piece + used, f->n_left);
    buf_add(&f->text, "", 0);
    if (f->text.bad && f->text.len + 2 * PIECE < MAX_ROW)
        return err_nomem(err);
    if (f->text.bad)
        return err_set(err, ERR_CONFIG,
                       "%s:%u: a row of more than %zu MB: does a quote in it "
                       "have no end?",
                       f->name, line, MAX_ROW >> 20);
    if (why)
        return err_set(
            err, ERR_CONFIG, "%s:%u: %s", f->name,
            line + count_lines(f->text.data, f->text.data + f->text.len), why);
    if ((f->charset.is == CHARSET_UTF8 ? f->charset.has_wide
                                       : f->charset.is != CHARSET_WINDOWS) &&
        compose(&f->text, before, err) != 0)
        return -1;
    if (f->has_old_ends)
        mend_old_ends(f->text.data + before, f->text.len - before);
    return 0;
}

/* Remarks above the table are no rows.  The last one has the names where the
 * table begins with a number: so numpy.savetxt writes them. */
static void
mend_remarks(char *p)
{
    char *last = NULL, *end;

    for (; p[0] == '#' && p[1] == ' ' && (end = strchr(p, '\n')); p = end + 1) {
        if (last)
            memset(last, ' ', (size_t)(p - 1 - last));
        last = p;
    }
    if (last && strchr("+-.0123456789", p[strspn(p, " \t")]) && *p)
        *last = ' ';
    else if (last && *p)
        memset(last, ' ', (size_t)(p - 1 - last));
}

void
feed_mend(struct feed *f)
{
    char *text = f->text.data;

    if (has_old_ends(text, f->text.len)) {
        f->has_old_ends = true;
        mend_old_ends(text, f->text.len);
    }
    mend_remarks(text);
}
