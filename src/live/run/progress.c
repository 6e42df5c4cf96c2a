/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/progress.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/os/spool.h"
#include "base/rate.h"
#include "base/str.h"
#include "core/job/evaluate.h"
#include "live/coordinator/coordinator.h"
#include "live/coordinator/waits/list.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define PLAIN_NS (10 * NS_PER_S)
#define STALE_NS (3 * NS_PER_S) /* until a program's bar may be drawn over */
#define BAR      16
#define WIDE     120 /* columns needed for the bar and all values */

bool
progress_is_live(FILE *to)
{
    const char *term = getenv("TERM");

    return isatty(spool_get_fd(to)) && term && strcmp(term, "dumb") != 0;
}

const char *
progress_of(char to[32], uint64_t total)
{
    snprintf(to, 32, " of %llu", (unsigned long long)total);
    return total ? to : "";
}

void
progress_init(struct progress *p, const struct dataset *data, FILE *to)
{
    *p = (struct progress){.to = to, .data = data, .score = NAN, .phase = -1};
    p->live = to && progress_is_live(to);
}

void
progress_clear(void *ctx)
{
    struct progress *p = ctx;

    if (p->to && p->drawn) {
        fputs("\r\033[K", p->to);
        fflush(p->to);
        p->drawn = false;
    }
}

void
progress_yield(struct progress *p, bool is_bar)
{
    progress_clear(p);
    p->yields = is_bar;
    p->yielded_ns = clock_now_ns();
}

static void
add_epoch(const struct progress *p, const struct coordinator_status *st,
          struct buf *b)
{
    char count[32];

    if (*p->models)
        buf_addf(b, "epochs %s", p->models);
    else if (st->epoch == 0 &&
             st->samples > 0) /* a program has not told its data */
        buf_addf(b, "%s samples", str_count(count, (double)st->samples));
    else if (st->epochs == 0)
        buf_addf(b, "epoch %.2f", st->epoch);
    else
        buf_addf(b, "epoch %.2f/%u", st->epoch, st->epochs);
}

static void
add_eta(const struct coordinator_status *st, struct buf *b)
{
    double left = (double)st->samples_total - (double)st->samples;
    char eta[32];

    if (st->phase == COORDINATOR_TRAINING && st->rate > 0 && left >= 0)
        buf_addf(b, "  ETA %s", str_duration(eta, left / st->rate));
}

/* A slow run may take minutes until an update tells the rate. */
static double
get_rate(const struct coordinator_status *st)
{
    return st->rate > 0 ? st->rate : NAN;
}

static void
describe(const struct progress *p, const struct coordinator_status *st,
         struct buf *b)
{
    char rate[32];

    add_epoch(p, st, b);
    buf_addf(b, "  %s samples/s", rate_text(rate, get_rate(st)));
    if (!isnan(st->loss))
        buf_addf(b, "  loss %.4f", st->loss);
    if (!isnan(st->accuracy))
        buf_addf(b, "  accuracy %.2f%%", 100 * st->accuracy);
    buf_addf(b, "  staleness %.1f (max %llu)  waiting %.0f%%",
             st->mean_staleness, (unsigned long long)st->max_staleness,
             100 * st->waiting_share);
    if (*st->note)
        buf_addf(b, "  %s", st->note);
    add_eta(st, b);
}

/* The short form for a narrow terminal, the most important values first: the
 * end may be cut off. */
static void
describe_short(const struct progress *p, const struct coordinator_status *st,
               struct buf *b)
{
    char rate[32];

    add_epoch(p, st, b);
    add_eta(st, b);
    if (!isnan(st->loss))
        buf_addf(b, "  loss %.4f", st->loss);
    if (!isnan(st->accuracy))
        buf_addf(b, "  accuracy %.2f%%", 100 * st->accuracy);
    buf_addf(b, "  %s/s  staleness %.1f  waiting %.0f%%",
             rate_text(rate, get_rate(st)), st->mean_staleness,
             100 * st->waiting_share);
}

/* A line that is too long loses its middle, because the amounts come last. */
static void
add_wait(const struct chosen_wait *c, size_t width, struct buf *b)
{
    const char *text = c->wait.text;
    size_t n = strlen(text), half = width / 2;

    if (n < width || half < 4)
        buf_adds(b, text);
    else
        buf_addf(b, "%.*s...%s", (int)half - 2, text, text + n - (half - 2));
    if (c->n > 1)
        buf_addf(b, " (and %u more)", c->n - 1);
}

/* wait: what holds up the run; or NULL. */
static void
draw(struct progress *p, const struct coordinator_status *st,
     const struct chosen_wait *wait)
{
    struct buf b = BUF_INIT(1024);
    struct winsize size;
    int width = 80, full;

    if (ioctl(spool_get_fd(p->to), TIOCGWINSZ, &size) == 0 && size.ws_col > 0)
        width = size.ws_col;
    if (wait) {
        add_wait(wait, (size_t)width, &b);
    } else if (st->phase == COORDINATOR_STARTING) {
        buf_addf(&b, "starting: %u of %u workers ready", st->workers_ready,
                 st->workers);
    } else if (st->phase == COORDINATOR_ENDING) {
        buf_adds(&b, "ending: waiting for workers and the last evaluation");
    } else if (width < WIDE) {
        describe_short(p, st, &b);
    } else {
        full =
            st->samples_total
                ? (int)(BAR * (double)st->samples / (double)st->samples_total)
                : 0;
        for (int i = 0; i < BAR; i++)
            buf_u8(&b, i < full ? '#' : '.');
        buf_adds(&b, " ");
        describe(p, st, &b);
    }
    if (!b.bad)
        fprintf(p->to, "\r\033[K%.*s", width - 1, b.data);
    fflush(p->to);
    p->drawn = true;
    buf_release(&b);
}

static void
plain(struct progress *p, const struct coordinator_status *st)
{
    struct buf b = BUF_INIT(1024);

    progress_clear(p);
    describe(p, st, &b);
    if (!b.bad)
        fprintf(p->to, "%s\n", b.data);
    fflush(p->to);
    p->shown_ns = clock_now_ns();
    buf_release(&b);
}

/* Names the epoch of the snapshot: the training has advanced since. */
void
progress_print_evaluation(struct progress *p, const char *model,
                          const struct dataset *data,
                          const struct coordinator_status *st)
{
    char text[96];

    if (!p->to)
        return;
    progress_clear(p);
    if (model)
        fprintf(p->to, "%s: ", model);
    fprintf(
        p->to, "evaluated at epoch %.2f: %s", st->eval_epoch,
        evaluation_text(text, data, st->measured, st->accuracy, st->test_loss));
    if (!isnan(st->own_accuracy))
        fprintf(p->to, "; the workers' own models %.2f%%",
                100 * st->own_accuracy);
    fputc('\n', p->to);
    fflush(p->to);
}

static void
print_wait(struct progress *p, const struct chosen_wait *c)
{
    struct buf b = BUF_INIT(1024);

    p->drawn |= p->live && p->yields;
    progress_clear(p);
    add_wait(c, SIZE_MAX, &b);
    if (!b.bad)
        fprintf(p->to, "%s\n", b.data);
    fflush(p->to);
    p->wait_shown_ns = clock_now_ns();
    buf_release(&b);
}

void
progress_tick(struct progress *p, const struct coordinator *co,
              const struct coordinator_status *st)
{
    int64_t now = clock_now_ns();
    bool has_bar = p->yields && now - p->yielded_ns < STALE_NS, is_held;
    struct chosen_wait c = {0};

    if (!p->to)
        return;
    waits_list(co, waits_choose, &c);
    is_held = c.n > 0 && waits_hold_up_run(co);
    if (is_held && p->live && !has_bar) {
        draw(p, st, &c);
        return;
    }
    if (c.n > 0 && (c.wait.is_advancing || !has_bar) &&
        waits_is_line_due(&c.wait, now - p->wait_shown_ns))
        print_wait(p, &c);
    if (p->yields || st->phase == COORDINATOR_OVER)
        progress_clear(p);
    else if (p->live)
        draw(p, st, NULL);
    else if (st->phase == COORDINATOR_TRAINING && !is_held &&
             now - p->shown_ns > PLAIN_NS)
        plain(p, st);
}

void
progress_news(struct progress *p, const struct coordinator_status *st)
{
    double score = coordinator_get_score(st);

    if (!p->to)
        return;
    if (p->phase == COORDINATOR_STARTING && st->phase == COORDINATOR_TRAINING) {
        progress_clear(p);
        fprintf(p->to, "training: %u worker%s, policy %s\n", st->workers,
                st->workers == 1 ? "" : "s", st->policy);
        p->shown_ns = clock_now_ns();
    }
    p->phase = (int)st->phase;
    /* An evaluation gets a permanent line; a program prints its own. */
    if (p->data && !isnan(score) && score != p->score)
        progress_print_evaluation(p, NULL, p->data, st);
    p->score = score;
    if (st->phase == COORDINATOR_OVER)
        progress_clear(p);
}
