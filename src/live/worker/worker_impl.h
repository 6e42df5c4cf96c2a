/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of a worker's main thread share.  These files are the same in
 * every run:
 *   worker.c            start, connection and end
 *   receive.c, send.c   frames from and to the coordinator
 *   overlap.c           steps between a push and the next order
 *   vectors.c           the memory of parameters and contributions
 *   emulation_update.c  the emulated speed and link
 * Two tables hold what differs between runs:
 *   engine.h     who computes: network/, models/ or agent/
 *   placement.h  where the parameters live: direct.c, servers/, peers/ or
 *                stages/ */
#ifndef EBSP_LIVE_WORKER_WORKER_IMPL_H
#define EBSP_LIVE_WORKER_WORKER_IMPL_H

#include "base/adaptive_timeout.h"
#include "base/err.h"
#include "base/os/shm.h"
#include "core/job/models/models.h"
#include "core/step/order.h"
#include "live/worker/engine.h"
#include "live/worker/placement.h"
#include "net/codec/copy.h"
#include "net/io/uplink.h"
#include "net/wire/join.h"

/* What a worker has once for each model of its job. */
struct engine_model {
    struct model_text text; /* its job; the join owns that of an only model */
    void *engine_state;

    /* The engine's order in progress, with the job and the tensors; NULL until
     * the engine knows those.  While the engine is busy, it alone uses the rest
     * of this and `state`; only mixes change the replica meanwhile. */
    const struct step_order *order;
    struct step_state state;
    uint64_t data_hash; /* of the data set that the engine has opened */

    /* Parameters that come over a connection; NULL until it is needed. */
    float *pulled;
    struct copy_receiver differences; /* to these */
};

struct worker {
    struct join join;
    struct uplink up;
    bool ready; /* READY was sent on this connection */

    const struct engine *engine;
    const struct placement *placement;
    void *placement_state;

    struct engine_model models[MODELS_MAX];
    uint32_t n_models;          /* 1, unless the job has "models" */
    struct engine_model *model; /* of the last order, or being set up */
    /* For READY: the hash of the engine's data set, or 0 if it has none; with
     * "models" one of all networks and data sets. */
    uint64_t data_hash;
    /* model->pulled has the last parameters of this connection. */
    bool has_copy;
    /* Memory shared with a coordinator on this machine: its published
     * parameters, and the place of state.push. */
    struct shm published, contribution;

    int64_t heard_ns; /* last BEAT */
    struct adaptive_timeout silence;
    uint64_t beat_iteration; /* `iteration` at the last heartbeat */
    uint64_t iteration;      /* of the last order */
    uint32_t n_emulations;   /* EMULATE frames so far */
    struct msg_push push;    /* the answer to the last order */

    struct {
        bool is_running;
        int64_t end_ns; /* of the last one, until the next order starts */
        bool has_next;  /* an order waits for it */
        struct msg_order next;
        bool is_repeated; /* that order is */
        size_t have;      /* floats of its parameters */
    } overlap;

    int64_t start_ns, ready_ns;
    int64_t zero_ns;                     /* when the run began */
    int64_t push_start_ns, push_sent_ns; /* of the last push */
    struct work_times exchange;          /* the last one, to be reported */
    /* First byte of the order, last byte of its parameters. */
    int64_t ordered_ns, pulled_ns;
    struct msg_bye total;
};

/* Handles one type of frame from the coordinator.  A list of these ends with an
 * entry of type 0. */
struct worker_frame {
    uint16_t type;
    int (*on_frame)(struct worker *w, const struct frame_head *h,
                    const void *body, struct err *err);
    /* Runs first, and sets *bulk to the place of the frame's bulk.  NULL: the
     * frame must have no bulk. */
    int (*on_body)(struct worker *w, const struct frame_head *h,
                   const void *body, void **bulk, struct err *err);
};

/* receive.c */
extern const struct conn_handlers worker_handlers;
/* Refuses a frame that does not fit the worker's state.  Returns -1. */
int worker_refuse(const struct frame_head *h, struct err *err);

/* send.c */
/* Sends READY, unless something that it needs is still missing. */
void worker_send_ready(struct worker *w);
/* The engine has computed the last n floats of the contribution v. */
void worker_send_early(struct worker *w, const float *v, size_t n);
/* The engine has finished the order: has the placement push the result. */
void worker_send_push(struct worker *w);
/* Sends w->push with this bulk, for a placement.  is_last: the frame completes
 * the push; else the placement calls worker_push_is_sent when that is so. */
void worker_send_push_frame(struct worker *w, const void *bulk, size_t n_bytes,
                            bool is_last);
/* Counts the time that the push has taken. */
void worker_push_is_sent(struct worker *w);
void worker_send_fetch(struct worker *w, const struct msg_fetch *m);
/* Sends BYE, and ends the worker. */
void worker_send_bye(struct worker *w);

/* overlap.c */
/* Returns whether an order may come now. */
bool worker_takes_order(const struct worker *w);
/* These call `order` and `feed` of the engine, or keep the call until the
 * overlap has ended. */
void worker_start_order(struct worker *w, const struct msg_order *o,
                        bool is_repeated, size_t have);
void worker_feed(struct worker *w, size_t have);
/* The engine has finished the overlap, and has its times in w->model->order. */
void worker_end_overlap(struct worker *w);
/* Drops an order that waits, because its connection is lost. */
void worker_drop_next(struct worker *w);

/* vectors.c; all but the last need w->model->order. */
size_t worker_vector_floats(const struct worker *w);
size_t worker_vector_bytes(const struct worker *w);
/* Maps the memory of a coordinator on this machine, and closes both
 * descriptors. */
int worker_attach_memory(struct worker *w, int params_fd, int push_fd,
                         struct err *err);
/* Returns whether the coordinator can read contributions where they are. */
bool worker_shares_memory(const struct worker *w);
/* Makes the next order compute on w->model->pulled, which is allocated if need
 * be. */
int worker_use_pulled(struct worker *w, struct err *err);
/* The most bytes of parameters in an ORDER, for any model. */
size_t worker_max_bulk(const struct worker *w);
/* For an order with MSG_ORDER_PACKED: the first returns the place for its bulk,
 * and the second adds that to w->model->pulled. */
void *worker_place_difference(struct worker *w, const struct msg_order *o,
                              size_t n_bytes, struct err *err);
int worker_add_difference(struct worker *w, const struct msg_order *o,
                          size_t n_bytes, struct err *err);
/* Makes the next order compute on parameters that are published. */
int worker_use_slot(struct worker *w, uint32_t slot, struct err *err);
void worker_release_vectors(struct worker *w);

/* emulation_update.c */
int worker_on_emulate(struct worker *w, const struct frame_head *h,
                      const void *body, struct err *err);
/* Gives a connection the link that the worker emulates. */
int worker_set_link(struct worker *w, struct conn *c, struct err *err);

#endif
