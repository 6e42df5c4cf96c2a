/* SPDX-License-Identifier: Apache-2.0 */
/* Passes on what the processes of a program find out about their host
 * (python/ebsp/_host).  They write lines to a pipe of the agent, which they
 * open by its name in /proc.  So it also serves a process whose output goes to
 * a file, and one that fails before it has joined.  hosts/cluster/findings.h
 * lists the lines. */
#ifndef EBSP_LIVE_WORKER_AGENT_FINDINGS_H
#define EBSP_LIVE_WORKER_AGENT_FINDINGS_H

#include "net/io/loop.h"

#include <limits.h>
#include <stddef.h>

struct err;
struct program;

struct agent_findings {
    int pipe[2];
    uv_poll_t poll;
    char text[2 * PIPE_BUF]; /* begins with a line that is not complete yet */
    size_t len;
};

void agent_findings_init(struct agent_findings *f);
/* Tells the program of the pipe, and of the user's variables that it lacks. So
 * its environment has to be complete.  `env`: see job/program_env.h. */
int agent_findings_open(struct agent_findings *f, const struct program *p,
                        const char *env, struct err *err);
void agent_findings_listen(struct agent_findings *f, uv_loop_t *loop);
/* Passes on the lines that are in the pipe. */
void agent_findings_read(struct agent_findings *f);
/* For a program that has failed before it has joined: reports each word of its
 * command that is no file here. */
void agent_findings_tell_words(const struct program *p);
/* Call it after the handle `poll` has been closed. */
void agent_findings_release(struct agent_findings *f);

#endif
