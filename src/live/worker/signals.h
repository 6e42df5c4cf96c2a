/* SPDX-License-Identifier: Apache-2.0 */
/* How a worker or a parameter server takes the signals that end a process. */
#ifndef EBSP_LIVE_WORKER_SIGNALS_H
#define EBSP_LIVE_WORKER_SIGNALS_H

struct err;

/* The signals that stop a run end this process after JOIN_LINGER_MS
 * (wire/join.h), unless the coordinator asks it to stay. */
int worker_delay_signals(struct err *err);

/* Catches the signals that a scheduler sends before it ends a job: SIGTERM,
 * SIGINT, SIGUSR1 and SIGUSR2.  They do not end this process; each becomes a
 * line on stdout (JOIN_SIGNAL), so that the coordinator can save a checkpoint
 * while its workers and parameter servers still run. */
int worker_pass_signals_on(struct err *err);

/* Has the coordinator been signalled, so that it ends this worker in order? */
bool worker_must_stay(void);
/* Has the same effect as that signal of the coordinator. */
void worker_stay(void);

/* While this is on, SIGTERM and SIGINT do not end the process.  The second
 * function tells whether one of them has come meanwhile. */
void worker_divert_signals(bool is_on);
bool worker_has_diverted_signal(void);

#endif
