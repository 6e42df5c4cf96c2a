/* SPDX-License-Identifier: Apache-2.0 */
/* What the sums among hosts cost, and who is told.
 *   times.c     tells the exchange from the waiting for other members
 *   forecast.c  what a sum would take with fewer hosts, for the policy
 *   drift.h     tells when that forecast no longer holds
 *   expiry.h    tells when the links may have become faster
 *   report.c    says where the sums are made, and what holds them back */
#ifndef EBSP_LIVE_COORDINATOR_ROUTES_COSTS_H
#define EBSP_LIVE_COORDINATOR_ROUTES_COSTS_H

#include "base/json.h"
#include "core/policy/host.h"
#include "live/coordinator/ops.h"
#include "live/coordinator/routes/drift.h"
#include "live/coordinator/routes/expiry.h"

struct events;

struct slot_costs {
    struct policy_host_route forecast; /* only `machine`, rate and detour */
    uint64_t share;                    /* for which that was made */
    int64_t last_moving_ns;            /* of its last STEP */
    int64_t round_trip_ns; /* the shortest that its calls have shown; 0: none */
};

/* What makes the steps longer than their computing. */
enum routes_limit { LIMIT_NONE, LIMIT_RATE, LIMIT_LATENCY };

struct run_costs {
    double sum_bytes, exact_bytes; /* of one vector on the wire */
    uint64_t forecast_plan;        /* the number of the plan that has one */
    struct drift drift;
    struct expiry expiry;
    uint32_t n_unchecked; /* further steps whose times have a measurement */
    struct routes_report {
        json_t *last; /* as the last event has it; NULL: there was none */
        json_t *told; /* likewise for the last line */
        enum routes_limit limit, seen;
        uint32_t n_seen;    /* steps in a row that have shown `seen` */
        uint32_t n_changes; /* of `limit` */
        uint64_t n_steps;   /* under this plan */
        bool is_settled;    /* these steps have confirmed `limit` */
        char line[512];     /* for `last` */
    } report;
};

/* times.c */
/* Counts the bytes that a call tells of. */
void routes_count_traffic(struct worker_slot *w);
/* The sum of a call is whole.  Sets `moving_ns` of the members. */
void routes_count_moving(struct coordinator *co);
/* Between the member and the coordinator; 0 if it is not known. */
int64_t routes_get_round_trip(const struct worker_slot *w);
/* The member with the longest one. */
const struct worker_slot *routes_find_farthest(const struct coordinator *co);
/* The part of an exchange of all members that no rate changes. */
int64_t routes_get_delay(const struct coordinator *co);
/* The time of the busiest cable in a sum; 0 unless its rate is measured. */
int64_t routes_get_cable_time(const struct coordinator *co);
/* The times that the STEPs of all members tell. */
struct drift_step routes_time_step(const struct coordinator *co);

/* forecast.c */
/* Sets sum_bytes and exact_bytes. */
int routes_count_bytes(struct coordinator *co, uint32_t bits, struct err *err);
/* Follows the plan and the shares; it is cheap if neither has changed. */
int routes_update_forecast(struct coordinator *co, struct err *err);
/* A round begins.  Its step is unsettled if the links are being measured. */
void routes_heed_survey(struct coordinator *co);
/* The sum of a STEP is whole.  Has the links measured again if that is due. */
void routes_check_forecast(struct coordinator *co);
/* Zeros if the plan lacks the worker, or has only the coordinator's host. */
struct policy_host_route routes_get_forecast(const struct worker_slot *w);
void routes_describe_forecast(const struct policy_host_route *r,
                              struct events *e);

/* report.c */
/* rate: bytes per second. */
const char *routes_show_rate(char to[32], double rate);
void routes_report_plan(struct coordinator *co);
/* All members have made a STEP, and its sum is whole. */
void routes_report_step(struct coordinator *co);
/* The training ends: says what is still unsaid. */
void routes_conclude(struct coordinator *co);
void routes_release_report(struct coordinator *co);
/* The value of "routes" in summary.json, borrowed; or NULL. */
json_t *routes_get_summary(const struct coordinator *co);
/* A member is about to rest.  If its link is the cause, this writes the link's
 * rate or round trip and returns true. */
bool routes_blame_link(const struct worker_slot *w, char *to, size_t cap);

#endif
