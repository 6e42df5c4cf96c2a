/* SPDX-License-Identifier: Apache-2.0 */
/* The agent: a worker for which a user's program computes, in the place of the
 * compute thread.  It talks to the coordinator like every worker, whatever the
 * program does meanwhile, and shares the vectors with the program's library
 * (client/packet.h).
 *   agent.c         the program's process, frames of the coordinator
 *   agent_env.c     the program's environment
 *   agent_socket.c  its connection: joining, memory, packets
 *   agent_step.c    from an order to its push */
#ifndef EBSP_WORKER_AGENT_AGENT_H
#define EBSP_WORKER_AGENT_AGENT_H

#include "base/buf.h"
#include "io/loop.h"
#include "launch/guard.h"
#include "step/compute.h"
#include "wire/msg_program.h"
#include "worker/agent/packet_in.h"
#include "worker/emulator.h"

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

struct agent {
    struct worker *w;
    enum agent_stage stage;
    struct compute compute; /* job, vectors and compression; no network */
    struct shm pulled;      /* memory of compute.own */
    struct shm pushed;      /* of compute.push, unless the coordinator's is */
    struct emulator emulator;

    struct guard guard;
    bool has_ended;             /* the program, with success */
    int listen_fd, fd, deal_fd; /* -1: none */
    pid_t peer;                 /* process that has connected; 0: none */
    uv_poll_t guard_poll, listen_poll, poll;
    uv_timer_t timer; /* of the emulation */
    struct model_in model;
    struct buf model_text;
    char packet[PACKET_MAX_BYTES];

    uint64_t n_dealt, n_used; /* mini-batches */
    struct msg_ask ask;       /* `wants`: not answered yet */
    struct buf told;          /* numbers that wait for a connection */
    struct msg_deal deal;     /* that came with the order */
    struct msg_order order;
    struct emulator_order timing;
    struct msg_used used;
    struct buf arrays; /* of `used` */
    struct msg_push result;
};

/* agent.c */
/* Starts the program, before the loop and any thread exist. */
struct agent *agent_new(struct worker *w, struct err *err);
/* Puts the agent on the worker's loop, and takes it off. */
void agent_open(struct agent *a);
void agent_close(struct agent *a);
/* Waits until all processes of the program have ended.  NULL is fine. */
void agent_free(struct agent *a);
void agent_on_connected(struct agent *a);
/* ACCEPT, INITIAL, DEAL */
int agent_on_frame(struct agent *a, uint16_t type, const void *body, size_t n,
                   struct err *err);
/* Sends a frame if there is a connection. */
void agent_send(const struct agent *a, uint16_t type, const struct buf *body);
void agent_send_ask(const struct agent *a, const struct msg_ask *m);
void agent_send_told(struct agent *a);

/* agent_env.c: prepares this process for the program to inherit from. */
int agent_set_environment(const struct job *job, const struct join *j,
                          struct err *err);

/* agent_socket.c */
/* Listens, and names the socket in the environment. */
int agent_listen(struct agent *a, struct err *err);
void agent_on_peer(uv_poll_t *p, int status, int events);
/* Handles the next packet; false: none is there. */
bool agent_read(struct agent *a);
/* is_shared: the inherited memory is the coordinator's. */
int agent_give_memory(struct agent *a, bool is_shared, struct err *err);

/* agent_step.c; most are as in compute_thread.h */
int agent_on_deal(struct agent *a, const void *body, size_t n, struct err *err);
void agent_order(struct agent *a, const struct msg_order *o, size_t have);
void agent_feed(struct agent *a, size_t have);
void agent_end_feed(struct agent *a);
int agent_emulate(struct agent *a, const char *slow, double pace_ms,
                  struct err *err);
/* PUSH of n bytes in a->packet. */
int agent_on_push(struct agent *a, size_t n, struct err *err);
/* The program waits for an order: sends its result, or READY on a connection
 * that has not ordered it. */
void agent_finish(struct agent *a);

#endif
