/* SPDX-License-Identifier: Apache-2.0 */
/* The parameter store: the global parameters, their version, the accumulator
 * and the optimizer.  All calls come from one thread.
 *
 * Parameters are published as reference-counted vectors: a vector that is being
 * sent, computed on, evaluated or saved never changes; an update writes in
 * place when only the store refers to the vector, into a spare one otherwise.
 *
 * An update is one pass over memory, block by block in the cache and in several
 * threads: it reads contributions where the workers have written them.  Every
 * element goes through the same operations in the same order however the work
 * is divided, so the bits do not depend on it. */
#ifndef EBSP_CORE_STORE_STORE_H
#define EBSP_CORE_STORE_STORE_H

#include "nn/optim.h"

#include <stdint.h>

struct aggregate;
struct err;
struct msg_setting;
struct piece;
struct store;

#define STORE_PRIVATE UINT32_MAX

/* A published state of the parameters. */
struct params {
    float *v; /* segtab.n_floats */
    uint64_t version;
    uint64_t *sum; /* wire_hash of each piece (wire/pieces.h) */
    size_t n_sums; /* pieces whose hash is known, from the first on */
    uint32_t refs;
    uint32_t slot;       /* slot in the shared memory, or STORE_PRIVATE */
    struct store *store; /* owner */
    struct params *next; /* spare list */
};

struct store_options {
    /* At most this many published vectors lie in memory that other processes
     * can read; more are private, as are all where the system has no such
     * memory (store_get_fd).  0: none is shared. */
    uint32_t n_slots;
    const int *reserved; /* of shm_reserve, for them, taken over; or NULL */
    unsigned threads;    /* threads of an update; 0 counts as 1 */
    /* The numbers are in the parameter servers: this store counts updates
     * without computing them, and its own numbers stay as store_edit set
     * them. */
    bool is_remote;
    /* The square of a norm is added up range by range (nn/range.h), as so many
     * parameter servers do it.  0 counts as 1. */
    uint32_t n_ranges;
};

/* Threads for an update of n_floats on this machine: a small update ends before
 * another thread is awake. */
unsigned store_choose_threads(size_t n_floats);

/* Table and configuration are borrowed.  The parameters are zero until
 * store_edit sets them. */
struct store *store_new(const struct segtab *t, const struct optim_config *o,
                        const struct store_options *options, struct err *err);
void store_free(struct store *s);

/* From now on this optimizer acts on each update by deltas or models; nothing
 * happens if its lr is 0. */
int store_set_outer(struct store *s, const struct optim_config *c,
                    struct err *err);
struct optim *store_get_outer(struct store *s); /* NULL: none */

/* The planes of the optimizer, then those of the outer one, then the centre of
 * clipping. */
struct store_plane {
    char name[32];    /* "momentum", "outer_momentum" */
    float *v;         /* segtab.n_floats */
    bool is_optional; /* a run can go on with zeros in its place */
};
int store_count_planes(const struct store *s);
struct store_plane store_get_plane(struct store *s, int i);

/* The parameters, to set initial values or load a checkpoint; only before the
 * first reference is taken. */
float *store_edit(struct store *s);
struct optim *store_get_optim(struct store *s);
/* The settings of a group of a program's optimizer, as messages have them. */
struct msg_setting store_get_setting(struct store *s, uint32_t group);
void store_set_setting(struct store *s, uint32_t group,
                       const struct msg_setting *m);
void store_set_version(struct store *s, uint64_t version);
uint64_t store_get_version(const struct store *s);

/* Replaces the numbers of the parameters, and keeps their version. */
int store_replace(struct store *s, const float *v, struct err *err);

/* The current parameters; release them with store_unref. */
struct params *store_ref(struct store *s);
/* A further reference to parameters that the caller has one to. */
struct params *store_ref_again(struct params *p);
void store_unref(struct params *p);
/* The current parameters without a reference, valid until the next commit. */
const float *store_peek(const struct store *s);

/* The descriptor of the shared memory, for workers to inherit; -1: there is
 * none.  A slot begins every shm_stride(bytes of a vector). */
int store_get_fd(const struct store *s);

/* wire_hash of a piece of published parameters, computed once for all
 * receivers.  All receivers use the same pieces, and ask for them in order. */
uint64_t store_get_sum(struct params *p, const struct piece *x);

bool store_is_remote(const struct store *s);
/* A vector without numbers, for the current version of a remote store: the
 * caller fills it from the parameter servers.  NULL: out of memory. */
struct params *store_alloc_params(struct store *s);
/* Makes a remote store an ordinary one.  The caller has put the numbers into
 * store_edit and the planes of the optimizer. */
void store_make_local(struct store *s);

/* accumulator += weight * push; kind is EBSP_PUSH_*, a DELTA maybe with
 * EBSP_RELEASE_LEVELS; kinds do not mix.  The push is read at the commit: it
 * must not change until then, or until store_flush_push. */
int store_add(struct store *s, const float *push, uint32_t kind, double weight,
              struct err *err);
/* store_add_from is store_add for the push of a worker, which its vote names.
 */
int store_add_from(struct store *s, uint32_t rank, const float *push,
                   uint32_t kind, double weight, struct err *err);
/* store_add_part is store_add for a push that covers only a part of the vector.
 * It reads the push at once, and uses its floats first .. end - 1. place[i] is
 * the index in the vector that float i belongs to, or an index beyond the
 * vector. With place NULL that index is i + offset. */
struct store_part {
    size_t first, end;
    const uint32_t *place;
    size_t offset;
};
int store_add_part(struct store *s, const float *push,
                   const struct store_part *part, uint32_t kind, double weight,
                   struct err *err);
/* Makes each number of the accumulator the mean of the pushes that cover it.
 * The commit then leaves alone what none covers, and moves the parameters by
 * its weight towards a mean of models. */
int store_average(struct store *s, struct err *err);
/* Divides each tensor of an accumulator of gradients by the share of all rounds
 * so far that have covered it.  This call counts for so many rounds, of which
 * the accumulator has the last.  Call it before store_average. */
int store_debias(struct store *s, uint32_t rounds, struct err *err);
/* Call it before this memory is used for something else: if it was added, it is
 * read now. */
int store_flush_push(struct store *s, const float *push, struct err *err);
/* The sum of the weights of all added pushes. */
double store_get_weight(const struct store *s);
/* One update with weight * accumulator, which is then empty. gradient: one
 * optimizer step at learning rate lr (statistics move by the weighted mean of
 * the pushes); delta: parameters += weight * sum; model: parameters = weight *
 * sum.  For these two lr is the mean rate of the local steps. */
int store_commit(struct store *s, double weight, double lr, struct err *err);
/* Like store_commit, but without the outer optimizer. */
int store_commit_plain(struct store *s, double weight, double lr,
                       struct err *err);
/* Does the next commit clip by the norm of the accumulator? */
bool store_needs_norm(const struct store *s);
/* The two halves of such a commit, for a store that has only a range of the
 * vector.  The first gives the square of the norm of its part of weight *
 * accumulator.  The second takes the norm of all parts. */
int store_measure(struct store *s, double weight, double *square,
                  struct err *err);
int store_commit_measured(struct store *s, double norm, double lr,
                          struct err *err);
/* Empties the accumulator. */
void store_discard(struct store *s);

/* aggregate.c: updates that are no weighted sum. */
/* Call it before the first push.  Unless the type is the mean, the store then
 * keeps pushes apart, and takes no parts. */
int store_set_aggregate(struct store *s, const struct aggregate *config,
                        struct err *err);
/* Call it before each commit.  It replaces the pushes by their aggregate, times
 * the sum of their weights. */
int store_aggregate(struct store *s, struct err *err);
struct store_vote {
    uint32_t rank; /* UINT32_MAX: the push is from store_add */
    /* Its distance from the aggregate, divided by the median of these. */
    double suspicion;
};
/* Returns the pushes of the last aggregate; the mean has none. */
const struct store_vote *store_get_votes(const struct store *s, size_t *n);

#endif
