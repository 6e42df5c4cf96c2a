/* SPDX-License-Identifier: Apache-2.0 */
/* Private to the simulator: sim.c makes events happen, sim_drive.c carries out
 * the policy's actions, sim_peers.c the exchanges of a decentralized one. */
#ifndef EBSP_STUDY_SIM_SIM_IMPL_H
#define EBSP_STUDY_SIM_SIM_IMPL_H

#include "base/time_queue.h"
#include "core/job/codecs.h"
#include "core/job/epoch_timer.h"
#include "core/ledger/models.h"
#include "study/sim/sim.h"

/* An item of the queue is a worker that has computed its push; with these bits
 * one whose push has arrived, and the id of an exchange that ends. */
#define SIM_ARRIVED   (UINT64_C(1) << 62)
#define SIM_EXCHANGED (UINT64_C(1) << 63)

/* The steps of its next order that a worker takes right after its push. */
struct sim_ahead {
    uint32_t steps;
    uint64_t samples;
    int64_t computing_ns, end_ns;
};

struct sim_worker {
    struct sim_ahead ahead;
    int64_t held_since_ns, held_ns;
    int64_t computing_ns; /* of its current iteration */
    uint32_t steps;
    uint64_t samples; /* of its current iteration */
    uint64_t carried; /* samples of LOCAL work in its model */
    uint64_t push_bytes, pull_bytes;
    int64_t ordered_ns; /* when its order left the server */
    double begin;       /* of its push */
    int64_t gone_ns;    /* when it was lost; 0: it was not */
    bool idle;          /* it found no mini-batch */
    bool has_copy;      /* of the parameters, so that pulls can be compressed */
    bool is_local;      /* its order is LOCAL */
    bool is_mixed;      /* its next order brings the server's part of a MIX */
};

/* What a worker sends and receives in exchanges. */
struct sim_peer {
    uint64_t in, out; /* bytes of the current one */
    uint64_t takers,
        known; /* hash of the takers of this one; of its last packed one */
};

/* One model of the job.  The first members are as in struct sim_config, and
 * take the place of these. */
struct sim_model {
    struct learner *learner;
    uint32_t batch;
    double unit_ns;
    uint64_t push_bytes, pull_bytes;
    struct codecs codecs;
    size_t n_floats, n_params; /* of the vector that the codecs are for */
    struct spread spread;      /* measured only in a job with "models" */
};

struct sim {
    const struct sim_config *c;
    struct sim_model *models; /* [n_models] */
    uint32_t n_models;
    struct sim_model *model; /* that the current event or action is about */
    struct policy_host *host;
    struct policy_host_driver driver; /* of a job with stages or "models" */
    struct time_queue queue;
    struct sim_worker *worker;
    int64_t now_ns;         /* of the current event */
    int64_t server_free_ns; /* the coordinator applies updates until then */
    int64_t in_free_ns, out_free_ns; /* when its links are free */
    int64_t timer_ns;
    uint64_t left;       /* samples not handed out */
    uint64_t carried;    /* samples, of all workers */
    uint64_t n_returned; /* returned since idle workers last joined */
    uint32_t n_idle;
    bool *has_happened; /* [n_losses]: it has happened */
    struct sim_result *r;
    struct sim_peer *peer; /* [n]; NULL: the policy is not decentralized */
    struct epoch_timer snapshots;
    bool has_final; /* snapshot: all workers had left */
};

extern const struct policy_host_driver sim_driver; /* ctx: struct sim */

/* Adds times, up to SPEED_MAX_NS, where the simulation fails. */
int64_t sim_later(int64_t t, int64_t by_ns);
/* Arrival time of a transfer of a worker over a link of the coordinator, begun
 * at t. */
int64_t sim_transfer(const struct sim *s, uint32_t worker, int64_t *link_free,
                     int64_t t, uint64_t bytes);
/* The unit of the speeds' numbers. */
double sim_get_unit_ns(const struct sim *s);
/* The worker's model is lost or overwritten. */
int sim_forget(struct sim *s, uint32_t worker, struct err *err);
/* What it carries is done. */
void sim_collect(struct sim *s, uint32_t worker);

/* sim_bytes.c */
/* job: has the codecs of a model without a learner; may be NULL. */
int sim_init_codecs(struct sim_model *m, const struct job *job,
                    struct err *err);
/* These return the bytes of the whole network's parameters for an order, and of
 * the push that answers it. */
uint64_t sim_count_pulled(const struct sim *s, const struct sim_worker *w,
                          const struct policy_host_release *how);
uint64_t sim_count_pushed(const struct sim *s,
                          const struct policy_host_release *how);
/* The worker has pulled the parameters for this order. */
void sim_note_pull(const struct sim *s, struct sim_worker *w,
                   const struct policy_host_release *how);

/* sim_stages.c: gives the host the passes of a job with stages, and a driver
 * for them. */
int sim_init_stages(struct sim *s, struct policy_host_config *hc,
                    struct err *err);

/* sim_models.c: fills s->models, but for their codecs.  For a job with "models"
 * it also gives the host their tasks, and a driver for them. */
int sim_open_models(struct sim *s, struct policy_host_config *hc,
                    struct err *err);
void sim_close_models(struct sim *s);
/* The next event is about this worker.  Without "models" this function and the
 * two below do nothing. */
void sim_turn_to(struct sim *s, uint32_t worker);
bool sim_has_ready_model(const struct sim *s, uint32_t worker);
/* The worker's push has arrived. */
int sim_measure_spread(struct sim *s, uint32_t worker, double *spread,
                       struct err *err);

/* sim_peers.c */
int sim_init_peers(struct sim *s, struct err *err);
int sim_start_exchange(void *ctx, struct exchange *x, struct err *err);
int sim_end_exchange(struct sim *s, uint64_t id, int64_t at_ns,
                     struct err *err);
/* After each event: asks for a snapshot if one is due. */
int sim_ask_snapshot(struct sim *s, struct err *err);

#endif
