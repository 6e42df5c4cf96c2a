/* SPDX-License-Identifier: Apache-2.0 */
/* The agent is the engine of a worker for which a user's program computes.  The
 * worker talks to the coordinator like every other, whatever the program does
 * meanwhile, and shares the vectors with the program's library
 * (client/packet.h).
 *   agent.c   the engine's table, the program's process, the coordinator
 *   env.c     the program's environment
 *   socket.c  the program's connection: joining, memory, packets
 *   signal.c  signals that the program has put off
 *   journal.c its writes and reads of the run's journal
 * What follows the joining depends on the way in which the program runs:
 *   step.c      it is dealt mini-batches: from an order to its push
 *               (total.c: its sums over the workers; ahead.c: its steps
 *               between a push and the next order).  Where a policy leaves
 *               work with the worker or mixes models, the agent holds the
 *               worker's model, and the program steps a copy of it
 *   lockstep.c  it runs in lockstep: from a collective call to its result
 *               (early_sums.c: the parts of a sum that come before it;
 *               grants.c: windows that the coordinator plans;
 *               states.c and blobs.c: the state of the program;
 *               rescue.c: a checkpoint without the coordinator) */
#ifndef EBSP_LIVE_WORKER_AGENT_AGENT_H
#define EBSP_LIVE_WORKER_AGENT_AGENT_H

#include "base/buf.h"
#include "core/step/order.h"
#include "hosts/launch/activity.h"
#include "hosts/launch/guard.h"
#include "live/worker/agent/blobs.h"
#include "live/worker/agent/findings.h"
#include "live/worker/agent/journal.h"
#include "live/worker/agent/packet_in.h"
#include "live/worker/agent/rescue.h"
#include "live/worker/agent/turns.h"
#include "live/worker/emulator.h"
#include "live/worker/routes/mesh.h"
#include "net/io/loop.h"
#include "net/wire/msg_lockstep.h"
#include "net/wire/msg_program.h"

struct join;
struct worker;

enum agent_stage {
    AGENT_STARTED,   /* the program has not told all its tensors yet */
    AGENT_DESCRIBED, /* ACCEPT is to come */
    AGENT_ACCEPTED,  /* the program writes its initial values */
    AGENT_WAITING,   /* for an order */
    AGENT_PULLING,   /* for the parameters of the order */
    AGENT_WORKING,   /* the program has the order */
    AGENT_EMULATING, /* a slower machine would still compute */
    AGENT_OVER       /* the program has the final parameters */
};

struct agent;

struct agent_way {
    /* Optional.  The program has got its memory. */
    int (*on_accepted)(struct agent *a, struct err *err);
    /* Handles a packet of n bytes in a->packet, which socket.c leaves to it. */
    int (*on_packet)(struct agent *a, uint32_t type, size_t n, struct err *err);
    /* The coordinator is connected, and the program waits for it. */
    void (*on_waiting)(struct agent *a);
    void (*on_ready)(struct agent *a); /* optional; READY was sent */
    void (*on_lost)(struct agent *a);  /* the connection */
    /* Optional.  The program has ended with success.  True: the worker stays in
     * the run without it. */
    bool (*outlives)(struct agent *a);
    /* Optional.  True if the program would soon give its state when asked. */
    bool (*gives_state)(const struct agent *a);
    /* Continues to hold a result back, at the speed that is emulated now. */
    uv_timer_cb emulate;
    void (*release)(struct agent *a); /* optional */
};

extern const struct agent_way agent_dealt_way, agent_lockstep_way;

/* The program answers the steps of an overlap with a push of their own, which
 * the agent keeps for the next order. */
struct agent_ahead {
    /* Where the program writes its pushes.  NULL before the first overlap:
     * until then that is w->model->state.push. */
    const float *written;
    struct packet_push push; /* zeros: none is kept */
    struct buf arrays;       /* of that push */
    float *moved;
};

struct agent {
    struct worker *w;
    const struct agent_way *way;
    enum agent_stage stage;
    struct job job;
    struct step_order order; /* is set up when the tensors are known */
    struct shm pulled; /* memory of w->model->pulled, and of agent_get_spare */
    struct shm pushed; /* memory of w->model->state.push, unless the
                          coordinator's is */
    struct emulator emulator;

    struct guard guard;
    struct turns turns;
    struct agent_findings findings;
    struct agent_journal journal;
    struct activity activity;
    bool is_prompt;     /* the program has called since the last heartbeat */
    bool has_joined;    /* the run has answered the program */
    bool has_ended;     /* the program has ended with success */
    struct err failure; /* or with this */
    bool may_reopen;    /* it has got EBSP_RESULT_AGAIN */
    bool has_reopened;  /* it is past its first training */
    int listen_fd, fd, deal_fd; /* -1: none */
    pid_t peer;                 /* process that has connected; 0: none */
    uv_poll_t guard_poll, listen_poll, poll;
    uv_timer_t timer; /* of the emulation */
    uv_timer_t linger;
    struct {
        int number;
        bool is_handled; /* the program has a handler for it */
        bool awaits_checkpoint;
    } signal; /* that the program has put off until `linger` is due */
    struct {
        bool is_waiting;
        bool has_confirmed; /* the policy that the run has guessed */
    } trainer;
    struct model_in model;
    struct buf script_text; /* the body of SCRIPT */
    struct buf model_text;
    char packet[PACKET_MAX_BYTES];
    int packet_fd; /* that has come with it, for a handler to take; or -1 */

    struct lockstep *lockstep; /* lockstep.c has its state here */
    struct agent_blobs blobs;
    struct agent_rescue rescue;
    struct {
        int64_t swing;     /* bytes that the program takes only within a step */
        int64_t copy_peak; /* its peak after it has last copied its state */
        uint64_t n_kills;  /* in the control group, before it started */
    } memory;
    struct mesh *mesh;         /* connections to other agents */
    struct hosts_route *hosts; /* in lockstep, from the first training on */
    uint64_t token;            /* in the names of `pulled` and `pushed` */

    uint64_t n_dealt, n_used;        /* mini-batches */
    struct msg_ask ask;              /* `wants` is set until it is answered */
    struct buf told;                 /* numbers that wait for a connection */
    struct msg_deal deal;            /* that came with the order */
    uint8_t notice[WIRE_MAX_NOTICE]; /* of `deal` */
    struct msg_order message;        /* the last ORDER */
    struct emulator_order timing;
    uint32_t n_ordered; /* steps that the program was told to take */
    struct agent_ahead ahead;
    struct msg_used used;
    struct buf arrays;      /* of `used` */
    struct msg_total total; /* the program waits for its sums unless n is 0 */
};

/* agent.c */
/* Sends a frame if there is a connection. */
void agent_send(const struct agent *a, uint16_t type, const struct buf *body);
void agent_send_ask(const struct agent *a, const struct msg_ask *m);
void agent_send_report(const struct agent *a, const struct msg_report *m);
void agent_send_told(struct agent *a);
/* Returns false and starts a->timer while a slower machine would still compute
 * a->timing, or a test holds this step.  Else *factor is the emulated slowness.
 */
bool agent_has_emulated(struct agent *a, uint64_t step, double *factor);
/* Frees all that depends on the tensors of one training. */
void agent_forget_model(struct agent *a);
/* Sets ERR_PROTO for a packet that must not come now, and returns -1. */
int agent_fail_unexpected(uint32_t type, struct err *err);

/* env.c: prepares this process for the program to inherit from. */
int agent_set_environment(struct job *job, const struct join *j,
                          struct err *err);

/* master.c: replaces JOIN_MASTER in the environment by MASTER_ADDR and the
 * interface for gloo, each unless it is set. */
int agent_find_master(struct err *err);

/* socket.c */
/* Listens, and names the socket in the environment. */
int agent_listen(struct agent *a, struct err *err);
void agent_on_peer(uv_poll_t *p, int status, int events);
/* Handles the next packet; false: none is there. */
bool agent_read(struct agent *a);
/* Has the loop handle packets, until a->poll is stopped. */
void agent_read_on(struct agent *a);
/* is_shared: the inherited memory is the coordinator's. */
int agent_give_memory(struct agent *a, bool is_shared, uint64_t first_step,
                      struct err *err);
/* Returns a vector that the program can read, for parameters that were not
 * pulled as they are. */
float *agent_get_spare(const struct agent *a);
/* Refuses the process that has connected.  It goes on, and may still join. */
void agent_dismiss_peer(struct agent *a);

/* trainer.c */
/* Handles the packet TRAINER. */
void agent_on_trainer(struct agent *a);
/* Comes before a packet that describes the model.  True if the run has not
 * expected a line, so that the program has to wait. */
bool agent_holds_line(struct agent *a);
/* Tells the coordinator, if a trainer waits for its answer. */
void agent_report_trainer(const struct agent *a);
int agent_on_trainer_declined(struct worker *w, const struct frame_head *h,
                              const void *body, struct err *err);

/* signal.c */
/* Handles the packet SIGNAL of n bytes. */
void agent_on_signal(struct agent *a, size_t n);
/* Sends the program the signal that it has put off. */
void agent_pass_signal(struct agent *a);

/* step.c: entries of struct engine and of struct worker_frame. */
void agent_order(struct worker *w, const struct msg_order *o, size_t have);
bool agent_is_finishing(const struct worker *w);
bool agent_go_ahead(struct worker *w);
void agent_feed(struct worker *w, size_t have);
int agent_on_deal(struct worker *w, const struct frame_head *h,
                  const void *body, struct err *err);

/* total.c */
/* Passes on the packet TOTAL of n bytes. */
int agent_add_up(struct agent *a, size_t n, struct err *err);
int agent_on_total(struct worker *w, const struct frame_head *h,
                   const void *body, struct err *err);
/* Answers a program that waits for sums with the numbers of a->total. */
void agent_answer_total(struct agent *a);

/* ahead.c; p and a->arrays are what the program has just pushed. */
/* Gives the worker its own memory for pushes, before an order with an overlap.
 */
int agent_ahead_prepare(struct agent *a, struct err *err);
int agent_ahead_keep(struct agent *a, const struct packet_push *p,
                     struct err *err);
/* Returns the pulled parameters plus the kept movement, in the spare
 * vector. */
const float *agent_ahead_add(const struct agent *a, const float *params);
/* Makes p, a->arrays and w->model->state.push stand for the kept push, too. */
void agent_ahead_merge(struct agent *a, struct packet_push *p);

/* lockstep.c */
/* The agent has its turn in rescue.h, and answers a call that is waiting. */
void agent_answer_alone(struct agent *a);
/* Entries of struct worker_frame. */
int agent_place_routed(struct worker *w, const struct frame_head *h,
                       const void *body, void **bulk, struct err *err);
int agent_on_routed(struct worker *w, const struct frame_head *h,
                    const void *body, struct err *err);
int agent_place_notes(struct worker *w, const struct frame_head *h,
                      const void *body, void **bulk, struct err *err);
int agent_on_grant(struct worker *w, const struct frame_head *h,
                   const void *body, struct err *err);
int agent_on_result(struct worker *w, const struct frame_head *h,
                    const void *body, struct err *err);

#endif
