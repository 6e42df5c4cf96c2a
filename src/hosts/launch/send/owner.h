/* SPDX-License-Identifier: Apache-2.0 */
/* The process to which a copy of a folder belongs: a coordinator, its
 * supervisor, or a command such as ebsp check.  It owns the copy for as long as
 * it lives, whatever happens to its ssh.  Only its own machine can tell whether
 * it does, so a host asks the next command that comes. */
#ifndef EBSP_HOSTS_LAUNCH_SEND_OWNER_H
#define EBSP_HOSTS_LAUNCH_SEND_OWNER_H

#include <limits.h>
#include <stdint.h>
#include <sys/types.h>

struct buf;
struct err;
struct rd;

struct send_owner {
    uint64_t machine; /* a hash that a reboot does not change */
    uint64_t pids;    /* a hash of the running kernel and the pid namespace */
    uint64_t start;   /* of the process, in ticks since the boot */
    uint32_t pid;     /* 0: there is no owner */
    char host[HOST_NAME_MAX + 1];
};

enum send_life { SEND_UNKNOWN, SEND_ALIVE, SEND_ENDED };

/* For a process of this machine. */
struct send_owner send_owner_describe(pid_t pid);
/* Returns a number that no other process of any machine has. */
uint64_t send_owner_get_id(const struct send_owner *o);
void send_owner_encode(const struct send_owner *o, struct buf *to);
void send_owner_decode(struct send_owner *o, struct rd *r);

/* A question is a block with an owner, and its answer a block of one byte.  An
 * empty block ends the questions. */
enum send_life send_owner_ask(const struct send_owner *o, int in, int out);
int send_owner_answer_all(int from, int to, struct err *err);

#endif
