/* SPDX-License-Identifier: Apache-2.0 */
/* What the tables of engines and of placements have in common. */
#ifndef EBSP_LIVE_COORDINATOR_OPS_H
#define EBSP_LIVE_COORDINATOR_OPS_H

#include <stddef.h>
#include <stdint.h>

struct coordinator;
struct err;
struct frame_head;
struct trained_model;
struct worker_slot;

/* These call an entry of a table that may be NULL.  An absent entry does
 * nothing, and its answer is 0 or false. */
#define CALL_OPTIONAL(fn, ...) ((fn) ? (fn)(__VA_ARGS__) : (void)0)
#define ASK_OPTIONAL(fn, ...)  ((fn) ? (fn)(__VA_ARGS__) : 0)

/* A type of frame that a worker may send.  A list of them ends with type 0.  An
 * error of a handler closes the connection. */
struct slot_frame {
    uint16_t type;
    /* May the worker send this frame now? */
    bool (*is_expected)(const struct worker_slot *w);
    /* Checks the size of the frame's bulk, and says where to receive it.  NULL:
     * the frame has no bulk. */
    int (*place_bulk)(struct worker_slot *w, const struct frame_head *h,
                      const void *body, void **bulk, struct err *err);
    /* Handles the frame once all of it has arrived. */
    int (*handle)(struct worker_slot *w, const struct frame_head *h,
                  const void *body, struct err *err);
};

#endif
