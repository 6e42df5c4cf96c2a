/* SPDX-License-Identifier: Apache-2.0 */
/* Warns if the lead's link cannot carry a checkpoint in each interval.  What
 * counts is the rate that is left beside the gradients, in this direction.  So
 * the run fetches some seconds' worth of zeros as it would fetch a checkpoint,
 * and it also times the real ones. */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <math.h>

#define WARM_NS     clock_limit(NS_PER_S) /* while the window opens */
#define METERED_NS  clock_limit(3 * NS_PER_S)
#define LEAST_BYTES 4e6  /* a smaller state is not worth a probe */
#define LEAST_RATE  25e3 /* bytes per second that any link carries */
#define CLEARLY     1.5  /* times as much is probed or told again */

static void
probe_if_due(struct coordinator *co, double n_bytes, double interval)
{
    struct run_state *s = &co->lockstep->state;
    struct upload *u = &s->upload[UPLOAD_OF_PROBE];
    struct worker_slot *lead = &co->slot[co->lead];

    if (n_bytes < fmax(LEAST_BYTES, LEAST_RATE * interval) ||
        !lockstep_is_member(lead) || !program_is_proven(co) ||
        blobs_is_at_home(lead) ||
        (s->risk.rank == co->lead && n_bytes < CLEARLY * s->risk.n_bytes))
        return;
    s->risk.rank = co->lead;
    s->risk.n_bytes = n_bytes;
    u->giver = lead;
    u->in.n_bytes =
        (uint64_t)(n_bytes *
                   fmin(clock_seconds(WARM_NS + METERED_NS) / interval, 1)) /
        4 * 4;
}

/* Returns bytes per second, or 0 while that is not known. */
static double
measure(struct upload *u, int64_t now_ns)
{
    if (u->meter.began_ns == 0)
        u->meter.began_ns = now_ns;
    if (u->meter.steady_ns == 0 && now_ns - u->meter.began_ns >= WARM_NS) {
        u->meter.steady_ns = now_ns;
        u->meter.n_before = u->in.pace.n_got;
    }
    if (u->meter.steady_ns == 0 || now_ns - u->meter.steady_ns < METERED_NS)
        return 0;
    return (double)(u->in.pace.n_got - u->meter.n_before) /
           clock_seconds(now_ns - u->meter.steady_ns);
}

/* A checkpoint is as old as its travel when it arrives, and stays the newest
 * during the travel of the next. */
static void
judge(const struct worker_slot *w, double n_bytes, double rate, double interval)
{
    struct coordinator *co = w->coordinator;
    double travel = n_bytes / rate;
    char size[32], time[32], wanted[32], risk[32];

    if (travel <= fmax(interval, CLEARLY * co->lockstep->state.risk.told_s))
        return;
    co->lockstep->state.risk.told_s = travel;
    log_warn(co->c.log, "checkpoint",
             "a checkpoint of %s needs about %s to come from worker %u (%s), "
             "so there cannot be one every %s: up to %s of work are at risk; "
             "start the run on that machine",
             str_bytes(size, n_bytes), str_duration(time, travel), w->rank,
             w->host, str_duration(wanted, interval),
             str_duration(risk, 2 * travel));
}

void
risk_on_tick(struct coordinator *co, int64_t now_ns)
{
    struct upload *probe = &co->lockstep->state.upload[UPLOAD_OF_PROBE];
    struct upload *real = &co->lockstep->state.upload[UPLOAD_OF_CHECKPOINT];
    struct upload *u = real->giver ? real : probe;
    double interval = co->model->saved.clock.wanted, n_bytes, rate;
    bool is_training = co->state.phase == COORDINATOR_TRAINING;

    if (!is_training || real->giver || upload_is_whole(probe))
        upload_end(probe);
    if (!is_training || interval == 0)
        return;
    n_bytes = real->giver
                  ? (double)real->in.n_bytes
                  : fmin((double)lockstep_get_state_bytes(co), WIRE_MAX_BLOB);
    if (!u->giver)
        probe_if_due(co, n_bytes, interval);
    if (u->giver && (rate = measure(u, now_ns)) > 0) {
        judge(u->giver, n_bytes, rate, interval);
        upload_end(probe);
    }
}
