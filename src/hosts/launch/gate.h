/* SPDX-License-Identifier: Apache-2.0 */
/* Decides when ssh may log in to one host, or to one jump host, so that failed
 * logins never get this machine banned there.
 *
 * A login runs beside others only if one has succeeded since it was asked for.
 * So a refusal costs one failed login, however many workers the host has.  It
 * then bars the gate for a while. */
#ifndef EBSP_HOSTS_LAUNCH_GATE_H
#define EBSP_HOSTS_LAUNCH_GATE_H

#include "base/err.h"

#include <stdint.h>

/* The waits of gate_note_refusal and gate_note_drop, for the user. */
#define GATE_REFUSAL_WAITS "after 30 s, after 90 s, and then every 5 minutes"
#define GATE_DROP_WAITS    "every 10 s"
/* So many dropped logins in a row are no longer a coincidence. */
#define GATE_FREE_DROPS 3

struct gate {
    struct gate *next;
    unsigned n_logins; /* that are being tried */
    bool is_open;      /* several logins may be tried at the same time */
    bool has_admitted; /* a login has succeeded */
    bool may_share;    /* the next reconnection may use a master of ssh */
    unsigned n_refusals, n_drops; /* since the last success */
    int64_t barred_ns, paused_ns; /* the ends of the waits after these */
    struct err refusal;           /* the last one */
    char name[];
};

/* Adds the gate to the list if it is new.  NULL: out of memory. */
struct gate *gates_get(struct gate **first, const char *name);
void gates_free(struct gate *first);

/* Returns whether a further login has to wait for the result of another. */
static inline bool
gate_is_taken(const struct gate *g)
{
    return !g->is_open && g->n_logins > 0;
}

void gate_note_success(struct gate *g);
/* The host has refused the user's key, or ssh that of the host.  Returns
 * whether this is the first refusal since a success. */
bool gate_note_refusal(struct gate *g, const struct err *why, int64_t now);
/* sshd has closed the only connection that was trying to log in.  Returns
 * whether the pauses begin with this one. */
bool gate_note_drop(struct gate *g, int64_t now);

#endif
