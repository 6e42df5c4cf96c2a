/* SPDX-License-Identifier: Apache-2.0 */
/* Prints the result of a run on standard output: handlers of run/train.h. */
#ifndef EBSP_CMD_SESSION_RESULT_H
#define EBSP_CMD_SESSION_RESULT_H

#include "live/run/train.h"

/* Prints the result as text, with the command that continues the run. */
void session_print_result(void *ctx, const struct train *t, const char *run,
                          const struct buf *summary,
                          const struct train_session *s);
/* Prints summary.json unchanged. */
void session_print_json(void *ctx, const struct train *t, const char *run,
                        const struct buf *summary,
                        const struct train_session *s);

#endif
