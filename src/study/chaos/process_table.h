/* SPDX-License-Identifier: Apache-2.0 */
/* The state of every process of a run, from its events (ebsp-run(5)). */
#ifndef EBSP_STUDY_CHAOS_PROCESS_TABLE_H
#define EBSP_STUDY_CHAOS_PROCESS_TABLE_H

#include "core/rundir/event.h"
#include "study/chaos/script.h"

#include <sys/types.h>

struct err;

/* One rank. */
struct process {
    bool exists;    /* a process is starting or running */
    bool connected; /* according to the events */
    bool has_state; /* false: it is disconnected or gone */
    enum chaos_state state;
    uint64_t spawned; /* number of its start: later ones are higher */
    pid_t pid;        /* 0: not known yet */
    bool is_remote;   /* it runs on another host */
};

struct process_table {
    struct process *rank;
    uint32_t n;
    uint64_t spawned;
    uint32_t sessions; /* how often the coordinator was started */
    bool has_peers;    /* the policy is decentralized */
    bool starting;
    bool training;          /* between start and end */
    uint32_t checkpointing; /* checkpoints being written */
    uint32_t evaluating;
    bool ending, over;
    char host[256]; /* name of this machine in the events; "": unknown */
};

/* A process has entered a state; rank: 0 for the coordinator. */
typedef void process_table_enter_fn(void *ctx, enum chaos_state s,
                                    uint32_t rank);

int process_table_init(struct process_table *s, struct err *err);
void process_table_release(struct process_table *s);
int process_table_take(struct process_table *s, const struct event *e,
                       process_table_enter_fn *enter, void *ctx,
                       struct err *err);
/* The coordinator was killed, and its workers end: clears the table until the
 * events of the next session. */
void process_table_clear(struct process_table *s);
/* NULL when no event had this rank. */
const struct process *process_table_get(const struct process_table *s,
                                        uint32_t rank);
/* Returns whether the process is in this state. */
bool process_table_is_in(const struct process_table *s, enum chaos_state state,
                         uint32_t rank);
uint32_t process_table_count_connected(const struct process_table *s);

#endif
