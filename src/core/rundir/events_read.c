/* SPDX-License-Identifier: Apache-2.0 */
#include "core/rundir/events_read.h"

#include "base/err.h"
#include "base/mem.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

int
events_reader_open(struct events_reader *r, const char *path, struct err *err)
{
    memset(r, 0, sizeof *r);
    r->path = mem_strdup(path);
    if (!r->path)
        return err_nomem(err);
    r->f = fopen(path, "re");
    if (!r->f) {
        err_set(err, ERR_CONFIG, "%s: %s", path, strerror(errno));
        events_reader_close(r);
        return -1;
    }
    return 0;
}

void
events_reader_close(struct events_reader *r)
{
    json_doc_release(&r->doc);
    if (r->f)
        fclose(r->f);
    free(r->line); /* allocated by getline */
    mem_free(r->path);
    memset(r, 0, sizeof *r);
}

int
events_reader_skip_to_last(struct events_reader *r, uint64_t n_bytes,
                           struct err *err)
{
    struct stat st;

    if (fstat(fileno(r->f), &st) != 0)
        return err_errno(err, "%s", r->path);
    if (st.st_size < 0 || (uint64_t)st.st_size <= n_bytes)
        return 0;
    /* Start one byte early: if that byte ends a line, no event is skipped. */
    if (fseeko(r->f, st.st_size - (off_t)n_bytes - 1, SEEK_SET) != 0 ||
        (getline(&r->line, &r->cap, r->f) < 0 && ferror(r->f)))
        return err_errno(err, "%s", r->path);
    return 0;
}

/* The kind of a line as a run writes it, with "t" and "event" in front;
 * EVENT_OTHER: only parsing can tell. */
static enum event_kind
peek_kind(const char *line)
{
    static const char key[] = ",\"event\":\"";
    const char *at = strchr(line, ',');

    if (!at || strncmp(at, key, sizeof key - 1) != 0)
        return EVENT_OTHER;
    at += sizeof key - 1;
    return event_find_kind(at, strcspn(at, "\""));
}

static bool
is_wanted(const struct events_reader *r, enum event_kind kind)
{
    return r->wanted == 0 || (r->wanted & EVENT_SET(kind)) != 0;
}

/* Returns the length of the next complete line that may be wanted; 0: none. */
static size_t
read_line(struct events_reader *r)
{
    enum event_kind kind;
    ssize_t n;

    do {
        n = getline(&r->line, &r->cap, r->f);
        if (n <= 0 || r->line[n - 1] != '\n')
            return 0;
        r->number++;
        kind = r->wanted ? peek_kind(r->line) : EVENT_OTHER;
    } while (kind != EVENT_OTHER && !is_wanted(r, kind));
    return (size_t)n;
}

int
events_reader_next(struct events_reader *r, struct event *e, struct err *err)
{
    char where[512];
    size_t n;

    do {
        json_doc_release(&r->doc);
        n = read_line(r);
        if (n == 0)
            return ferror(r->f) ? err_errno(err, "%s", r->path) : 0;
        snprintf(where, sizeof where, "%s:%d", r->path, r->number);
        if (json_doc_parse(&r->doc, where, r->line, n, err) != 0 ||
            event_read(e, &r->doc, err) != 0)
            return -1;
    } while (!is_wanted(r, e->kind));
    return 1;
}

double
events_reader_get_share(const struct events_reader *r)
{
    off_t at = ftello(r->f);
    struct stat st;

    if (at < 0 || fstat(fileno(r->f), &st) != 0 || st.st_size <= at)
        return 1;
    return (double)at / (double)st.st_size;
}
