/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator's part in the sums that the hosts make among themselves, or
 * that parameter servers make.  It plans them, opens their rounds, and is the
 * node (sum/node.h) of its own host.
 *
 * A round stands if its plan has exactly the members, all have put the push of
 * their call into it, and no connection between them has broken.  A call is
 * completed only with the whole sum of such a round.  So a lost member is in
 * all of a sum or in none of it.
 *   survey.h   the hosts, their cables, and who reaches whom
 *   plans.c    from these to the edges of each node
 *   rounds.c   opens and repeats rounds
 *   overdue.c  a sum that does not come
 *   pauses.c   tells the user of silent members and broken connections
 *   costs.h    what the sums cost, for the policy and the user */
#ifndef EBSP_LIVE_COORDINATOR_ROUTES_ROUTES_H
#define EBSP_LIVE_COORDINATOR_ROUTES_ROUTES_H

#include "base/adaptive_timeout.h"
#include "core/sum/node.h"
#include "core/sum/plan.h"
#include "live/coordinator/ops.h"
#include "live/coordinator/routes/costs.h"
#include "live/coordinator/routes/survey.h"

/* This ends with the worker's connection. */
struct slot_routes {
    uint64_t plan;      /* the number of the last one that has the worker */
    uint64_t confirmed; /* the last round that its RECEIPT has named */
    bool is_shared;     /* by that plan it reads the coordinator's memory */
    bool is_missed;     /* the run has said that its host is silent */
    /* Their connection has broken since the last sum; or NULL. */
    const struct worker_slot *parted_from;
    /* The time of its call in the coordinator, less its wait for the others.
     * That is below 0 if the call was long on its way. */
    int64_t moving_ns;
    struct slot_costs costs;
};

struct run_routes {
    struct sum_node *node; /* NULL before the first model */
    bool is_served; /* in this training; then `map` and `plan` are empty */
    struct survey_map map;
    struct sum_plan plan;
    struct {
        uint64_t number, survey_version;
        uint32_t n_members, bits;
        bool has_moves, trusts_none;
    } planned;
    uint64_t n_breaks; /* of the survey, when the last round began */
    uint64_t n_sums;
    struct msg_round stood; /* the round of the last of these */
    struct routes_wait {
        uint64_t round;   /* for whose sum the members wait; 0: none */
        int64_t round_ns; /* since then */
        bool trusts_none; /* it was overdue, so no host sums for another */
    } wait;
    struct adaptive_timeout waits;
    struct run_costs costs;
};

/* plans.c */
/* The last plan has exactly the members. */
bool routes_fit_members(const struct coordinator *co);
/* It is also one among their hosts, so `map` and the costs describe them. */
bool routes_have_members(const struct coordinator *co);
/* Makes and sends a new plan, unless the last one still fits.  All members wait
 * in a call, and no round is open. */
int routes_update_plan(struct coordinator *co, uint32_t bits, struct err *err);

/* overdue.c */
/* The member whose link holds up this worker's sum.  That is the worker itself,
 * unless another one has a clearly slower link. */
const struct worker_slot *routes_find_bottleneck(const struct worker_slot *w);
/* All members wait for this round.  True: it is to be repeated. */
bool routes_check_wait(struct coordinator *co, uint64_t round);
void routes_end_wait(struct coordinator *co);

/* pauses.c */
void routes_name_silent(struct coordinator *co, int64_t now_ns);
/* The connection between these members has broken. */
void routes_note_break(struct worker_slot *a, struct worker_slot *b);
/* A sum is complete, which shows that its members are alive. */
void routes_name_breaks(struct coordinator *co);

/* rounds.c */
/* For one training, whose sums go into these two vectors. */
int routes_open(struct coordinator *co, float *sums, struct err *err);
void routes_close(struct coordinator *co);
void routes_release(struct coordinator *co);
/* The worker's connection or process is gone. */
void routes_forget(const struct worker_slot *w);

/* Returns the round for a result that all members get, and opens it for the
 * first of them.  There is none while they connect to each other, or
 * measure their links again. */
struct msg_round routes_get_round(struct coordinator *co);
/* All members have made a call with tensors.  Returns whether its sum is still
 * being made, and repeats the round if that cannot stand. */
bool routes_await_sum(struct coordinator *co);
void routes_end_round(struct coordinator *co, bool stands);

/* The entries of the frames PIECES, RECEIPT and REPEAT. */
bool routes_may_send(const struct worker_slot *w);
int routes_place_pieces(struct worker_slot *w, const struct frame_head *h,
                        const void *body, void **bulk, struct err *err);
int routes_on_pieces(struct worker_slot *w, const struct frame_head *h,
                     const void *body, struct err *err);
int routes_on_receipt(struct worker_slot *w, const struct frame_head *h,
                      const void *body, struct err *err);
int routes_on_repeat(struct worker_slot *w, const struct frame_head *h,
                     const void *body, struct err *err);

#endif
