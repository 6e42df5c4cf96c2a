/* SPDX-License-Identifier: Apache-2.0 */
/* The two placements with parameter servers, each of which has one range of the
 * vector.  The ledger's store is remote: it counts, but has no numbers.
 *   placement.c       the servers hold the parameters, and get the policy's
 *                     actions
 *   gather.c          fetches their numbers
 *   lockstep.c        the servers add up the pushes of programs in lockstep
 *   processes.c       the entries that both tables have
 *   missing.c         servers that the coordinator or a worker does not hear
 *   param_servers*.c  the connections to the servers */
#ifndef EBSP_LIVE_COORDINATOR_SERVERS_SERVERS_H
#define EBSP_LIVE_COORDINATOR_SERVERS_SERVERS_H

#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/servers/param_servers.h"

/* What a worker has said in MISSING. */
struct slot_missing {
    int64_t reported_ns;
    int64_t since_ns[WIRE_MAX_SERVERS]; /* 0: it hears that server */
};

/* missing.c */
extern const struct slot_frame servers_frames[];
void servers_check_missing(struct coordinator *co, int64_t now_ns);

/* processes.c */
int servers_open(struct coordinator *co, const struct param_servers_handlers *h,
                 struct err *err);
/* Tells the connected workers where the servers are, once these are ready. */
void servers_announce_all(struct coordinator *co);
/* An entry of struct param_servers_handlers: ends the session. */
void servers_on_lost(void *ctx, uint32_t k, const struct err *why);
/* Divides the tensors among the servers. */
int servers_assign(struct coordinator *co, struct err *err);
/* These are entries of struct placement_ops. */
extern const struct server_ops servers_processes;
void servers_announce(struct worker_slot *w);
void servers_on_failure(struct coordinator *co, const struct err *why);
void servers_on_over(struct coordinator *co);
void servers_release(struct coordinator *co);
void servers_add_sums(const struct coordinator *co,
                      struct checkpoint_state *st);

/* gather.c: these are entries of struct placement_ops. */
int servers_evaluate(struct trained_model *m, bool is_final, struct err *err);
int servers_save(struct trained_model *m, struct snapshot *snapshot,
                 bool is_final, struct err *err);
bool servers_on_ending(struct coordinator *co);

#endif
