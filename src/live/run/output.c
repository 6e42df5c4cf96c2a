/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/output.h"

#include "base/buf.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/run/progress.h"
#include "live/run/traceback.h"
#include "net/wire/join.h"

#include <string.h>

#define MAX_LINE   ((size_t)1 << 20) /* a longer one is broken */
#define LOGGED     900               /* bytes in one line of the log */
#define LAST_LINES 12
/* How Python begins a warning of the package ebsp. */
#define WARNING      "ebsp:0: UserWarning: "
#define MAX_WARNINGS 32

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
    struct traceback traceback;
    size_t n_withheld; /* bytes of it that repeat an earlier one */
};

struct output {
    FILE *to[2];
    struct log *log;
    struct progress *progress;
    struct buf safe;               /* the line at hand, fit for a terminal */
    char *failure;                 /* that output_end has returned */
    struct traceback known;        /* of the last program that has failed */
    char *warning[MAX_WARNINGS];   /* that were shown */
    output_finding_fn *on_finding; /* or NULL */
    void *ctx;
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

void
output_pass_findings(struct output *o, output_finding_fn *fn, void *ctx)
{
    o->on_finding = fn;
    o->ctx = ctx;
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
    traceback_release(&s->traceback);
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
    traceback_release(&o->known);
    for (size_t i = 0; i < MAX_WARNINGS; i++)
        mem_free(o->warning[i]);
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

static bool
is_warning(const char *line)
{
    return strncmp(line, WARNING, strlen(WARNING)) == 0;
}

/* The user has seen each warning, so none is repeated among the last lines. */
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
    if (is_warning(text))
        return;
    mem_free(*last);
    *last = mem_printf("%.*s", LOGGED, text);
    s->n_last++;
}

/* An agent's line may stand behind an unfinished one of its program.  Cuts it
 * off, and returns what follows its mark; NULL: there is none. */
static const char *
cut_marked(struct buf *line, const char *mark)
{
    char *found = strstr(line->data, mark);

    if (!found)
        return NULL;
    *found = '\0';
    line->len = (size_t)(found - line->data);
    return found + strlen(mark);
}

/* Takes what the agent says out of a line of stdout; true: nothing is left. */
static bool
take_marked(struct output *o, uint32_t rank, struct buf *line)
{
    struct source *s = &o->source[rank];
    const char *told;

    if (line->len == 0)
        return false;
    if (!strncmp(line->data, JOIN_WARNING, strlen(JOIN_WARNING))) {
        log_warn(o->log, "worker", "worker %u: %s", rank,
                 line->data + strlen(JOIN_WARNING));
        return true;
    }
    /* The launcher reads these lines. */
    if (!strncmp(line->data, JOIN_GPU, strlen(JOIN_GPU)) ||
        !strncmp(line->data, JOIN_ECHO, strlen(JOIN_ECHO)) ||
        !strcmp(line->data, JOIN_SHARED_FOLDER))
        return true;
    told = cut_marked(line, JOIN_FAILED);
    if (!told)
        return !strncmp(line->data, JOIN_SIGNAL, strlen(JOIN_SIGNAL));
    mem_free(s->failure);
    s->failure = mem_strdup(told);
    return line->len == 0;
}

/* The program goes on after a finding, and so does its unfinished line. */
static bool
take_finding(const struct output *o, uint32_t rank, struct buf *line)
{
    const char *told = line->len > 0 ? cut_marked(line, JOIN_FOUND) : NULL;

    if (told && o->on_finding)
        o->on_finding(o->ctx, rank, told);
    return told != NULL;
}

/* Holds a line of stderr back for as long as it repeats a known traceback.  The
 * lines that were held back appear only if a later one differs, unless that one
 * makes the traceback too long to be kept. */
static bool
withhold(struct output *o, struct source *s, const char *line)
{
    bool is_new = traceback_is_new(&s->traceback, line);
    size_t n_withheld = is_new ? 0 : s->n_withheld;

    traceback_add(&s->traceback, line);
    s->n_withheld = 0;
    if (!s->is_shown || !(is_new || n_withheld > 0))
        return false;
    if (traceback_repeats(&s->traceback, &o->known)) {
        s->n_withheld = s->traceback.text.len;
        return true;
    }
    if (n_withheld > 0 && s->traceback.text.len > 0) {
        progress_yield(o->progress, false);
        fprintf(stderr, "%.*s", (int)n_withheld, s->traceback.text.data);
    }
    return false;
}

static bool
is_new_warning(struct output *o, const char *line)
{
    for (size_t i = 0; i < MAX_WARNINGS; i++) {
        if (!o->warning[i]) {
            o->warning[i] = mem_strdup(line);
            return true;
        }
        if (strcmp(o->warning[i], line) == 0)
            break;
    }
    return false;
}

/* A warning of the package is shown once, whichever worker has noticed its
 * cause. */
static bool
shows_error_line(struct output *o, struct source *s, const char *line)
{
    if (is_warning(line))
        return is_new_warning(o, line);
    return !withhold(o, s, line) && s->is_shown;
}

/* end: '\r' for a line that the next one overwrites, which is not logged. */
static void
end_line(struct output *o, uint32_t rank, bool is_stderr, char end)
{
    struct source *src = &o->source[rank];
    struct stream *s = &src->stream[is_stderr];

    if (is_stderr || !take_marked(o, rank, &s->line)) {
        const char *text = make_safe(o, &s->line, false);

        if (is_stderr && end == '\n' ? shows_error_line(o, src, text)
                                     : src->is_shown) {
            progress_yield(o->progress, end == '\r');
            fprintf(o->to[is_stderr], "%s%c", text, end);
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
        if (bytes[i] == '\n' && !is_stderr && take_finding(o, rank, &s->line))
            continue;
        if (bytes[i] == '\n' || s->line.len == MAX_LINE)
            end_line(o, rank, is_stderr, '\n');
        else if (s->has_return)
            end_line(o, rank, is_stderr, '\r');
        s->has_return = bytes[i] == '\r';
        if (bytes[i] != '\n' && bytes[i] != '\r')
            buf_add(&s->line, bytes + i, 1);
    }
}

void
output_keep_last_line(struct buf *lines)
{
    size_t from = lines->len - (lines->len > 0);

    while (from > 0 && lines->data[from - 1] != '\n')
        from--;
    if (from > 0) {
        lines->len -= from;
        memmove(lines->data, lines->data + from, lines->len + 1);
    }
}

/* Has the user read the last lines of this program, from it or another? */
static bool
was_read(const struct output *o, const struct source *s)
{
    for (uint32_t i = 0; i < o->n_ranks; i++)
        if (o->source[i].is_shown &&
            traceback_repeats(&s->traceback, &o->source[i].traceback))
            return true;
    return s->is_shown || traceback_repeats(&s->traceback, &o->known);
}

/* The traceback of a program that has failed becomes the known one. */
static void
take_traceback(struct output *o, struct source *s)
{
    if (s->traceback.text.len == 0 ||
        traceback_repeats(&s->traceback, &o->known))
        return;
    traceback_release(&o->known);
    o->known = s->traceback;
    s->traceback = (struct traceback){0};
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
    if (was_read(o, src))
        output_keep_last_line(last);
    if (src->failure)
        take_traceback(o, src);
    mem_free(o->failure);
    o->failure = src->failure;
    src->failure = NULL;
    clear_source(src);
    return o->failure;
}
