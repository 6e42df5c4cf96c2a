/* SPDX-License-Identifier: Apache-2.0 */
/* Writes checkpoints while the training continues: off the loop, one snapshot
 * at a time; results are reported on the loop.  At most two snapshots exist:
 * the one being written and the newest one that waits.
 *
 * After a failure the next try is due in 1, 2, 4 ... 60 seconds. */
#ifndef EBSP_LIVE_COORDINATOR_CHECKPOINT_WRITER_H
#define EBSP_LIVE_COORDINATOR_CHECKPOINT_WRITER_H

#include "base/err.h"
#include "core/checkpoint/checkpoint.h"
#include "net/io/loop.h"

struct checkpoint_writer;

struct checkpoint_writer_result {
    const char *path; /* path of the checkpoint; valid during the call */
    uint64_t version;
    bool final; /* as given to checkpoint_writer_submit */
    int64_t cost_ns;
    struct err err;    /* code ERR_OK: the checkpoint is written and whole */
    unsigned failures; /* consecutive failures, including this one */
    int64_t retry_ns;  /* time until on_due; 0: no further try */
    const char *last_path; /* the newest one known to be whole, or NULL */
};

struct checkpoint_writer_handlers {
    void (*on_result)(void *ctx, const struct checkpoint_writer_result *r);
    /* Asks for a new snapshot, because the last one failed. */
    void (*on_due)(void *ctx);
};

/* Everything is borrowed.  encoding: of the data set, or NULL.  resumed: path
 * of the checkpoint that the run resumes from, or NULL. */
struct checkpoint_writer *
checkpoint_writer_new(uv_loop_t *loop, const char *run, const struct job *job,
                      const json_t *encoding, const char *resumed,
                      const struct checkpoint_writer_handlers *h, void *ctx,
                      struct err *err);
/* The job has other tensors now.  Snapshots that are under way must have their
 * own (snapshot_copy_layout). */
int checkpoint_writer_renew(struct checkpoint_writer *k, const struct job *job,
                            struct err *err);
/* Takes over the snapshot.  It replaces a waiting one, for which no result is
 * reported.  final: no other snapshot follows. */
void checkpoint_writer_submit(struct checkpoint_writer *k, struct snapshot *s,
                              bool final);
/* Where it writes; lives as long as the writer.  `last_good` is its own. */
const struct checkpoint_place *
checkpoint_writer_get_place(const struct checkpoint_writer *k);
/* A snapshot is being written or waits. */
bool checkpoint_writer_is_busy(const struct checkpoint_writer *k);
/* True while a snapshot waits behind the one that is being written. */
bool checkpoint_writer_has_queue(const struct checkpoint_writer *k);
/* The last snapshot failed, and the next try is not due yet. */
bool checkpoint_writer_is_holding_off(const struct checkpoint_writer *k);
/* Calls no handler from here on.  Finishes the snapshot being written, then
 * frees the writer, on the loop. */
void checkpoint_writer_close(struct checkpoint_writer *k);

#endif
