/* SPDX-License-Identifier: Apache-2.0 */
/* What the coordinator does besides when programs compute (job/program.h):
 *   program_join.c    their tensors and initial values
 *   program_orders.c  orders and mini-batches, to the last order
 *   program_pushes.c  what a push stands for; mini-batches of a bad one
 *   program_frames.c  which of wire/msg_program.h may come when; TELL */
#ifndef EBSP_COORDINATOR_PROGRAM_PROGRAM_H
#define EBSP_COORDINATOR_PROGRAM_PROGRAM_H

#include "ledger/dealer.h"
#include "wire/msg_program.h"

struct coordinator;
struct policy_host_release;
struct worker_slot;

/* Of the process that has a rank. */
struct slot_program {
    bool is_accepted;  /* its model */
    bool has_trained;  /* it has got an order */
    bool is_working;   /* on an order */
    bool is_finished;  /* its own data are at their end */
    bool is_fresh;     /* its last push was bad */
    bool may_finish;   /* the run has ended, the program may finish */
    uint32_t ahead;    /* mini-batches that it reads in advance */
    uint32_t per_step; /* and that a step of its last push took; 0: one */
    uint32_t steps;    /* of its order */
    uint64_t samples;  /* of the run, at its order */
    uint64_t sent;    /* serial of the first mini-batch that it does not know */
    uint64_t sat_out; /* version + 1 of the last round that it left out */
    bool has_used;    /* USED has come, its PUSH not yet */
    struct msg_used used; /* without the arrays */
};

#define PROGRAM_EPOCHS_COMPARED 64

struct run_program {
    struct dealer dealer; /* no hands: no model yet */
    int reserved_fd;      /* for the parameters until then; or -1 */
    uint32_t owner;       /* rank whose model the others must have */
    bool has_values;      /* the initial ones, or those of a checkpoint */
    const struct worker_slot *giver; /* was asked for them; or NULL */
    bool has_settings;
    bool was_warned;       /* of an accuracy outside of 0 to 1 */
    uint32_t lead;         /* rank that evaluates, and whose settings count */
    bool lead_has_ended;   /* no successor may overwrite what it has saved */
    int64_t stop_asked_ns; /* by a user; 0: never */
    struct epoch_order {
        uint32_t epoch, rank;
        uint64_t hash; /* of its mini-batches, as that rank has told; or 0 */
    } order[PROGRAM_EPOCHS_COMPARED];
};

/* program_join.c */
int program_on_model(struct worker_slot *w, const void *body, size_t n,
                     struct err *err);
/* All workers are ready: asks the lowest rank for its initial values. */
void program_ask_values(struct coordinator *co);
/* They have arrived in the store. */
void program_on_values(struct coordinator *co);
/* The worker has lost its connection.  It keeps its hand, because the program
 * may have read those mini-batches already. */
void program_on_cut(struct worker_slot *w);
/* The process is gone: its hand returns to the queue. */
void program_forget(struct worker_slot *w);

/* program_orders.c */
bool program_has_work(const struct worker_slot *w);
/* Fills w->order and sends the DEAL in front of an order; *none: there is no
 * order. */
int program_deal(struct worker_slot *w, const struct policy_host_release *how,
                 bool *none, struct err *err);
int program_on_ask(struct worker_slot *w, const void *body, size_t n,
                   struct err *err);
/* Ends the run if no program will push again; true: it has. */
bool program_end_if_done(struct coordinator *co);
/* A program has ended well amid the training.  If it is the lead, it has
 * stopped early: sets lead_has_ended. */
void program_on_exit(const struct worker_slot *w);
/* The run has ended: programs get its parameters as soon as they wait for an
 * order, and time to finish. */
void program_let_finish(struct coordinator *co);
/* The worker has answered its order. */
void program_on_answer(struct worker_slot *w);

/* program_pushes.c */
int program_on_used(struct worker_slot *w, const void *body, size_t n,
                    struct err *err);
/* The mini-batches of its push as JSON; the caller releases b. */
const char *program_list_used(const struct worker_slot *w, struct buf *b);
/* The push is good: moves them from the hand into w->order. */
int program_accept(struct worker_slot *w, struct err *err);
/* After a bad push: leaves out mini-batches that were bad on another worker,
 * too.  False: there are none. */
bool program_blame_data(struct worker_slot *w);
/* A program cannot compute its mini-batches again: another worker does. */
void program_pass_on(struct worker_slot *w);

/* program_frames.c: as in struct conn_handlers */
int program_on_body(struct worker_slot *w, const struct frame_head *h,
                    void **bulk, struct err *err);
int program_on_frame(struct worker_slot *w, const struct frame_head *h,
                     const void *body, struct err *err);

#endif
