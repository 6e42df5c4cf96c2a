/* SPDX-License-Identifier: Apache-2.0 */
/* Draws the picture of the README: what four workers do under bsp and under
 * balance when one of them is three times slower.  The real plugins run in the
 * simulator's virtual time, so the picture is the same on every machine.
 *
 * `make timeline` writes it to docs/figures/timeline.svg. */
#include "base/err.h"
#include "core/policy/lib.h"
#include "core/speed/speed.h"
#include "study/sim/sim.h"

#include <inttypes.h>
#include <stdio.h>

/* What is simulated. */
#define WORKERS     4
#define SLOW_WORKER 0
#define SPEEDS      "all:100;0:300" /* milliseconds for BATCH samples */
#define BATCH       64
#define ROUNDS      24
#define MAX_STEPS   ((size_t)2 * ROUNDS * WORKERS)

/* The part that is drawn.  It begins after balance has measured the workers. */
#define FIRST_ROUND 8
#define SHOWN_MS    1220

/* The layout, in pixels. */
#define WIDTH        840
#define LEFT         132
#define RIGHT        (WIDTH - 24)
#define ROW          24
#define BAR          19
#define TITLE        30
#define PANEL_HEIGHT (TITLE + WORKERS * ROW + 14)
#define AXIS_HEIGHT  26

/* One mini-batch that a worker has computed. */
struct step {
    uint32_t worker;
    uint64_t round, samples;
    double begin_ms, end_ms;
};

struct timeline {
    struct step step[MAX_STEPS];
    size_t n_steps;
    int32_t (*policy_on_event)(void *self, const struct ebsp_event *event);
};

static const struct panel {
    const char *policy, *explanation;
} panels[] = {
    {"bsp", "all get the same number of samples, so three workers wait"},
    {"balance", "each gets as many samples as suit its speed"},
};
#define N_PANELS ((int)(sizeof panels / sizeof *panels))

/* It is global because a policy's callback has no argument for it. */
static struct timeline timeline;

/* Records each push on its way to the policy. */
static int32_t
record_event(void *self, const struct ebsp_event *e)
{
    if (e->kind == EBSP_EVENT_PUSH && timeline.n_steps < MAX_STEPS)
        timeline.step[timeline.n_steps++] =
            (struct step){.worker = e->worker,
                          .round = e->base_version,
                          .samples = e->samples,
                          .begin_ms = (double)(e->now_ns - e->compute_ns) / 1e6,
                          .end_ms = (double)e->now_ns / 1e6};
    return timeline.policy_on_event(self, e);
}

/* Fills the timeline with a run of this policy. */
static int
simulate(const char *policy, struct err *err)
{
    struct policy_lib lib;
    struct speeds speeds;
    struct sim_result result;
    struct sim_config config = {.n = WORKERS,
                                .policy = &lib,
                                .speeds = &speeds,
                                .iterations = (uint64_t)ROUNDS * WORKERS,
                                .batch = BATCH,
                                .fixed = SPEED_FIXED};
    int r = -1;

    if (policy_lib_open(&lib, policy, err) != 0)
        return -1;
    timeline = (struct timeline){.policy_on_event = lib.p.on_event};
    lib.p.on_event = record_event;
    if (speeds_parse(&speeds, WORKERS, SPEEDS, 1, err) == 0) {
        r = sim_run(&config, &result, err);
        speeds_release(&speeds);
    }
    policy_lib_close(&lib);
    return r;
}

/* Returns the time of a round's update, which follows its last push. */
static double
end_of_round_ms(uint64_t round)
{
    double end_ms = 0;

    for (size_t i = 0; i < timeline.n_steps; i++)
        if (timeline.step[i].round == round)
            end_ms = timeline.step[i].end_ms;
    return end_ms;
}

static double
x_of(double ms)
{
    return LEFT + ms * (RIGHT - LEFT) / SHOWN_MS;
}

/* Draws a labelled bar.  A bar of a few pixels is left out. */
static void
draw_bar(const char *style, uint32_t worker, double from_ms, double to_ms,
         const char *label)
{
    double x = x_of(from_ms) + 2, width = x_of(to_ms) - 2 - x;
    uint32_t y = TITLE + worker * ROW;

    if (width < 4)
        return;
    printf("<g class=\"%s\"><rect x=\"%.1f\" y=\"%u\" width=\"%.1f\" "
           "height=\"%d\" rx=\"3\"/><text x=\"%.1f\" y=\"%u\">%s</text></g>\n",
           style, x, y, width, BAR, x + width / 2, y + 14, label);
}

/* Draws the steps of a round, and a line for its update. */
static void
draw_round(uint64_t round, double zero_ms)
{
    double update_ms = end_of_round_ms(round) - zero_ms;

    for (size_t i = 0; i < timeline.n_steps; i++) {
        const struct step *s = &timeline.step[i];
        char label[32];

        if (s->round != round)
            continue;
        snprintf(label, sizeof label, "%" PRIu64, s->samples);
        draw_bar("compute", s->worker, s->begin_ms - zero_ms,
                 s->end_ms - zero_ms, label);
        draw_bar("wait", s->worker, s->end_ms - zero_ms, update_ms, "waits");
    }
    printf("<path d=\"M%.1f %dv%d\"/>\n", x_of(update_ms), TITLE - 4,
           WORKERS * ROW + 3);
}

/* Draws those rounds of the timeline that fit. */
static void
draw_panel(const struct panel *panel, int top)
{
    double zero_ms = end_of_round_ms(FIRST_ROUND - 1);
    uint64_t round = FIRST_ROUND;

    printf("<g transform=\"translate(0 %d)\">\n", top);
    for (int w = 0; w < WORKERS; w++)
        printf("<text x=\"4\" y=\"%d\">worker %d%s</text>\n",
               TITLE + w * ROW + 14, w, w == SLOW_WORKER ? " (slow)" : "");
    while (round < ROUNDS && end_of_round_ms(round) - zero_ms <= SHOWN_MS)
        draw_round(round++, zero_ms);
    printf("<text class=\"title\" x=\"4\" y=\"19\">%s</text>\n"
           "<text x=\"%d\" y=\"19\">%s</text>\n"
           "<text class=\"title\" x=\"%d\" y=\"19\" text-anchor=\"end\">"
           "%" PRIu64 " updates</text>\n</g>\n",
           panel->policy, LEFT + 2, panel->explanation, RIGHT,
           round - FIRST_ROUND);
}

static void
draw_axis(int top)
{
    printf("<path d=\"M%d %dH%d\"/>\n", LEFT, top, RIGHT);
    for (int ms = 0; ms <= SHOWN_MS; ms += 300)
        printf("<path d=\"M%.1f %dv5\"/><text x=\"%.1f\" y=\"%d\" "
               "text-anchor=\"middle\">%.1f s</text>\n",
               x_of(ms), top, x_of(ms), top + 20, ms / 1000.0);
}

/* The background is transparent, and the colours are of medium brightness, so
 * the picture can be read on a light page and on a dark one. */
static const char style_sheet[] =
    "<style>\n"
    "text { font: 14px sans-serif; fill: #737d8c }\n"
    "path { stroke: #737d8c }\n"
    ".title { font-size: 16px; font-weight: bold }\n"
    ".compute text, .wait text { font-size: 12px; text-anchor: middle }\n"
    ".compute rect { fill: #2f74d0 }\n"
    ".compute text { fill: #fff }\n"
    ".wait rect { fill: #e8830c; fill-opacity: 0.18 }\n"
    ".wait text { fill: #c2660a }\n"
    "</style>";

int
main(void)
{
    const int height = N_PANELS * PANEL_HEIGHT + AXIS_HEIGHT;
    struct err err = ERR_INIT;

    printf("<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" "
           "height=\"%d\" viewBox=\"0 0 %d %d\">\n%s\n",
           WIDTH, height, WIDTH, height, style_sheet);
    for (int i = 0; i < N_PANELS; i++) {
        if (simulate(panels[i].policy, &err) != 0) {
            fprintf(stderr, "timeline: %s\n", err.text);
            return 1;
        }
        draw_panel(&panels[i], i * PANEL_HEIGHT);
    }
    draw_axis(N_PANELS * PANEL_HEIGHT - 6);
    puts("</svg>");
    return fflush(stdout) == 0 ? 0 : 1;
}
