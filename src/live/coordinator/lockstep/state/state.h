/* SPDX-License-Identifier: Apache-2.0 */
/* The lead's state, on its way to checkpoints and to other workers.  It is one
 * blob (checkpoint/program_state.h), which each machine holds once.
 *
 * A call that only feeds a checkpoint is completed at once, and its blob comes
 * while the members train.  Any other call with a state is completed when the
 * loss of the lead can no longer strand a worker: the coordinator has the blob,
 * or all who need it have.  A result goes out when its worker has the blob.
 *   requests.c  asks for a state, and completes the call that gives it
 *   waiting.c   how long that call waits for its blob
 *   blobs.c     the frame BLOB, and what uploads and offers share
 *   uploads.c   blobs that come from the lead
 *   offers.c    blobs that go to workers
 *   saving.c    checkpoints
 *   recovery.c  the way back to a checkpoint
 *   rescue.c    lets workers write one without the coordinator
 *   risk.c      warns of a link that cannot carry the checkpoints */
#ifndef EBSP_LIVE_COORDINATOR_LOCKSTEP_STATE_STATE_H
#define EBSP_LIVE_COORDINATOR_LOCKSTEP_STATE_STATE_H

#include "live/coordinator/ops.h"
#include "net/io/blob/flow.h"

struct msg_collect;
struct snapshot;

struct upload {
    struct worker_slot *giver;   /* NULL: there is no such upload */
    struct msg_blob_place place; /* on the giver's machine */
    struct blob_in in;
    bool is_awaited;  /* the training stands still until it is whole */
    bool is_orphaned; /* the giver's program has ended */
    int64_t moved_ns;
    struct {
        int64_t began_ns, steady_ns; /* 0: not yet */
        uint64_t n_before;           /* bytes up to steady_ns */
    } meter;
};

enum offer_stage {
    OFFER_QUEUED, /* the blob is on its way to the worker's machine */
    OFFER_OPEN,   /* the worker tries to map it */
    OFFER_SENDING,
    OFFER_HELD
};

struct offer {
    struct blob *blob; /* NULL: there is no offer */
    enum offer_stage stage;
    bool holds_result; /* which goes out when the worker has the blob */
    struct msg_blob_place place; /* of OFFER_HELD, on the worker's machine */
    struct blob_out out;
    uint64_t n_sent;
    int64_t moved_ns;
};

/* What a worker has been told over its connection. */
struct slot_rescue {
    bool has_files;
    bool has_failed;  /* to make the first record */
    uint64_t verdict; /* a hash */
    int64_t sent_ns;
};

struct slot_blobs {
    struct offer offer;
    struct slot_rescue rescue;
    uint32_t n_offers;
    char *landing;               /* for blob_place */
    uint64_t n_received, n_sent; /* bytes of pieces and of requests for them */
};

enum upload_use {
    UPLOAD_OF_CALL,
    UPLOAD_OF_CHECKPOINT,
    UPLOAD_OF_PROBE,
    UPLOADS
};

struct run_state {
    struct upload upload[UPLOADS];
    bool wants_checkpoint;
    int64_t paused_ns; /* since then the members wait for a checkpoint; or 0 */
    bool has_told_pause, has_told_rescue;
    int64_t retry_ns;   /* until then no worker is to get a state; 0: none has
                           failed */
    struct blob *saved; /* while a snapshot of it is being taken */
    struct snapshot *snapshot; /* that waits for UPLOAD_OF_CHECKPOINT */
    uint64_t n_saved;          /* bytes of the last snapshot's blob */
    struct hashing *hashing;   /* of the final values; NULL: none */
    struct reading *reading;   /* of a checkpoint; NULL: none */
    uint64_t read_id;    /* of the newest checkpoint's blob; 0: none yet */
    uint64_t next_epoch; /* no checkpoint has come to it; 0: not known */
    struct {
        uint32_t rank;
        double n_bytes; /* of the state for which that rank was probed */
        double told_s;
    } risk;
};

/* requests.c */
/* Returns the flags with which a result asks for a state, or 0. */
uint32_t request_get_flags(const struct coordinator *co);
/* May the lead make this call without giving a state? */
bool request_may_lack_state(const struct msg_collect *m);
/* Completes a STATE or an END that all members have made. */
void request_complete(struct coordinator *co);

/* waiting.c */
/* All members have called.  True while their call waits for a state. */
bool request_awaits_state(struct coordinator *co);

/* blobs.c */
int blobs_place(struct worker_slot *w, const struct frame_head *h,
                const void *body, void **bulk, struct err *err);
int blobs_on_frame(struct worker_slot *w, const struct frame_head *h,
                   const void *body, struct err *err);
/* Does all that is due in the files of this folder. */
void blobs_advance(struct coordinator *co);
void blobs_on_tick(struct coordinator *co, int64_t now_ns);
/* Is the worker on the coordinator's machine, and are two on the same one? */
bool blobs_is_at_home(const struct worker_slot *w);
bool blobs_are_neighbours(const struct worker_slot *a,
                          const struct worker_slot *b);
/* Closes the connection of a worker that lets a transfer stand for too long. */
bool blobs_cut_if_stuck(const struct worker_slot *w, int64_t moved_ns);
/* True while a state travels or is written. */
bool blobs_are_moving(const struct coordinator *co);
/* The worker's connection is gone; its process is. */
void blobs_on_cut(struct worker_slot *w);
void blobs_forget(const struct worker_slot *w);
/* No thread reports to the coordinator after this. */
void blobs_close(struct coordinator *co);
void blobs_release(struct coordinator *co);

/* uploads.c */
/* Returns the upload of the state in the lead's call, or NULL. */
struct upload *uploads_find(struct coordinator *co);
/* Opens that upload if the call has a state.  With `if_room` it fails if this
 * machine lacks the memory. */
int uploads_open(struct coordinator *co, bool if_room, struct err *err);
bool upload_is_whole(const struct upload *u);
bool upload_is_connected(const struct upload *u);
void upload_end(struct upload *u);
void uploads_advance(struct coordinator *co);
int uploads_on_piece(struct worker_slot *w, const struct msg_blob *m,
                     struct err *err);

/* offers.c */
/* Sees to it that the worker gets the blob. */
void offer_make(struct worker_slot *w, struct blob *b);
/* Can the worker get the blob even if its giver is lost now? */
bool offer_is_safe(const struct worker_slot *w, const struct blob *b);
/* Makes the offer ahead of a result.  True: the call has to wait. */
bool offer_delays_call(struct worker_slot *w, struct upload *u);
void offer_end(struct worker_slot *w);
void offers_advance(struct coordinator *co);
int offer_on_need(struct worker_slot *w, const struct msg_blob *m,
                  struct err *err);
void offer_on_have(struct worker_slot *w, const struct msg_blob *m);

/* saving.c */
/* Takes a checkpoint of the state in the lead's call. */
void lockstep_keep_state(struct coordinator *co, struct blob *state);
/* Keeps it for the last checkpoint, which the run's end takes. */
void lockstep_keep_final_state(struct coordinator *co, struct blob *state);
/* All members have made a STEP.  Asks for a checkpoint if a share grows: its
 * worker may run out of memory, and then so may those that take over. */
void lockstep_save_before_growth(struct coordinator *co);
/* These are placement_ops.save and .on_ending. */
int lockstep_save(struct trained_model *m, struct snapshot *snapshot,
                  bool is_final, struct err *err);
bool lockstep_hash_final_state(struct coordinator *co);
/* True if no earlier state is in the way of a further one. */
bool saving_has_room(const struct coordinator *co);
/* True if a state for this worker had better replace the checkpoint that
 * travels, because it will cross the same link at full speed. */
bool saving_yields_to(const struct worker_slot *w);
/* A state is about to be made, and takes the place of a large checkpoint
 * that still travels.  False: it has to wait for memory. */
bool saving_make_room(struct coordinator *co);
/* Hurries the checkpoint that travels.  False: there is none. */
bool saving_await(struct coordinator *co);
/* Hurries it only if the last one on the disk is older than the interval. */
bool saving_await_if_overdue(struct coordinator *co);
/* Sends the results that have waited for the memory of a checkpoint. */
void saving_end_pause(struct coordinator *co);
/* Gives that checkpoint up; with a reason it asks for another. */
void saving_give_up(struct coordinator *co, const char *why);
/* Does that checkpoint need this blob of the worker? */
bool saving_needs(const struct worker_slot *w, uint64_t id);
void saving_on_kept(const struct worker_slot *w, const struct msg_blob *m);
/* True while an agent whose program has ended delivers that checkpoint. */
bool saving_has_orphan(const struct coordinator *co);
/* Lets members that wait for that program go on without it. */
void saving_dismiss_orphan(struct coordinator *co);
void saving_advance(struct coordinator *co);
void saving_close(struct coordinator *co);

/* recovery.c */
/* The run goes back to where it had used so many samples.  Returns how many are
 * undone. */
uint64_t lockstep_go_back(struct coordinator *co, uint64_t samples);
/* A member is lost.  Takes back its samples if the policy has counted them
 * while their sum was still being made. */
void lockstep_take_back(const struct worker_slot *w);
/* Returns the newest checkpoint of the training under way, or NULL. */
const char *lockstep_find_checkpoint(const struct coordinator *co);
/* Has that checkpoint read.  Returns true when lockstep_recover may follow. */
bool lockstep_prepare_recovery(struct coordinator *co);
/* Goes back to it.  *state is NULL if there is none, and then the run begins
 * again. */
int lockstep_recover(struct coordinator *co, struct blob **state,
                     struct err *err);
void recovery_advance(struct coordinator *co);
void recovery_close(struct coordinator *co);

/* rescue.c */
/* Comes before each result, and sends the worker a record if one is due. */
void rescue_inform(struct worker_slot *w);

/* risk.c */
void risk_on_tick(struct coordinator *co, int64_t now_ns);

#endif
