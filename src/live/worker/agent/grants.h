/* SPDX-License-Identifier: Apache-2.0 */
/* The agent's part in planned windows: it passes on what the program tells of
 * its passes, and hands it the coordinator's grants.
 *
 * To emulate a slower machine it holds the end of a pass back, and reads no
 * further packet meanwhile.  So all that the agent sees, and all times that it
 * measures, are those of the emulated machine. */
#ifndef EBSP_LIVE_WORKER_AGENT_GRANTS_H
#define EBSP_LIVE_WORKER_AGENT_GRANTS_H

#include "base/buf.h"
#include "client/packet.h"
#include "net/wire/msg_windows.h"

struct agent;
struct call_times;

struct grants {
    struct agent *agent;
    struct call_times *times;

    struct packet_passes told; /* the program's last packet */
    struct buf passes;         /* struct ebsp_pass[] that are not sent yet */
    bool is_cut_off; /* the coordinator has missed a part of this window */
    bool is_closed;
    uint64_t n_granted;    /* in this window */
    int64_t idle_since_ns; /* 0: the program does not wait */

    struct msg_grant last;
    int64_t came_ns;   /* that grant; 0: not over this connection */
    struct buf unsent; /* struct packet_grant[] for which the socket is full */

    struct {
        bool is_holding;
        uint64_t n_passes, most_samples;
        int64_t began_ns; /* the pass under way, on the emulated machine */
        int64_t told_ns;  /* and by the program's clock */
    } emulation;
};

void grants_init(struct grants *g, struct agent *a, struct call_times *times);
void grants_release(struct grants *g);

/* Handles the packet PASSES of n bytes.  Unless the coordinator `may_hear` of
 * it, the program gets no more grants in this window.  If emulation.is_holding
 * afterwards, grants_end_hold is due at the end of the agent's `timing`. */
int grants_on_passes(struct grants *g, size_t n, bool may_hear,
                     struct err *err);
void grants_end_hold(struct grants *g, double slowness);
/* Handles the packet IDLE of n bytes. */
void grants_on_idle(struct grants *g, size_t n);
/* The program has shown that it does not wait. */
void grants_end_wait(struct grants *g);

int grants_on_grant(struct grants *g, const void *body, size_t n,
                    struct err *err);
/* The coordinator will hear no more of this window. */
void grants_cut_off(struct grants *g);

#endif
