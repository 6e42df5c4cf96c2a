/* SPDX-License-Identifier: Apache-2.0 */
/* The first exchange between a worker process and the process that started
 * it. */
#ifndef EBSP_LIVE_WORKER_HANDSHAKE_H
#define EBSP_LIVE_WORKER_HANDSHAKE_H

struct err;
struct join;

/* Asks the kernel to kill this process when its parent ends: the coordinator,
 * or sshd's process of the session.  A running worker notices the end of its
 * stdin anyway; one that is stopped (SIGSTOP) or stuck would stay for ever.
 *
 * The kernel does not report a parent that has ended before this call; then
 * worker_handshake finds stdin closed and fails. */
int worker_die_with_parent(struct err *err);

/* Writes "ebsp-worker PROTOCOL VERSION" (wire/join.h) to stdout, then reads the
 * join from stdin, and nothing beyond it.  After 0 the caller releases it with
 * join_release.  Fails when nothing comes for JOIN_INPUT_S. */
int worker_handshake(struct join *j, struct err *err);
/* For a session without a join: reads the line of JOIN_ECHO from stdin, with
 * the same time limit, and prints it. */
int worker_echo(struct err *err);

#endif
