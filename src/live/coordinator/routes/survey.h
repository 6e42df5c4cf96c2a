/* SPDX-License-Identifier: Apache-2.0 */
/* The survey finds out which workers in lockstep share a host, which hosts
 * reach each other, and how fast their cables are.  It has the agents make the
 * direct connections over which they sum. */
#ifndef EBSP_LIVE_COORDINATOR_ROUTES_SURVEY_H
#define EBSP_LIVE_COORDINATOR_ROUTES_SURVEY_H

#include "core/sum/plan.h"
#include "live/coordinator/ops.h"

#define SURVEY_COORDINATOR UINT32_MAX /* in place of a rank */

/* The hosts of the members, in the order of their lowest ranks behind host 0.
 * Each member has an open connection to its head, and so have the heads of two
 * hosts that reach each other. */
struct survey_map {
    struct sum_network net;
    uint32_t *head;    /* [net.n] ranks; SURVEY_COORDINATOR for host 0 */
    uint32_t *host_of; /* [n_slots]; only for members */
    bool *is_measured; /* [net.n]; else its rate is a guess */
};

/* All of these also work in a run that makes no survey (--servers, --ddp).
 * There each member that is not on host 0 is a host that reaches only host 0.
 */
int survey_describe(const struct coordinator *co, struct survey_map *m,
                    struct err *err);
void survey_map_release(struct survey_map *m); /* accepts a struct of zeros */
/* These return bytes per second, also for workers that are no members.  The
 * result is infinite where there is no link, or its rate is not known. */
double survey_get_cable_rate(const struct coordinator *co, uint32_t rank);
/* to: a rank, or SURVEY_COORDINATOR. */
double survey_get_path_rate(const struct coordinator *co, uint32_t rank,
                            uint32_t to);
/* True while measurements go on that may tell more about the worker's link. */
bool survey_lacks_rate(const struct worker_slot *w);
/* Measures the host of a worker that is no member again, beside the sums. */
void survey_renew_host(const struct worker_slot *w);
/* Orders the connections that the present members lack, and returns true while
 * the first try of one is under way.  That ends within seconds, and
 * coordinator_settle follows.  It is cheap if nothing has changed. */
bool survey_is_connecting(struct coordinator *co);
/* Measures hosts again, and replaces their results.  False: there are none. */
enum survey_scope { SURVEY_ALL, SURVEY_BACK_FROM_REST };
bool survey_renew(struct coordinator *co, enum survey_scope scope);
/* True while the sums should leave the links to these measurements, or to those
 * of a path that seems narrow.  That also ends within seconds, and
 * coordinator_settle follows. */
bool survey_is_renewing(const struct coordinator *co);
/* The longest time for which that stays true; 0 if it is false. */
int64_t survey_get_pause_left(const struct coordinator *co);
/* Grows whenever the map of the same members may have changed. */
uint64_t survey_get_version(const struct coordinator *co);
/* Grows whenever an open connection between two members is lost or closed.
 * coordinator_settle follows. */
uint64_t survey_count_breaks(const struct coordinator *co);

/* The entries of struct placement_ops with which a run makes a survey. */
/* clang-format off */
#define SURVEY_OPS \
    .release = survey_release, \
    .delays_start = survey_delays_start, \
    .is_measuring = survey_is_measuring, \
    .get_pause_left = survey_get_pause_left, \
    .on_attach = survey_on_attach
#define SURVEY_FRAMES \
    {MSG_LINKED, survey_may_report, NULL, survey_on_linked}
/* clang-format on */

void survey_release(struct coordinator *co);
bool survey_delays_start(struct coordinator *co);
void survey_on_tick(struct coordinator *co, int64_t now_ns);
bool survey_is_measuring(const struct coordinator *co);
void survey_on_attach(struct worker_slot *w);
bool survey_may_report(const struct worker_slot *w);
int survey_on_linked(struct worker_slot *w, const struct frame_head *h,
                     const void *body, struct err *err);

#endif
