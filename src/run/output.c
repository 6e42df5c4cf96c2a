/* SPDX-License-Identifier: Apache-2.0 */
#include "run/output.h"

#include "base/buf.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/str.h"
#include "run/progress.h"
#include "wire/join.h"

#include <string.h>

#define MAX_LINE   ((size_t)1 << 20) /* a longer one is broken */
#define LOGGED     900               /* bytes in one line of the log */
#define LAST_LINES 12

struct stream {
    struct buf line; /* not complete yet */
    bool has_return; /* it has ended with '\r', which a '\n' may follow */
    char *last[LAST_LINES]; /* a ring */
    unsigned n_last;
};

struct source {
    struct stream stream[2]; /* stdout, stderr */
    bool is_shown;
    char *failure; /* NULL: none was told */
};

struct output {
    FILE *to[2];
    struct log *log;
    struct progress *progress;
    struct buf safe; /* the line at hand, fit for a terminal */
    char *failure;   /* that output_end has returned */
    uint32_t n_ranks;
    struct source source[];
};

struct output *
output_new(uint32_t n_ranks, FILE *out, struct log *log,
           struct progress *progress)
{
    struct output *o = mem_alloc(1, sizeof *o + n_ranks * sizeof *o->source);

    if (o)
        *o = (struct output){.to = {out, stderr},
                             .log = log,
                             .progress = progress,
                             .safe = BUF_INIT(8 * MAX_LINE),
                             .n_ranks = n_ranks};
    return o;
}

static void
clear_source(struct source *s)
{
    for (size_t i = 0; i < ARRAY_LEN(s->stream); i++) {
        buf_release(&s->stream[i].line);
        for (int k = 0; k < LAST_LINES; k++)
            mem_free(s->stream[i].last[k]);
    }
    mem_free(s->failure);
    memset(s, 0, sizeof *s);
}

void
output_free(struct output *o)
{
    if (!o)
        return;
    for (uint32_t i = 0; i < o->n_ranks; i++)
        clear_source(&o->source[i]);
    buf_release(&o->safe);
    mem_free(o->failure);
    mem_free(o);
}

/* ---- one line ------------------------------------------------------------ */

/* Length of a tab, or of a sequence that sets a colour, erases the line or
 * moves up (nested progress bars); else 0. */
static size_t
measure_harmless(const char *text)
{
    size_t n;

    if (text[0] != '\033' || text[1] != '[')
        return *text == '\t';
    n = 2 + strspn(text + 2, "0123456789;");
    return text[n] && strchr("mKA", text[n]) ? n + 1 : 0;
}

/* is_plain: for the log, without those, too. */
static const char *
make_safe(struct output *o, const struct buf *line, bool is_plain)
{
    const char *text = line->data;
    size_t cap = 4 * line->len + 1, len = 0, from = 0;
    char *to;

    buf_clear(&o->safe);
    to = buf_grow(&o->safe, cap);
    if (!to || !text)
        return "";
    for (size_t i = 0, n; i < line->len; i += n ? n : 1) {
        n = measure_harmless(text + i);
        if (n == 0)
            continue;
        len += strlen(str_escape(to + len, cap - len, text + from, i - from));
        from = i + n;
        if (!is_plain) {
            memcpy(to + len, text + i, n);
            len += n;
        } else if (text[i] == '\t') {
            to[len++] = ' ';
        }
    }
    str_escape(to + len, cap - len, text + from, line->len - from);
    return to;
}

static void
record(struct output *o, uint32_t rank, struct stream *s)
{
    const char *text = make_safe(o, &s->line, true);
    char **last = &s->last[s->n_last % LAST_LINES];
    size_t n = strlen(text);

    if (n == 0)
        return;
    for (size_t at = 0; at < n; at += LOGGED)
        log_debug(o->log, "program", "rank=%u %.*s", rank, LOGGED, text + at);
    mem_free(*last);
    *last = mem_printf("%.*s", LOGGED, text);
    s->n_last++;
}

/* Takes what the agent says out of a line of stdout; true: nothing is left. */
static bool
take_marked(struct output *o, uint32_t rank, struct buf *line)
{
    struct source *s = &o->source[rank];
    char *failed;

    if (line->len == 0)
        return false;
    if (!strncmp(line->data, JOIN_WARNING, strlen(JOIN_WARNING))) {
        log_warn(o->log, "worker", "worker %u: %s", rank,
                 line->data + strlen(JOIN_WARNING));
        return true;
    }
    /* The launcher reads this line. */
    if (!strncmp(line->data, JOIN_GPU, strlen(JOIN_GPU)))
        return true;
    failed = strstr(line->data, JOIN_FAILED); /* behind an unfinished line? */
    if (!failed)
        return !strncmp(line->data, JOIN_SIGNAL, strlen(JOIN_SIGNAL));
    mem_free(s->failure);
    s->failure = mem_strdup(failed + strlen(JOIN_FAILED));
    *failed = '\0';
    line->len = (size_t)(failed - line->data);
    return line->len == 0;
}

/* end: '\r' for a line that the next one overwrites, which is not logged. */
static void
end_line(struct output *o, uint32_t rank, bool is_stderr, char end)
{
    struct stream *s = &o->source[rank].stream[is_stderr];

    if (is_stderr || !take_marked(o, rank, &s->line)) {
        if (o->source[rank].is_shown) {
            progress_yield(o->progress, end == '\r');
            fprintf(o->to[is_stderr], "%s%c", make_safe(o, &s->line, false),
                    end);
            fflush(o->to[is_stderr]);
        }
        if (end == '\n')
            record(o, rank, s);
    }
    buf_clear(&s->line);
}

/* ---- all of them --------------------------------------------------------- */

void
output_add(struct output *o, uint32_t rank, bool is_stderr, bool is_shown,
           const char *bytes, size_t n)
{
    struct stream *s = &o->source[rank].stream[is_stderr];

    o->source[rank].is_shown = is_shown;
    s->line.max = 2 * MAX_LINE;
    for (size_t i = 0; i < n; i++) {
        if (bytes[i] == '\n' || s->line.len == MAX_LINE)
            end_line(o, rank, is_stderr, '\n');
        else if (s->has_return)
            end_line(o, rank, is_stderr, '\r');
        s->has_return = bytes[i] == '\r';
        if (bytes[i] != '\n' && bytes[i] != '\r')
            buf_add(&s->line, bytes + i, 1);
    }
}

const char *
output_end(struct output *o, uint32_t rank, struct buf *last)
{
    struct source *src = &o->source[rank];
    const struct stream *s;

    for (size_t i = 0; i < ARRAY_LEN(src->stream); i++)
        if (src->stream[i].line.len > 0)
            end_line(o, rank, i, '\n');
    s = &src->stream[src->stream[1].n_last > 0];
    for (unsigned i = 0; src->failure && i < LAST_LINES; i++) {
        const char *line = s->last[(s->n_last + i) % LAST_LINES];

        if (line)
            buf_addf(last, "  | %s\n", line);
    }
    mem_free(o->failure);
    o->failure = src->failure;
    src->failure = NULL;
    clear_source(src);
    return o->failure;
}
