/* SPDX-License-Identifier: Apache-2.0 */
/* The last lines of a run that has waited much for random stragglers. */
#ifndef EBSP_CMD_SESSION_ADVICE_H
#define EBSP_CMD_SESSION_ADVICE_H

struct train;
struct train_session;

/* `waiting` is a share of the workers' time.  This is only a hint, so a failure
 * is silent. */
void session_print_advice(const struct train *t, const char *run,
                          const struct train_session *s, double waiting);

#endif
