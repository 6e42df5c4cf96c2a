/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by ask.c and drive.c. */
#ifndef EBSP_HOSTS_CHECK_CHECK_IMPL_H
#define EBSP_HOSTS_CHECK_CHECK_IMPL_H

#include "base/buf.h"
#include "hosts/check/check.h"
#include "hosts/check/door.h"
#include "hosts/launch/launch.h"
#include "net/io/loop.h"

enum phase { FACTS, COMPUTING, LINKS, END };

struct check_run {
    struct check *c;
    enum phase phase;
    uv_loop_t loop;
    uv_timer_t tick;
    uv_signal_t signal[3];
    struct launcher *launcher;
    struct door door; /* open while facts are gathered */
    struct buf job;   /* text of the job */
    char *data_dir;   /* --remote-data-dir, not const for struct join */
    uint8_t key[JOIN_KEY_BYTES];
    int64_t end_ns; /* when the probes were asked to end */
};

/* Gives up a host; `why` becomes a finding. */
void check_run_give_up(struct check_run *r, struct check_node *n,
                       enum err_code code, const char *subject,
                       const char *why);
/* Sends a question with its arguments. */
void check_run_ask(struct check_run *r, struct check_node *n,
                   const char *question, int limit_s);

/* Send all questions that can be sent now.  False: nothing is left to do. */
bool drive_computing(struct check_run *r);
bool drive_links(struct check_run *r);
/* Handles the answer (why: NULL) or the failure of a link's question. */
void drive_after_link(struct check_run *r, struct check_node *n,
                      const char *why);

#endif
