/* SPDX-License-Identifier: Apache-2.0 */
/* The placement under a decentralized policy: each worker has a replica of the
 * model, and the store has only their last snapshot (wire/msg_peers.h).
 *   placement.c  the table
 *   peering.c    the workers' addresses and frames
 *   exchange.c   an exchange, from its start to its installation
 *   cuts.c       broken links between workers
 *   snapshot.c   evaluations, checkpoints and the end wait for a snapshot */
#ifndef EBSP_LIVE_COORDINATOR_PEERS_PEERING_H
#define EBSP_LIVE_COORDINATOR_PEERS_PEERING_H

#include "core/policy/exchange.h"
#include "live/coordinator/coordinator_impl.h"
#include "net/wire/msg_peers.h"

struct slot_peering {
    struct msg_address address; /* port 0: it does not listen yet */
    struct exchange *exchange;  /* under way, or NULL */
    bool owes_answer; /* to the exchange, or to the trial before the start */
    int64_t asked_ns;
    int64_t unreached_ns; /* when a trial has failed to reach it; 0: never */
    double square;        /* squared distance that its mix moves the model */
    bool is_in_snapshot;  /* `push` has its model from the last snapshot */
    char broken[2 * WIRE_TEXT_CAP]; /* the last broken link it reported */
};

struct run_peering {
    struct msg_partner *partner;    /* [n_slots], for a MIX */
    bool has_tried;                 /* the links between hosts were tried */
    bool has_complete;              /* an exchange may have all its answers */
    bool has_mixed;                 /* a mix has moved a model */
    char broken[2 * WIRE_TEXT_CAP]; /* the last link that broke */
    uint64_t bytes;                 /* sent between workers */
    unsigned requests;              /* REQUEST_* */
    bool is_granting;               /* the store is as new as it can be */
    char why[96];                   /* the reason for REQUEST_STOP */
    struct {
        int64_t cut_ns, start_over_ns;
    } quiet_until; /* each warning is suppressed until then */

    struct slot_peering slot[]; /* the workers' slots point here */
};

/* peering.c */
/* Tells the worker where to listen.  It is ready when it does. */
void peering_invite(struct worker_slot *w);
/* Has the workers try to reach the other hosts. Returns true while the training
 * has to wait for that. */
bool peering_try_hosts(struct coordinator *co);
/* Fails the run if a trial has not reached this worker although it is alive.
 * Returns whether it did. */
bool peering_fail_unreached(const struct worker_slot *w);
/* Tells the worker the weight of its order's work. */
void peering_settle_order(struct worker_slot *w, double weight);

extern const struct slot_frame peering_frames[];
/* Sends a frame that the worker has to answer, and releases the body. */
void peering_ask(struct worker_slot *w, uint16_t type, struct buf *body);
struct msg_partner peering_describe(const struct worker_slot *w, double weight);
/* Sends MIX, with a ticket for each partner that works for a joiner. */
void peering_send_mix(struct worker_slot *w, const struct msg_mix *m);

/* exchange.c */
/* placement_ops.exchange */
int peering_start(struct coordinator *co, struct exchange *x, struct err *err);
void peering_take_answer(struct worker_slot *w);
/* Installs the exchanges that have all their answers. */
void peering_install(struct coordinator *co);

/* cuts.c */
/* Counts the edges that an installed exchange has lost, and warns of them. */
void peering_count_cuts(struct coordinator *co, const struct exchange *x);
/* Cuts off a worker that cannot fetch its model, so that it rejoins. After a
 * few failures in a row it counts as lost. */
void peering_start_over(struct worker_slot *w);

/* snapshot.c: all but peering_grant are entries of struct placement_ops. */
bool peering_defer(struct coordinator *co, enum snapshot_request what,
                   const char *why);
void peering_start_due(struct coordinator *co);
void peering_describe_loss(struct coordinator *co, const struct worker_slot *w);
int peering_evaluate(struct trained_model *m, bool is_final, struct err *err);
/* A snapshot is in the store: repeats the requests that have waited for it. */
void peering_grant(struct coordinator *co);

#endif
