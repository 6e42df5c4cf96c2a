/* SPDX-License-Identifier: Apache-2.0 */
/* Code shared by the policies whose workers each keep a model of their own. It
 * tracks which workers have a model, gives the first orders, gives a newcomer
 * its model, and makes the mean the snapshot. */
#ifndef EBSP_PLUGINS_PEERS_H
#define EBSP_PLUGINS_PEERS_H

#include <ebsp/policy.h>

#define PEERS_NEEDS (EBSP_CAN_LOCAL_STEPS | EBSP_CAN_STAY | EBSP_CAN_PEERS)

/* The entry of the table of options that peers_init reads. */
#define PEERS_OPTION_STEPS                                                     \
    {                                                                          \
        .name = "steps", .fallback = "1",                                      \
        .help = "local steps between two mixes", .type = EBSP_OPTION_INTEGER,  \
        .minimum = 1, .maximum = 4096,                                         \
    }

struct peer {
    bool is_present;
    bool has_model;   /* also after it has finished */
    uint32_t n_tries; /* tries to give it a model since its last push */
};

struct peers {
    const struct ebsp_host *host;
    uint32_t steps;         /* of an order */
    uint32_t flags;         /* EBSP_RELEASE_* of an order, besides KEEP */
    struct peer *peer;      /* [max_workers] */
    struct ebsp_edge *edge; /* room for a snapshot */
    uint32_t n_present;
    bool is_started;
};

/* Returns false if memory runs out. Call peers_release in either case. */
bool peers_init(struct peers *p, const struct ebsp_host *host);
void peers_release(struct peers *p);
/* Does all of the above at START, JOIN, LEAVE and SNAPSHOT, in O(workers). */
int32_t peers_on_event(struct peers *p, const struct ebsp_event *e);
/* Lets a held worker go on with its model. */
int32_t peers_order(struct peers *p, uint32_t worker);

#endif
