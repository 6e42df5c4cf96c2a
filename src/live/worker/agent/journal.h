/* SPDX-License-Identifier: Apache-2.0 */
/* Passes a program's writes and reads of the journal to the coordinator.
 *
 * A write that is lost with a connection would leave a gap, behind which no
 * other counts.  So the agent keeps each one until the coordinator has taken
 * it, and repeats the rest first of all over the next connection. */
#ifndef EBSP_LIVE_WORKER_AGENT_JOURNAL_H
#define EBSP_LIVE_WORKER_AGENT_JOURNAL_H

#include "net/wire/msg_program.h"

struct agent;
struct kept_write;
struct worker;

struct agent_journal {
    struct kept_write *oldest, *newest;
    uint64_t n_writes;
    struct msg_journal read; /* the last one */
    bool is_reading;         /* the program waits for its answer on `fd` */
    int fd;
};

/* Handles the packets WRITE_JOURNAL and READ_JOURNAL of n bytes. */
int agent_journal_on_packet(struct agent *a, size_t n, struct err *err);
/* An entry of struct worker_frame. */
int agent_on_journal(struct worker *w, const struct frame_head *h,
                     const void *body, struct err *err);
/* There is a new connection. */
void agent_journal_repeat(const struct agent *a);
/* No coordinator will answer the read that waits, if one does. */
void agent_journal_end_read(struct agent_journal *j);
void agent_journal_release(struct agent_journal *j);

#endif
