/* SPDX-License-Identifier: Apache-2.0 */
/* Private to the library: the kinds with small groups.  Each function appends
 * the group of position i. */
#ifndef EBSP_PLUGINS_TOPOLOGY_GROUPS_H
#define EBSP_PLUGINS_TOPOLOGY_GROUPS_H

#include "topology.h"

static inline void
set_add(struct topology_set *s, uint32_t position)
{
    s->at[s->n++] = position;
}

/* Returns 0 for a plain mean.  Else the group is a star around its first
 * member, and this is the weight of its edges, both ways. */
double base_group(const struct topology *t, uint32_t i, struct topology_set *g);
void random_pair(const struct topology *t, uint32_t i, struct topology_set *g);
/* For TOPOLOGY_PULL: adds to g the chain around position i, in which each
 * position takes from the next. */
void random_chain(const struct topology *t, uint32_t i, struct topology_set *g);
/* For TOPOLOGY_PULL: returns the position that i takes from, or i if it takes
 * from none. */
uint32_t random_giver(const struct topology *t, uint32_t i);

#endif
