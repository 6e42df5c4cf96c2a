/* SPDX-License-Identifier: Apache-2.0 */
/* The process of `ebsp train`: this executable, with a marker in its
 * environment that all its descendants inherit. */
#ifndef EBSP_HOSTS_LAUNCH_TRAIN_PROCESS_H
#define EBSP_HOSTS_LAUNCH_TRAIN_PROCESS_H

#include <stddef.h>
#include <sys/types.h>

struct err;

struct train_process {
    char marker[48]; /* EBSP_CHAOS=... */
    pid_t pid;
    int nice;    /* priority of this process before train_process_start */
    int signals; /* signalfd: SIGCHLD and signals that end a run */
    int output;  /* file for its output; -1: it prints itself */
    bool ended;
    int status; /* exit status, 128 + signal */
    int signum; /* first signal that this process got to end the run */
};

#define TRAIN_PROCESS_INIT                                                     \
    {                                                                          \
        .signals = -1, .output = -1                                            \
    }

/* Starts it in a process group of its own: it gets Ctrl-C from this process,
 * and SIGTERM when this process dies. */
int train_process_start(struct train_process *c, const char *const *argv,
                        bool verbose, struct err *err);
/* Handles signals that have arrived: sends them to the run, or notes its
 * end. */
void train_process_forward_signals(struct train_process *c);
/* Waits until it has ended. */
void train_process_wait(struct train_process *c);
/* Kills it and all its descendants. */
void train_process_destroy(struct train_process *c);
/* Copies the last bytes that it has printed, as text for the user. */
void train_process_get_output(const struct train_process *c, char *to,
                              size_t cap);
/* Restores signals and priority. */
void train_process_release(struct train_process *c);

#endif
