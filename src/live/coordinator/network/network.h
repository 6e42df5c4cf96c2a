/* SPDX-License-Identifier: Apache-2.0 */
/* The engine of `ebsp train`: workers compute the job's network on mini-batches
 * that each order names.
 *   engine.c          the table; data set, evaluations, frames
 *   orders.c          orders and their answers
 *   dataset_sender.c  sends the data set to a host that lacks it
 *   step_thread.c     computes in the coordinator as a worker does */
#ifndef EBSP_LIVE_COORDINATOR_NETWORK_NETWORK_H
#define EBSP_LIVE_COORDINATOR_NETWORK_NETWORK_H

#include "live/coordinator/engine.h"

#define NETWORK_MAX_BODY 4096 /* bytes in the body of a worker's frame */

struct dataset_sender;

/* The entries of struct engine_ops that the engines of stages/ and models/
 * have, too. */
/* clang-format off */
#define NETWORK_COMMON_OPS \
    .open = network_open, \
    .is_proven = network_is_proven, \
    .get_epochs = network_get_epochs, \
    .show_rate = network_show_rate, \
    .max_body = NETWORK_MAX_BODY, \
    .check_joined = network_check_joined, \
    .describe_joined = network_describe_joined, \
    .get_key = network_get_key, \
    .describe_order = network_describe_order, \
    .long_step_level = LOG_WARN, \
    .take_answer = network_take_answer, \
    .retry = slot_retry
/* clang-format on */

/* engine.c: functions without a comment are entries of the table or of its
 * frames. */
extern const struct slot_frame network_frames[];
int network_load(struct coordinator *co, struct err *err);
/* Loads a model that has a data set; share as in trained_model_load. */
int network_load_model(struct trained_model *m, bool share, struct err *err);
int network_open(struct coordinator *co, struct err *err);
void network_close(struct coordinator *co);
uint32_t network_get_epochs(const struct trained_model *m);
void network_get_shared(const struct worker_slot *w, int fd[JOIN_FDS]);
bool network_is_proven(const struct coordinator *co);
double network_show_rate(const struct coordinator *co, double lr);
void network_check_joined(struct worker_slot *w, int64_t now_ns);
void network_describe_joined(const struct coordinator *co, char *to,
                             size_t cap);
bool network_may_leave(const struct worker_slot *w);
int network_on_bye(struct worker_slot *w, const struct frame_head *h,
                   const void *body, struct err *err);
/* Answers FETCH with this data set. */
int network_send_data(struct worker_slot *w, struct dataset_sender *sender,
                      const struct frame_head *h, const void *body,
                      struct err *err);

/* orders.c: these are entries of struct engine_ops. */
bool network_has_work(const struct worker_slot *w);
int network_take(struct worker_slot *w, const struct policy_host_release *how,
                 bool *none, struct err *err);
struct msg_cursor network_get_key(const struct worker_slot *w);
void network_describe_order(const struct worker_slot *w, struct events *e);
bool network_take_answer(struct worker_slot *w);
int network_accept(struct worker_slot *w, struct err *err);

#endif
