/* SPDX-License-Identifier: Apache-2.0 */
/* Decentralized SGD in rounds: after its t-th order a worker averages with its
 * neighbours in the t-th graph of a topology.
 *
 *   gossip.c   the plugin: options and promises
 *   meet.c     when a group mixes: who is at which step, and waits for whom
 *   mix.c      how it mixes: edges, weights and ranges */
#ifndef EBSP_PLUGINS_GOSSIP_H
#define EBSP_PLUGINS_GOSSIP_H

#include "common/peers.h"
#include "topology/topology.h"

/* The options; ebsp-policy-gossip(7) describes them. */
struct gossip_options {
    enum topology_kind kind;
    bool is_hypercube, overlap;
    uint32_t degree;
    double shrink, share, merge_from, merge_to, consensus, consensus_min;
    double control, loss, late, packed;
};

struct gossip_worker {
    uint64_t step; /* of its next mix */
    uint32_t position;
    bool has_position;
    bool is_ready;  /* its model waits for that mix */
    bool has_push;  /* overlap: its next push waits, too */
    bool is_due;    /* it is in `due` */
    bool is_member; /* of the mix whose edges are being made */
    double length;  /* how far its last order moved the model */
};

/* Workers that mix now. */
struct gossip_group {
    struct topology graph;
    const uint32_t *rank;        /* of each position of the graph */
    struct topology_set members; /* positions */
    bool is_mean;                /* as topology_group says */
    bool is_merge;               /* no option weakens it */
};

struct gossip {
    const struct ebsp_host *host;
    struct gossip_options o;
    struct peers peers;
    struct gossip_worker *worker;
    uint64_t seed;
    uint64_t max_gap;      /* the promise; 0: none */
    double epochs;         /* at the last push */
    double lr, largest_lr; /* at the last push; the largest so far */
    bool has_checked_rate; /* whether it falls, which consensus needs */

    uint32_t *rank; /* of each position */
    uint32_t n_positions;
    uint64_t slowest;   /* the least step of those that will mix again */
    uint32_t n_slowest; /* workers at that step */
    uint32_t n_ready;
    uint32_t n_awaited; /* present, but not ready */
    uint32_t *due;      /* workers whose group may be complete */
    uint32_t n_due;

    bool is_merging;  /* between merge_from and merge_to */
    uint64_t turn;    /* mixes of everybody so far */
    uint32_t n_tries; /* control: those of this step; above 0: MIXED is due */

    /* room for one mix; [max_workers], but the edges grow */
    uint32_t *everybody, *members, *from;
    double *weight;
    struct ebsp_edge *edge;
    size_t n_edges, cap_edges;
};

/* True if each mix waits for everybody. */
static inline bool
gossip_joins_all(const struct gossip_options *o)
{
    return topology_joins_all(o->kind) || o->control > 0;
}

int32_t gossip_meet(struct gossip *s, const struct ebsp_event *e);

/* Orders the part of a mix that comes before the next orders of its members. */
int32_t gossip_mix(struct gossip *s, const struct gossip_group *g,
                   uint32_t flags);
/* Orders the rest of the mix that gossip_mix has begun. */
int32_t gossip_mix_late(struct gossip *s, const struct gossip_group *g);

#endif
