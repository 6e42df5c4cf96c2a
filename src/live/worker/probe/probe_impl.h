/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of a probe share: probe.c (questions and output),
 * machine.c, program.c, speed.c and link.c (answers). */
#ifndef EBSP_LIVE_WORKER_PROBE_PROBE_IMPL_H
#define EBSP_LIVE_WORKER_PROBE_PROBE_IMPL_H

#include "base/err.h"
#include "net/io/loop.h"
#include "net/wire/join.h"

/* Prints a line of an answer. A failure is ignored: if the reader is gone,
 * stdin ends, too, and with it the probe. */
void probe_print(const char *key, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* Ends an answer. */
void probe_done(const char *question);
void probe_failed(const char *question, const struct err *why);

/* ---- machine.c ----------------------------------------------------------- */

void probe_machine(const struct join *j);

/* ---- program.c ----------------------------------------------------------- */

int probe_program(const struct join *j, bool can_trainer_join, struct err *err);
int probe_gpus(const struct join *j, struct err *err);

/* ---- speed.c: data and computing ----------------------------------------- */

struct speed_probe;
struct speed_probe *speed_probe_new(const struct join *j, struct err *err);
void speed_probe_free(struct speed_probe *s);
int speed_probe_open_data(struct speed_probe *s, struct err *err);
int speed_probe_run(struct speed_probe *s, struct err *err);

/* ---- link.c: answers later, from the loop -------------------------------- */

struct links;
struct links *links_new(uv_loop_t *loop, const struct join *j, struct err *err);
void links_listen(struct links *l, const char *args);
void links_connect(struct links *l, const char *args);
/* "K ADDRESS PORT HOW": finds out whether a connection is possible, without
 * measuring it.  Several may run at the same time.  The answer ends with "done
 * reach:K", or "failed". */
void links_reach(struct links *l, const char *args);
/* Closes what is open on the loop. */
void links_close(struct links *l);
void links_free(struct links *l); /* after the loop has ended */

#endif
