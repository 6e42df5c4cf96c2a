/* SPDX-License-Identifier: Apache-2.0 */
/* How a state passes between a program in lockstep and its agent.  A program
 * may fill and map the blob itself.  For one that has its values in the push
 * and wants them in the sum, the agent copies. */
#ifndef EBSP_LIVE_WORKER_AGENT_STATES_H
#define EBSP_LIVE_WORKER_AGENT_STATES_H

#include "core/checkpoint/program_state.h"

struct agent;
struct msg_collect;

/* Answers the packet STATE of n bytes. */
int states_on_packet(struct agent *a, size_t n, struct err *err);
/* If the lead's call gives a state, this names its blob in place of the note.
 */
int states_give(struct agent *a, struct msg_collect *m, bool leads,
                const char *note, struct err *err);
/* Checks the state of a result.  Returns its descriptor, which stays the
 * agent's, or -1. */
int states_take(const struct agent *a, struct program_state *s,
                struct err *err);
/* Copies its values as float32 into the vector that the worker pulls into. */
void states_copy_values(const struct agent *a, const struct program_state *s);
void states_copy_note(const struct agent *a, const struct program_state *s,
                      char *to);

#endif
