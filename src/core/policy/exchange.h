/* SPDX-License-Identifier: Apache-2.0 */
/* An exchange: a MIX of a decentralized policy, whose models travel between
 * workers, or to the server for a snapshot.  Unlike a mix through the server
 * (mix.h) it takes time, and only its members wait for it. */
#ifndef EBSP_CORE_POLICY_EXCHANGE_H
#define EBSP_CORE_POLICY_EXCHANGE_H

#include <ebsp/policy.h>

struct err;

struct exchange_member {
    uint32_t worker;
    size_t first, n; /* its row in `edge`; n 0: it has none */
    bool is_lost;    /* it left before the end */
    bool is_blank;   /* it had no model at the start */
    /* What is left of the edges; set by exchange_resolve. */
    bool gives; /* its model flows into another one */
    bool takes; /* its model is written */
    bool keeps; /* its model is not written, or is a part of its new one */
};

struct exchange {
    uint64_t id;       /* from 1 */
    uint32_t flags;    /* EBSP_MIX_* */
    double rate;       /* how far models move towards their sums */
    double begin, end; /* shares of the vector */
    bool is_group;     /* all members have the same row */
    bool is_snapshot;  /* the one row is the server's */
    bool keeps_mean;   /* the policy has promised it */
    /* At its start; it grows with each fault that changes the sum of all
     * models. */
    uint32_t generation;
    struct ebsp_edge *edge; /* by `to`, then by `from` */
    size_t n_edges;
    struct exchange_member *member; /* by rank */
    size_t n;
    struct ebsp_edge *cut; /* pairs whose connection broke; no weights */
    size_t n_cut;
    struct ebsp_edge *row; /* [n], see exchange_make_row */

    /* The driver's. */
    uint32_t n_tries;
    size_t n_owed; /* answers of members */
    int64_t began_ns, ends_ns;
    uint64_t bytes;
    double distance; /* as MIXED tells it */

    /* The host's. */
    uint64_t cookie;
    size_t n_busy; /* members with earlier commands; 0: it has started */
    struct exchange *before, *next;
};

/* Makes an exchange from the edges, flags, weight, range and cookie of a MIX.
 * Fails with ERR_POLICY, which says what is wrong with them. */
struct exchange *exchange_new(const struct ebsp_action *mix, struct err *err);
void exchange_free(struct exchange *x);

/* NULL: the worker is no member. */
struct exchange_member *exchange_find(const struct exchange *x,
                                      uint32_t worker);
/* Takes out the edges between two members, in both directions. */
int exchange_cut(struct exchange *x, uint32_t a, uint32_t b, struct err *err);
bool exchange_is_cut(const struct exchange *x, uint32_t a, uint32_t b);
bool exchange_has_loss(const struct exchange *x);
/* Call it after a change of is_lost or is_blank, and after a cut. */
void exchange_resolve(struct exchange *x);

/* Fills x->row with the edges in effect into a member, or into the server
 * (NULL), and returns their number.  The weight of a cut edge stays with the
 * receiver, which keeps the mean of symmetric rows.  Without an edge from a
 * lost or blank member the row is divided by what is left of it. */
size_t exchange_make_row(struct exchange *x, const struct exchange_member *to);
/* A member whose row cuts have emptied: it lacks the model that was to replace
 * its own.  NULL: there is none. */
const struct exchange_member *exchange_find_stranded(const struct exchange *x);
/* Do all members have one sum, of more than two models?  Then each adds up a
 * part of it for all. */
bool exchange_is_split(const struct exchange *x);

/* Sets x->distance from the sum of the squares of how far the models moved. */
void exchange_set_distance(struct exchange *x, double squares);

/* How much of the time since `since_ns` it has been under way.  For a held
 * member that is transfer, and no wait. */
static inline int64_t
exchange_get_overlap_ns(const struct exchange *x, int64_t since_ns,
                        int64_t now_ns)
{
    return now_ns - (since_ns > x->began_ns ? since_ns : x->began_ns);
}

static inline bool
exchange_is_whole(const struct exchange *x)
{
    return x->begin == 0 && x->end == 1;
}

#endif
