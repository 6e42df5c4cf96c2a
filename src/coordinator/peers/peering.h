/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator under a decentralized policy (wire/msg_peers.h):
 *   peering.c            the workers' addresses and frames
 *   peering_exchange.c   an exchange, from its start to its installation
 *   peering_cuts.c       broken links between workers
 *   peering_snapshot.c   evaluations, checkpoints and the end wait for one */
#ifndef EBSP_COORDINATOR_PEERS_PEERING_H
#define EBSP_COORDINATOR_PEERS_PEERING_H

#include "coordinator/ops.h"
#include "policy/exchange.h"
#include "wire/msg_peers.h"

struct slot_peering {
    struct msg_address address; /* port 0: it does not listen yet */
    struct exchange *exchange;  /* under way, or NULL */
    bool owes_answer;           /* to that, or to the trial before the start */
    int64_t asked_ns;
    double square;       /* of its answer */
    bool is_in_snapshot; /* `push` has the model that it gave to the last one */
    char broken[2 * WIRE_TEXT_CAP]; /* the last link that it has reported */
};

/* What waits for a snapshot. */
enum snapshot_request {
    WISH_EVALUATION = 1,
    WISH_CHECKPOINT = 2,
    WISH_STOP = 4,  /* an early end */
    WISH_FINISH = 8 /* the end, if no work has come back by then */
};

struct run_peering {
    struct msg_partner *partner;    /* [n_slots], for a MIX */
    bool has_tried;                 /* the links between hosts */
    bool has_complete;              /* an exchange may have all its answers */
    bool has_mixed;                 /* models that were there */
    uint64_t n_cut;                 /* edges of installed mixes */
    char broken[2 * WIRE_TEXT_CAP]; /* the last link that broke */
    uint64_t bytes;                 /* between workers */
    unsigned wishes;                /* WISH_* */
    bool is_granting;               /* the store is as new as it can be */
    char why[96];                   /* of WISH_STOP */
    double own_sum, n_own;          /* accuracies of the workers' models */
    double own_accuracy;            /* their last mean; NAN: there is none */
    struct {
        int64_t cut_ns, start_over_ns;
    } quiet_until; /* no such warning before */
};

/* peering.c.  These do nothing under other policies. */
int peering_init(struct coordinator *co, struct err *err);
/* After READY.  True: the worker is ready only when it listens. */
bool peering_invite(struct worker_slot *w);
/* True: the training cannot begin yet, because workers try to reach the other
 * hosts. */
bool peering_try_hosts(struct coordinator *co);
/* Tells the worker the weight of its order's work. */
void peering_settle_order(struct worker_slot *w, double weight);

extern const struct slot_frame peering_frames[];
/* Sends a frame that the worker has to answer, and releases the body. */
void peering_ask(struct worker_slot *w, uint16_t type, struct buf *body);
struct msg_partner peering_describe(const struct worker_slot *w, double weight);

/* peering_exchange.c */
/* policy_host_driver.exchange; ctx: the coordinator. */
int peering_start(void *ctx, struct exchange *x, struct err *err);
void peering_take_answer(struct worker_slot *w);
/* Installs the exchanges that have all their answers. */
void peering_install(struct coordinator *co);

/* peering_cuts.c */
/* Of an exchange that is installed. */
void peering_count_cuts(struct coordinator *co, const struct exchange *x);
/* Cuts off a worker that cannot get its model, so that it joins anew.  After
 * some tries in a row it is lost. */
void peering_start_over(struct worker_slot *w);
/* At the end: warns of links that broke. */
void peering_tell_cuts(const struct coordinator *co);

/* peering_snapshot.c */
/* True: the store is not up to date, and the caller is called again when it is.
 * why: of WISH_STOP. */
bool peering_defer(struct coordinator *co, enum snapshot_request wish,
                   const char *why);
/* Asks the policy for a snapshot, if something waits for one. */
void peering_gather(struct coordinator *co);
/* The snapshot has ended. */
void peering_grant(struct coordinator *co);
/* No snapshot can save the replicas: adds that to the event that is begun. */
void peering_tell_undone(struct coordinator *co);
/* Submits the models of "eval_workers". */
int peering_evaluate(struct coordinator *co, bool is_final, struct err *err);

#endif
