/* SPDX-License-Identifier: Apache-2.0 */
/* The agent's part in main_process_first (python/ebsp/_turns.py), until its
 * program connects.  From then on the program itself reports where it is. */
#ifndef EBSP_LIVE_WORKER_AGENT_TURNS_H
#define EBSP_LIVE_WORKER_AGENT_TURNS_H

#include "net/io/loop.h"
#include "net/wire/msg_wait.h"

struct conn;
struct join;

/* A run goes on without either socket; its descriptor is then -1. */
struct turns {
    int first_fd; /* the other scripts let this one go first while it is open */
    int fd;       /* here the script says at which block it is */
    uv_poll_t poll;
    struct msg_wait place; /* the text is empty outside of a block */
};

#define TURNS_INIT ((struct turns){.first_fd = -1, .fd = -1})

/* Comes after the fork of the program, which must not inherit the sockets. */
void turns_open(struct turns *t, const struct join *j);
void turns_listen(struct turns *t, uv_loop_t *loop);
/* Repeats to the coordinator what the script has said last. */
void turns_tell(const struct turns *t, struct conn *up);
/* This may be repeated.  After turns_listen the loop has to run once more. */
void turns_close(struct turns *t);

#endif
