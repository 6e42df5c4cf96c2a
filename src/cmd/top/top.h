/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp top:
 *  top.c         options; the loop
 *  ask.c     reads the events of a run and queries its coordinator
 *  view.c    turns these into a view (pure)
 *  table.c   turns the view into lines of text (pure)
 *  screen.c  draws lines on a terminal; the only file that uses ncurses */
#ifndef EBSP_CMD_TOP_TOP_H
#define EBSP_CMD_TOP_TOP_H

#include "core/rundir/events_read.h"
#include "live/metrics/run_stats.h"

#include <stddef.h>
#include <stdint.h>

struct err;

/* ---- ask.c --------------------------------------------------------------- */

enum top_life {
    TOP_ALIVE,
    TOP_MUTE,   /* the coordinator runs, but does not answer */
    TOP_DENIED, /* it belongs to another user, and refuses */
    TOP_ENDED,
    TOP_KILLED, /* its socket exists, but no process listens */
    TOP_AWAY    /* no socket, and no end in its events */
};

struct top_source {
    const char *run;
    struct events_reader in;
    struct run_stats stats;
    struct json_doc status; /* root NULL: no answer */
    enum top_life life;
    double now;  /* on the clock of the events */
    bool behind; /* more events exist than there was time to read */
};

int top_source_open(struct top_source *s, const char *run, struct err *err);
void top_source_close(struct top_source *s);
/* Reads new events for up to budget_ns (0: all of them), and queries the
 * coordinator. */
int top_source_update(struct top_source *s, int64_t budget_ns, struct err *err);

/* ---- view.c -------------------------------------------------------------- */

/* Sums at an earlier time; the view shows the increase since then. */
struct top_past {
    double t;
    uint64_t samples;
    struct top_past_worker {
        uint64_t iterations;
        double present_s;
        double part[RUN_PARTS];
    } * worker; /* [n] */
    uint32_t n;
};

#define TOP_PASTS    16
#define TOP_WINDOW_S 10.0 /* length of the window of current rates */

struct top_history {
    struct top_past past[TOP_PASTS]; /* a ring */
    unsigned n;                      /* taken so far */
};
/* Adds the current sums. */
int top_history_take(struct top_history *h, const struct run_stats *t,
                     double now, struct err *err);
/* Returns the sums at the beginning of the window, or NULL if the window begins
 * with the run. */
const struct top_past *top_history_get(const struct top_history *h, double now);
void top_history_release(struct top_history *h);

enum top_look { TOP_PLAIN, TOP_HEAD, TOP_WARN, TOP_BAD };

struct top_row {
    uint32_t rank;
    char host[64], state[16];
    uint64_t iterations;
    double rate;             /* iterations per second; NaN: unknown */
    double share[RUN_PARTS]; /* of its time, 0..1; NaN: none yet */
    double staleness;        /* of its last applied push, or NaN */
    double samples;          /* its share of a mini-batch in lockstep, or NaN */
    double suspicion;        /* the mean over its pushes, or NaN */
    double heard, limit;     /* silence and its limit in seconds, or NaN */
    enum top_look look;
};

enum top_column {
    TOP_RANK,
    TOP_HOST,
    TOP_STATE,
    TOP_ITERATIONS,
    TOP_RATE,
    TOP_PARTS, /* one column per part */
    TOP_STALENESS = TOP_PARTS + RUN_PARTS,
    TOP_HEARD,
    TOP_COLUMNS
};
/* names for --sort; ended by NULL */
extern const char *const top_column_names[TOP_COLUMNS + 1];

struct top_view {
    char title[512]; /* name and state of the run */
    enum top_look look;
    char progress[256], training[256], workers[256];
    struct gain_text gain;
    char wait[4][256]; /* the first of what the run waits for */
    unsigned n_waits;
    struct top_row *row;
    uint32_t n;
};

/* past: begin of the window, or NULL. */
int top_view_make(struct top_view *v, const struct top_source *s,
                  const struct top_past *past, struct err *err);
void top_view_release(struct top_view *v);
/* Sorts numbers from the greatest, names from the least, unknown values
 * last.  Equal rows are sorted by rank. */
void top_view_sort(struct top_view *v, enum top_column by, bool reverse);

/* ---- table.c ------------------------------------------------------------- */

#define TOP_LINE 512

struct top_page {
    struct top_line {
        enum top_look look;
        char text[TOP_LINE];
    } * line;
    size_t n, n_head; /* n_head: lines that do not scroll */
};

/* by: the column that the rows are sorted by, marked in its title. */
int top_page_make(struct top_page *p, const struct top_view *v,
                  enum top_column by, struct err *err);
void top_page_release(struct top_page *p);
/* Writes factor * x with its unit; returns `to`, or "-" when x is NAN. */
const char *top_decimal(char to[32], double x, int digits, double factor,
                        const char *unit);

/* ---- screen.c ------------------------------------------------------------ */

enum top_key {
    TOP_KEY_NONE, /* timeout, or the window was resized */
    TOP_KEY_QUIT,
    TOP_KEY_LEFT, /* sort by another column */
    TOP_KEY_RIGHT,
    TOP_KEY_REVERSE,
    TOP_KEY_UP,
    TOP_KEY_DOWN,
    TOP_KEY_PAGE_UP,
    TOP_KEY_PAGE_DOWN
};

/* True if standard input and output are a usable terminal. */
bool top_screen_is_possible(void);
int top_screen_open(struct err *err);
void top_screen_close(void);
/* Draws the page, with row `first` as the first one below the head. Returns
 * `first`, lowered if the page would otherwise end before the screen does.
 * *rows gets the number of rows that fit. */
size_t top_screen_draw(const struct top_page *p, size_t first, size_t *rows);
enum top_key top_screen_wait(int ms);

#endif
