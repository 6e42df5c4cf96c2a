/* SPDX-License-Identifier: Apache-2.0 */
/* Some nodes of sum/node.h in one process.  Node 0 is the coordinator, and the
 * job's servers follow it.  Each other one is the member whose rank is its
 * number.  A seed chooses the order of all that they do.
 *   rig.c     their life, their plans and their pushes
 *   rounds.c  takes them through a round, and checks what they get */
#ifndef EBSP_TESTS_NODES_RIG_H
#define EBSP_TESTS_NODES_RIG_H

#include "net.h"

#include "base/os/shm.h"
#include "base/rng.h"
#include "core/job/job.h"

#define MOST_NODES 7
#define MOST_TREES 4
#define N_TENSORS  5 /* the last one is a level */
#define NO_PARENT  UINT32_MAX

struct trees {
    uint32_t number; /* grows when anything here changes */
    uint32_t n, flags, part[MOST_TREES];
    uint32_t parent[MOST_TREES][MOST_NODES];
    bool is_near[MOST_NODES]; /* to its parent, which is the same in all */
    uint32_t room;            /* of each edge between two hosts; 0: no limit */
    bool is_central;          /* the coordinator is the only root */
};

struct push {
    float *v;
    uint8_t present[N_TENSORS];
    struct sum_weights w;
};

struct round {
    struct msg_round m;
    struct push push[MOST_NODES];
    bool stands, has_sum;
    float *sum; /* as the first member has got it; 0 in absent tensors */
};

struct node {
    struct rig *rig;
    uint32_t rank, plan;
    struct sum_node *node;
    struct shm push, sums;
    bool follows_sums; /* its program reads `mapped` */
    struct shm mapped;
    uint64_t serial; /* of that */
    uint8_t precision[N_TENSORS];
    struct conn to[MOST_NODES];
    bool has_dropped[MOST_NODES];

    struct round *round; /* NULL: it is in none */
    const float *result; /* the vector that its program reads */
    float *read;         /* what that has found there, as soon as it could */
    size_t n_read[N_TENSORS];
    bool has_called, is_inherited;
};

enum fault { FAULT_NONE, FAULT_GIVE_UP, FAULT_CUT, FAULT_MEMORY };

struct rig {
    struct rng *rng;
    struct job job;
    const struct segtab *t;
    uint32_t n, first; /* nodes, and the first of them that is a member */
    struct node node[MOST_NODES];

    /* A test sets these for the next round. */
    struct trees trees;
    struct push push[MOST_NODES];
    uint32_t bits;
    bool has_floats;  /* no push is narrow */
    bool all_follow;  /* from rig_reopen on; else some programs are older */
    double tolerance; /* of each number of a sum; 0: they are not compared */

    struct round rounds[2], *round; /* the last two, and the last one */
    uint64_t n_sums;
    bool can_map, lacks_memory, has_failed;
};

/* Counts and prints what the rig has found wrong. */
extern unsigned rig_n_wrong;
void rig_demand(bool holds, const char *what);

/* rig.c */
/* `keys` are more of the job's, each followed by a comma.  Two tensors have
 * between `size` floats and twice as many. */
void rig_init(struct rig *r, struct rng *rng, uint32_t n_nodes, size_t size,
              const char *keys);
void rig_release(struct rig *r);
/* Begins another training.  can_map: neighbours can map the memory. */
void rig_reopen(struct rig *r, bool can_map);
/* With servers the trees are always their stars. */
void rig_draw_trees(struct rig *r);
/* Makes one tree.  parent: [nodes] */
void rig_set_tree(struct rig *r, const uint32_t *parent);
void rig_describe(const struct rig *r, uint32_t node, struct msg_plan *m);
/* The numbers are between -1 and 1, in the members' precisions.  is_full: each
 * has all tensors and some weight. */
void rig_draw_pushes(struct rig *r, bool is_full);
/* Returns the bytes of bulks since the last call. */
size_t rig_take_bytes(struct rig *r);

static inline uint32_t
rig_draw(const struct rig *r, size_t below)
{
    return (uint32_t)rng_below(r->rng, below);
}

/* rounds.c */
/* Returns whether the round stands.  Its frames may still be under way. */
bool rig_run(struct rig *r, enum fault fault);
/* Runs a round without a fault to its end, and returns its sum. */
const float *rig_sum(struct rig *r);
/* Runs a central round, cuts the member off from its parent once that stands,
 * and has the coordinator send the sum again.  False: the member had it. */
bool rig_sum_without_parent(struct rig *r, uint32_t member);
/* One number of a round's sum, by its formula in float64. */
double rig_get_expected(const struct rig *r, const struct round *x,
                        size_t tensor, size_t at);

#endif
