/* SPDX-License-Identifier: Apache-2.0 */
/* A training loop of your own as a worker of "ebsp run": ebsp-client(3).
 *
 *   ebsp_open                     describes the tensors, gets memory
 *   ebsp_push, ebsp_wait          initial values out, those of the run in
 *   for each epoch:
 *       while ebsp_batch gives the number of a mini-batch:
 *           computes its gradient on order.params into memory.push
 *           ebsp_push, ebsp_wait
 *   ebsp_close
 *
 * That is the loop for policies that deal mini-batches.  Under one that divides
 * them, such as balance, the workers run in lockstep: see the last section.
 *
 * The interface grows like policy.h: fields are appended, structs tell their
 * size and arrays their stride, and zero means what the older version did.  The
 * caller sets struct_size, also of a struct that a call fills.
 *
 * Any thread may call.  ebsp_batch may run beside ebsp_wait; other calls come
 * one at a time.  After fork() all calls fail in the child. */
#ifndef EBSP_CLIENT_H
#define EBSP_CLIENT_H

#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define EBSP_CLIENT_ABI_MAJOR 1
#define EBSP_CLIENT_ABI_MINOR 18

/* Results.  After a negative one ebsp_client_error has the reason. */
enum {
    EBSP_OK = 0,
    EBSP_ALONE = 1, /* open: "ebsp run" has not started this program */
    EBSP_AGAIN = 2, /* the time is up or a signal came: call again */
    EBSP_END = 3,   /* batch: nothing is left of this epoch */
    EBSP_FAILED = -1,
    EBSP_LOST = -2 /* the run is gone: end soon */
};

struct ebsp_run;

/* ---- joining ------------------------------------------------------------- */

enum {
    EBSP_TENSOR_TRAINED = 0,
    /* A running statistic: every push holds its value, an update takes the mean
     * of the pushes. */
    EBSP_TENSOR_LEVEL = 1
};

struct ebsp_tensor {
    const char *name;   /* "conv1.weight": UTF-8, at most 255 bytes */
    const int64_t *dim; /* [n_dims], each at least 1 */
    uint32_t n_dims;    /* 0 to 8 */
    uint32_t kind;      /* EBSP_TENSOR_* */
    uint32_t group;     /* index of its ebsp_setting */
    uint32_t reserved;
};

enum {
    EBSP_OPTIMIZER_OWN = 0, /* the program's: every order is EBSP_ORDER_LOCAL */
    EBSP_OPTIMIZER_SGD = 1, /* the coordinator's, with PyTorch's formulas */
    EBSP_OPTIMIZER_ADAM = 2,
    EBSP_OPTIMIZER_ADAMW = 3
};

/* Since 1.10.  The type of a tensor's gradients in the program. */
enum {
    EBSP_PRECISION_FLOAT32 = 0,
    EBSP_PRECISION_BFLOAT16 = 1,
    EBSP_PRECISION_FLOAT16 = 2
};

#define EBSP_SKETCH_SIZE 16

/* Since 1.12, in lockstep.  The program reads each sum wherever its host has
 * it, so it needs no copy of its own.  It pins only the latest `sum` for a
 * device, and none during ENTER or with EBSP_RESULT_FLEETING. */
#define EBSP_START_MOVING_SUMS 1u
/* Since 1.12, in lockstep.  The program understands EBSP_RESULT_ABANDONED. */
#define EBSP_START_RESCUES 2u
/* Since 1.13, with EBSP_OPTIMIZER_OWN.  The program counts its steps as it does
 * alone, and skips those of the other workers.  ebsp_batch numbers steps in
 * place of mini-batches, so `batches` is their limit, and `epochs` is 0. */
#define EBSP_START_WHOLE_STEPS 4u

/* Since 1.17.  A source file that the program has loaded, as two hashes. */
struct ebsp_source {
    uint64_t name; /* the same for this file on every machine */
    uint64_t content;
};

#define EBSP_MAX_SOURCES 4096

/* All workers of a run tell the same, except for `ahead`, `precision`,
 * `flags`, `source` and the types of their constants. */
struct ebsp_start {
    uint32_t struct_size, tensor_stride;
    const struct ebsp_tensor *tensor;
    uint64_t n_tensors; /* 1 to 131072; before 1.12 to 8192 */
    uint64_t constants; /* hash of what must be equal and does not travel */
    uint64_t batches;   /* of an epoch; 0: each worker reads data of its own */
    uint64_t epochs;    /* 0: until all programs have ended */
    uint32_t ahead;     /* mini-batches that the program reads in advance */
    uint32_t optimizer; /* EBSP_OPTIMIZER_* */
    uint32_t n_groups;  /* 1 to 1024; 0 with EBSP_OPTIMIZER_OWN */
    uint32_t reserved;
    uint64_t samples; /* of an epoch, for the progress; 0: unknown */
    uint64_t data;    /* hash of some samples: a difference is a warning */
    /* ---- end of ABI 1.0 ---- */
    /* 1: the program runs in lockstep.  `batches` and `n_groups` are then 0,
     * and the optimizer is its own. */
    uint32_t lockstep;
    uint32_t least; /* lockstep: the smallest share; 0 means 1 */
    uint64_t batch; /* lockstep: samples of a whole mini-batch; 0: unknown */
    /* ---- end of ABI 1.1 ---- */
    /* A difference in these is a warning.  0 is unknown, and equals all. */
    uint64_t code; /* hash of the program's source files */
    /* Numbers that sum up some samples.  Unlike `data` they may differ by
     * rounding, up to 0.01. */
    double sketch[EBSP_SKETCH_SIZE];
    /* Since 1.10, in lockstep.  [n_tensors] EBSP_PRECISION_*; NULL: float32.
     * If the pushes of a trained tensor hold only numbers of its 16-bit type,
     * they travel in 16 bits between hosts.  They are added in float32, and the
     * sum may be rounded to that type.  None of this applies to a call with
     * EBSP_COLLECT_MOVES, or to a state. */
    const uint8_t *precision;
    uint64_t flags; /* since 1.12: EBSP_START_* */
    /* Since 1.14.  A program may choose the types of its constants by its
     * device.  Workers with other types need not have the same `constants`, if
     * the sketches of these differ by at most 0.01.  0 is unknown. */
    uint64_t constant_types; /* a hash */
    double constant_sketch[2];
    /* Since 1.17.  If two workers both list their files, only those that both
     * have loaded are compared, and `code` is not. */
    const struct ebsp_source *source;
    uint32_t n_sources, source_stride;
};

/* Valid until ebsp_close.  Tensor i begins at offset[i] of `push` and of the
 * `params` of an order, with its last dimension contiguous. */
struct ebsp_memory {
    uint32_t struct_size;
    uint32_t rank, workers; /* workers: at the start; later ones rank higher */
    uint32_t reserved;
    /* [n_floats]: first the initial values, then each contribution.  It is not
     * the program's from ebsp_push until ebsp_wait returns an order. */
    float *push;
    const uint64_t *offset;
    uint64_t n_floats;
    uint64_t seed; /* of the run, for the order of mini-batches */
    /* Since 1.12.  The memory of `push` once more, for EBSP_COLLECT_NARROW.
     * NULL if no tensor has 16 bits. */
    void *narrow;
    const uint64_t *narrow_offset; /* [n_tensors + 1], in bytes */
    /* Since 1.13, with EBSP_START_WHOLE_STEPS.  The program gets no earlier
     * step, so it may skip these before its first push. */
    uint64_t first_step;
};

/* Returns when the coordinator has accepted the tensors. */
int32_t ebsp_open(struct ebsp_run **run, const struct ebsp_start *start,
                  struct ebsp_memory *memory);
void ebsp_close(struct ebsp_run *run); /* NULL is fine */

/* ---- the exchange -------------------------------------------------------- */

struct ebsp_setting {
    double lr, decay;
    double momentum;              /* SGD */
    double beta1, beta2, epsilon; /* Adam, AdamW */
    uint32_t nesterov, reserved;
};

#define EBSP_MAX_NOTICE 8000 /* bytes */

/* What a contribution stands for. */
struct ebsp_done {
    uint32_t struct_size, setting_stride;
    uint64_t batches; /* the oldest of ebsp_batch that no push stood for */
    /* Samples in them.  0: nothing is pushed, and they are done all the same; a
     * worker with data of its own has come to their end. */
    uint64_t samples;
    double loss; /* mean over the samples */
    uint32_t has_loss;
    uint32_t steps;  /* EBSP_ORDER_LOCAL: that were taken; 0: as ordered */
    int64_t data_ns; /* waited for data since the order */
    const struct ebsp_setting *setting; /* [n_groups] */
    const uint8_t *absent; /* [n_tensors], 1: it has no gradient; or NULL */
    /* Since 1.1.  What the contribution counts among those of its update, if
     * its loss is a mean over other things than samples; 0: `samples`. */
    double weight;
    /* Since 1.1.  Bytes that the worker which evaluates tells the others. */
    const void *notice;
    uint64_t notice_size;
    /* Since 1.13, with EBSP_START_WHOLE_STEPS.  The count of steps at the end
     * of the epoch, or 0 if it is unknown.  A push without samples waits for
     * so many; see ebsp-client(3). */
    uint64_t epoch_end;
};

/* Go on with the parameters that you have. */
#define EBSP_ORDER_KEEP 1u
/* Take `steps` steps of your own, and push what they have moved by. */
#define EBSP_ORDER_LOCAL 2u
/* The run is over, and these are its parameters. */
#define EBSP_ORDER_OVER 4u
/* Your own optimizer forgets its state first. */
#define EBSP_ORDER_FRESH 8u

struct ebsp_order {
    uint32_t struct_size, flags, steps, reserved;
    const float *params; /* [n_floats], for reading, until the next push */
    double lr_factor;    /* EBSP_ORDER_LOCAL: multiplies your learning rate */
    uint64_t version;    /* updates so far */
    uint64_t steps_done; /* by all workers so far: the clock of schedules */
    int64_t limit_ns; /* no local step begins later after the first; 0: none */
    /* Since 1.1.  The steps of a worker of average speed that has taken part
     * from the start: where a loop that counts its own steps goes on. */
    uint64_t steps_each;
    uint64_t workers; /* that take part now */
    /* The last notice of the worker that evaluates, until the next ebsp_wait.
     * That worker itself gets none. */
    const void *notice;
    uint64_t notice_size;
};

/* Hands over memory.push and returns at once.  The first call hands over the
 * initial values (those of the lowest rank count) and ignores `done`; each
 * later one answers an order.  When the run is over it does nothing. */
int32_t ebsp_push(struct ebsp_run *run, const struct ebsp_done *done);
/* Waits for the order that follows a push, for ever if timeout_ms is negative.
 * An order comes with at least one mini-batch, of this epoch or a later one, or
 * with EBSP_ORDER_OVER. */
int32_t ebsp_wait(struct ebsp_run *run, struct ebsp_order *order,
                  int64_t timeout_ms);

/* ---- data ---------------------------------------------------------------- */

struct ebsp_dealt {
    uint32_t struct_size, reserved;
    /* The caller sets the epoch of its loop, from 0, and the hash of that
     * epoch's list of mini-batches, which workers compare (0: unknown). */
    uint64_t epoch, order;
    /* The caller gets mini-batch `index` of epoch `from`. That is an earlier
     * epoch if another worker has left the mini-batch undone. */
    uint64_t from, index;
};

/* Takes the next mini-batch.  EBSP_END holds until the next order, which may
 * bring what a lost worker has left: a loop that reads ahead asks once more
 * when it has used all. */
int32_t ebsp_batch(struct ebsp_run *run, struct ebsp_dealt *dealt,
                   int64_t timeout_ms);

/* ---- results ------------------------------------------------------------- */

struct ebsp_number {
    const char *name; /* "test_accuracy": UTF-8, at most 63 bytes */
    double value;
};

/* 1 in the one worker that evaluates and saves, else 0.  That worker's time
 * until its next ebsp_batch does not count as computing. */
int32_t ebsp_evaluates(struct ebsp_run *run);
/* Records at most 256 numbers about the parameters of the last order. */
int32_t ebsp_tell(struct ebsp_run *run, const struct ebsp_number *number,
                  uint64_t n);

#define EBSP_MAX_ADDENDS 1024

struct ebsp_total {
    uint32_t struct_size;
    uint32_t workers; /* the caller gets how many have contributed */
    uint64_t key;     /* names the call; it is the same in all workers */
    uint64_t epoch;   /* of the loop; between two epochs the later one */
    double *value;    /* [n]: the caller's numbers, and then their sums */
    uint64_t n;
};

/* Since 1.2.  Adds up the numbers of the workers that make a call with this key
 * in this epoch.  It waits only for workers that compute and may yet make the
 * call.  After EBSP_AGAIN repeat the call with the same struct. */
int32_t ebsp_add_up(struct ebsp_run *run, struct ebsp_total *total,
                    int64_t timeout_ms);

/* Why this thread's last call has failed. */
const char *ebsp_client_error(void);

/* Since 1.16.  EBSP_CLIENT_ABI_MINOR of the library that is loaded. */
uint32_t ebsp_client_abi_minor(void);

/* ---- the journal (ABI 1.17) ---------------------------------------------- */

/* A run stores one sequence of bytes for its program.  It outlives trainings,
 * workers and sessions of the run. */
#define EBSP_JOURNAL_LIMIT 268435456u

struct ebsp_bytes {
    const void *at;
    uint64_t n;
};

/* Cuts the journal to `offset`, appends n bytes, and waits for no answer.  The
 * run has them before it learns of a later call of this worker.  The call does
 * nothing unless this worker leads, `offset` is not beyond the end, and the
 * bytes end within the limit. */
int32_t ebsp_write_journal(struct ebsp_run *run, uint64_t offset,
                           const void *bytes, uint64_t n);
/* Gets some bytes from `offset` on, which are valid until the next call.  There
 * are none at the end, or if the run has lost its coordinator for good.  It may
 * be called while another call waits for its result. */
int32_t ebsp_read_journal(struct ebsp_run *run, uint64_t offset,
                          struct ebsp_bytes *got, int64_t timeout_ms);

/* ---- lockstep (ABI 1.1) -------------------------------------------------- */

/* Every worker runs every step, on its share of one mini-batch, and steps its
 * own optimizer.  The workers that do are the members.  All of them make the
 * same collective calls in the same order, each ebsp_collect and ebsp_result:
 *
 *   ENTER                     and STATE, unless the result has brought one
 *   for each mini-batch:
 *       STATE                 if the last result has asked for it
 *       ebsp_cut              computes the gradient of its share, into the push
 *       STEP                  steps with result.sum
 *   END
 *
 * The lead is the member that has been one for longest, and of these the lowest
 * rank, unless it has handed over.  It evaluates and saves, and newcomers and
 * checkpoints get its state.
 */

/* 1 if "ebsp run" has started this program for lockstep, else 0. */
int32_t ebsp_is_lockstep(void);

enum {
    /* Asks to become a member.  A member that calls it leaves first. */
    EBSP_COLLECT_ENTER = 1,
    /* The first gradient of one or more new mini-batches; the policy times it.
     */
    EBSP_COLLECT_STEP = 2,
    /* Any other sum of tensors, or only notes. */
    EBSP_COLLECT_PLAIN = 3,
    /* Between two steps.  The lead has its values in the push, and the rest of
     * its state in its note, which a checkpoint keeps as program.safetensors.
     */
    EBSP_COLLECT_STATE = 4,
    /* Like STATE, when the program is done. */
    EBSP_COLLECT_END = 5
};

/* STEP: its time says nothing about later ones. */
#define EBSP_COLLECT_UNTIMED 1u
/* Tensors have changed since ebsp_send_early or ebsp_sum_early. */
#define EBSP_COLLECT_RESEND 2u
/* STATE: the other members get the state, and no checkpoint does. */
#define EBSP_COLLECT_TO_ALL 4u
/* PLAIN: the user has written the call, so it fails if others lack it. */
#define EBSP_COLLECT_BY_USER 8u
/* ENTER: become a member in `epoch`, and do not wait if the run is past it. */
#define EBSP_COLLECT_IN_EPOCH 16u
/* ENTER: do not wait while other members train. */
#define EBSP_COLLECT_IF_FIRST 32u
/* Since 1.12.  ENTER: only ask where the members are, to catch up with their
 * data.  The result is BEHIND, unless they cannot go on without the caller.  It
 * comes when the run wants this worker and the lead has made a STEP after
 * EBSP_RESULT_WANTS_PLACE, or with IF_FIRST at once. */
#define EBSP_COLLECT_PREPARES 16777216u
/* Since 1.12.  ENTER: the result is BEHIND if the members have made more than a
 * few steps since the call. */
#define EBSP_COLLECT_IF_SOON 33554432u
/* STEP, PLAIN: the push is no gradient, but how far the model has moved in
 * local steps (see `steps` of a result). */
#define EBSP_COLLECT_MOVES 64u
/* STEP, PLAIN, since 1.4: this is the call that ebsp_sum_early has announced.
 * Its push may be added up with the parts that others announce, also if the
 * caller has announced none. */
#define EBSP_COLLECT_EARLY 1024u
/* STEP, PLAIN, since 1.12: the push is memory.narrow, which has each trained
 * tensor in the type of its `precision`.  The rest of that memory is given
 * back, so the program must not have pinned it. */
#define EBSP_COLLECT_NARROW 8388608u
/* END follows, so the others need not have come as far as the caller. */
#define EBSP_COLLECT_LAST 128u
/* STEP, since 1.4: the mini-batches were not cut, but each was computed whole
 * by one member.  `batches` counts those of all members, and `samples` may be
 * 0.  The shares that follow are counts of mini-batches.  A member whose `most`
 * is below `total` must get none, and for any other there is no limit. */
#define EBSP_COLLECT_WHOLE 256u
/* Since 1.5.  STEP and STATE of the lead: another member may take over, so that
 * this one can rest.  See EBSP_RESULT_TAKES_LEAD. */
#define EBSP_COLLECT_MAY_HAND_OVER 512u
/* Since 1.5.  STATE, after EBSP_RESULT_ONLY_SAVES: no newcomer gets this state,
 * so the members' models need not be equal.  A lead that cannot give its state
 * has no tensors in the call, and the run goes on without that checkpoint. */
#define EBSP_COLLECT_ONLY_SAVES 2048u
/* Since 1.5.  With EBSP_COLLECT_MAY_HAND_OVER: the lead has saved a file that
 * it may read again, so a host with a copy of the folder does not take over. */
#define EBSP_COLLECT_HAS_SAVED 4096u
/* Since 1.8.  STEP: the program compares the times of its steps, so the run
 * puts off its own trials of speeds.  One member may say it for all. */
#define EBSP_COLLECT_TRIAL 8192u
/* Since 1.9.  PLAIN: the program cannot know that all members make this call.
 * If they do not, its result is empty, and the worker stays a member.
 * Since 1.12, in STATE of the lead: if the call has no tensors, the run goes on
 * without that state. */
#define EBSP_COLLECT_OPTIONAL 16384u
/* Since 1.9.  END: only a training has ended, and the program has another one,
 * perhaps with other tensors.  See EBSP_RESULT_AGAIN. */
#define EBSP_COLLECT_AGAIN 32768u
/* Since 1.9.  END: the program has become the lead only behind the lines that
 * save, so a replacement runs these on the final state. */
#define EBSP_COLLECT_UNSAVED 524288u
/* Since 1.12.  A state in the result is left to ebsp_take_state, and is not
 * copied to `sum` and `state`. */
#define EBSP_COLLECT_MAPS 67108864u
/* Since 1.12.  STATE or END of the lead, without a state: the run frees the
 * memory of an earlier state, and then answers with EBSP_RESULT_WANTS_STATE. */
#define EBSP_COLLECT_ASKS_ROOM 134217728u
/* Since 1.12.  PLAIN: the members meet in the middle of a pass.  `data_ns` and
 * `away_ns` are those of the step so far.  `exchange_ns` is the time that the
 * last such call has cost, with its preparation and its wait. */
#define EBSP_COLLECT_IN_PASS 268435456u
/* Since 1.15, in a call of the lead without a sum.  The run may answer it
 * without members that are late outside of their steps, and these get
 * EBSP_RESULT_OUT.  The first ENTER of worker 0 lets the run begin without
 * workers that still prepare. */
#define EBSP_COLLECT_GOES_ON 536870912u
/* Since 1.15, in an optional PLAIN.  The caller is within its steps until its
 * next call that is not optional. */
#define EBSP_COLLECT_BEGINS 1073741824u

struct ebsp_collective {
    uint32_t struct_size, kind, flags; /* EBSP_COLLECT_* */
    uint32_t batches;                  /* STEP: new mini-batches; 0 means 1 */
    /* All members must have the same kind and the same of these three. */
    const char *what; /* "a backward pass": at most 47 bytes, or NULL */
    uint64_t steps;   /* of the optimizer so far */
    uint64_t mark;    /* anything else that tells where the program is */
    uint64_t epoch;   /* that it is in; END: the next one, or 0 if it has
                         left the last one early */
    /* Its first mini-batch that is not cut yet, as any number that grows. */
    uint64_t uncut;
    uint64_t samples; /* STEP: in its shares of these mini-batches */
    uint64_t total;   /* STEP: in the last whole mini-batch */
    /* The result is the sum of factor * push over the sum of the weights.  For
     * a mean over n samples both are n.  A level is the mean by the weights. */
    double factor, weight;
    double loss; /* STEP: NaN if it is unknown */
    /* STEP: the time since the last one that the program has waited for data,
     * and that it has spent on other work than training. */
    int64_t data_ns, away_ns;
    const uint8_t *present; /* [n_tensors], 1: it is in the push; NULL: none */
    const struct ebsp_bytes *note; /* parts of a message to all members */
    uint64_t n_parts;
    /* Since 1.5.  STEP: the time since the last one that the program has spent
     * on filling the push and reading sums, which it would save alone.
     * STATE: its time for the push and the note.  ENTER: for joining so far. */
    int64_t exchange_ns;
};

#define EBSP_MEMBER_LEADS 1u
/* It has made this call, and so is no newcomer. */
#define EBSP_MEMBER_CALLED 2u
/* Since 1.12.  Its call has EBSP_COLLECT_MAPS. */
#define EBSP_MEMBER_MAPS 4u

struct ebsp_member {
    uint32_t rank, flags; /* EBSP_MEMBER_* */
    uint32_t share;       /* in proportion to the others; 0: it is to rest */
    uint32_t most;        /* the largest share that it can compute; 0: any */
    uint32_t ahead;       /* as in its struct ebsp_start */
    uint32_t reserved;
    struct ebsp_bytes note;
};

/* The caller is no member: it calls ENTER before its next step. */
#define EBSP_RESULT_OUT 1u
/* With OUT: it was a newcomer, and has made another call than the lead. */
#define EBSP_RESULT_ASTRAY 2u
/* With OUT: ENTER has not waited.  `state` is the lead's last note of STEP. */
#define EBSP_RESULT_BEHIND 4u
/* `sum` has the lead's values and `state` its note: take them. */
#define EBSP_RESULT_STATE 8u
/* Call STATE before the next mini-batch that follows a step. */
#define EBSP_RESULT_WANTS_STATE 16u
/* The run is over: make no further step. */
#define EBSP_RESULT_OVER 32u
/* Tensors go over a connection, so ebsp_send_early saves time. */
#define EBSP_RESULT_REMOTE 64u
/* Since 1.12.  The pages of `sum` will be given back, so do not pin them. */
#define EBSP_RESULT_FLEETING 8388608u
/* Call STATE before the first mini-batch of the next epoch. */
#define EBSP_RESULT_WANTS_STATE_LATER 128u
/* Since 1.12.  A worker with EBSP_COLLECT_PREPARES gets the lead's note of the
 * next STEP. */
#define EBSP_RESULT_WANTS_PLACE 16777216u
/* Since 1.5.  The caller of STATE leads from now on, and `state` is the note of
 * the member that has handed over. */
#define EBSP_RESULT_TAKES_LEAD 256u
/* Since 1.5.  With WANTS_STATE: only a checkpoint needs the state. */
#define EBSP_RESULT_ONLY_SAVES 512u
/* Since 1.7.  Small parts for ebsp_sum_early would cost the next step more than
 * they hide, because the exchange is short or the run takes no early parts. */
#define EBSP_RESULT_FEW_PARTS 1024u
/* Since 1.9.  In the empty result of an optional call: the lead has ended. */
#define EBSP_RESULT_LEAD_ENDS 4096u
/* Since 1.9.  With OVER: the lead has another training.  To take part in that,
 * call ebsp_close, ebsp_open and ENTER. */
#define EBSP_RESULT_AGAIN 2048u
/* Since 1.9.  A program has failed on a share (EBSP_REPORT_BAD_SHARE).  From
 * the mini-batch `from` on, all avoid shares of one sample, shares that are
 * sliced from a padded mini-batch, or any cut. */
#define EBSP_RESULT_NO_SINGLES 8192u
#define EBSP_RESULT_NO_SLICES  16384u
#define EBSP_RESULT_NO_CUTS    32768u
/* Since 1.18.  Members may have to start again: see ebsp-client(3). */
#define EBSP_RESULT_SPLITS      67108864u
#define EBSP_RESULT_SAVED       134217728u
#define EBSP_RESULT_NO_WAY_BACK 268435456u
/* Since 1.11.  The run plans windows: see ebsp_tell_passes. */
#define EBSP_RESULT_PLANS 65536u
/* Since 1.12, with EBSP_START_RESCUES.  The coordinator is lost for good.  This
 * worker is the only member, and gets no sums.  Its next state becomes a
 * checkpoint on its host, which lacks the `samples` of that call, and then the
 * program is killed.  A program that has no state calls ENTER. */
#define EBSP_RESULT_ABANDONED 33554432u

/* Its pointers are valid until the next ebsp_collect. */
struct ebsp_result {
    uint32_t struct_size, flags; /* EBSP_RESULT_* */
    uint32_t member_stride, n_members;
    const struct ebsp_member *member; /* by rank */
    uint64_t from;    /* the shares hold from this mini-batch on: see `uncut` */
    const float *sum; /* [n_floats], for reading */
    const uint8_t *present; /* [n_tensors], 1: some member has pushed it */
    struct ebsp_bytes state;
    int64_t transfer_ns; /* of this call, apart from waiting for the others */
    /* Since 1.2.  The policy wants one STEP for so many steps of the optimizer;
     * 0 in a result without members.  A program that goes on with single steps
     * stays exact, and only lacks the gain. */
    uint32_t steps, reserved;
    /* Since 1.3.  After the STEP that ends such local steps the program may
     * take so many more before it asks for the result, and then add their
     * movement to the mean.  The `uncut` of that STEP must lie behind their
     * mini-batches. */
    uint32_t overlap, reserved2;
};

/* Hands over the call and memory.push, and returns at once.  The push is not
 * the program's until ebsp_result returns. */
int32_t ebsp_collect(struct ebsp_run *run, const struct ebsp_collective *call);
/* Waits until all members have made the call, for ever if timeout_ms is
 * negative.  It fails if they have made another one. */
int32_t ebsp_result(struct ebsp_run *run, struct ebsp_result *result,
                    int64_t timeout_ms);
/* These tensors of the push are final, and may leave before the next call. */
int32_t ebsp_send_early(struct ebsp_run *run, const uint32_t *tensor,
                        uint64_t n);

/* The state lacks this tensor.  Only EBSP_COLLECT_TO_ALL allows that. */
#define EBSP_STATE_ABSENT 255
/* ebsp_make_state fails if the machine seems to lack the memory. */
#define EBSP_STATE_IF_ROOM 1u

/* Since 1.12.  A state in memory of its own, which all processes of a machine
 * share.  It keeps the types of the values, and ebsp makes no copy of it. */
struct ebsp_state {
    uint32_t struct_size, flags; /* EBSP_STATE_IF_ROOM */
    const uint8_t *precision;    /* [n_tensors] EBSP_PRECISION_*, or absent */
    uint64_t n_note;             /* bytes */
    void *base;
    uint64_t n_bytes;
    const uint64_t *offset; /* [n_tensors], in bytes from `base` */
    uint64_t note_offset;
};

/* Maps a new state for `flags`, `precision` and `n_note`, which the lead fills.
 * Its next call, a STATE or END with `present`, gives this in place of the push
 * and the note.  Any other call discards it. */
int32_t ebsp_make_state(struct ebsp_run *run, struct ebsp_state *state);
/* Maps the state of the last result, once.  EBSP_END: that has none apart from
 * `sum` and `state`. */
int32_t ebsp_take_state(struct ebsp_run *run, struct ebsp_state *state);
/* Ends either mapping, also after ebsp_close.  A child of fork() has none. */
void ebsp_free_state(struct ebsp_state *state);

/* The first `count` floats of a tensor. */
struct ebsp_part {
    uint32_t tensor, reserved;
    uint64_t count;
};

struct ebsp_parts {
    uint32_t struct_size, part_stride;
    const struct ebsp_part *part;
    uint64_t n_parts;
    double factor, weight; /* ebsp_sum_early: those of the next call */
    const float *sum;      /* ebsp_early_result: the vector that has them */
    uint64_t
        flags; /* since 1.12: EBSP_COLLECT_NARROW if the next call has it */
};

/* Since 1.4.  These parts of the push are final.  They leave at once, and the
 * run adds up what is final in all members.  The sum of the last result is no
 * longer valid.  The next call still decides what the sum is. */
int32_t ebsp_sum_early(struct ebsp_run *run, const struct ebsp_parts *parts);
/* Since 1.4.  Waits for more parts of the sum, before ebsp_collect or after it.
 * EBSP_END: no more will come, and ebsp_result does not have to wait.  The list
 * is valid until the next of these two functions, and the floats for as long as
 * those of the result.  They are a part of the result only if that has their
 * tensor, and the same `sum`. */
int32_t ebsp_early_result(struct ebsp_run *run, struct ebsp_parts *parts,
                          int64_t timeout_ms);

/* Divides samples by the shares of n members, into count[n].  Each count is 0,
 * or at least `least` unless there are fewer samples.  Returns the samples for
 * which no member has room. */
uint64_t ebsp_cut(const struct ebsp_member *member, uint32_t member_stride,
                  uint32_t n, uint32_t least, uint64_t samples,
                  uint64_t *count);

/* Since 1.11.  In a window of whole mini-batches each one is *held* by one
 * member, at first by the shares.  A member may offer what it holds, and the
 * run grants each offer at most once, so that all members end together.  An
 * offer may be lost.  So the members tell each other in the notes of their STEP
 * what they have computed, and take the rest as a further window. */
enum {
    EBSP_PASS_OFFERED = 1, /* also after ENDED, if the gradient is discarded */
    EBSP_PASS_KEPT = 2,    /* the member will compute it */
    EBSP_PASS_BEGUN = 3,
    EBSP_PASS_ENDED = 4,
    EBSP_PASS_NO_MEMORY = 5 /* like OFFERED, and it was too large */
};

#define EBSP_PASS_SIZES  4
#define EBSP_MAX_PLANNED 4096 /* mini-batches of a window */

struct ebsp_pass {
    uint32_t batch; /* counts from the start of the window */
    uint32_t state; /* EBSP_PASS_* */
    uint64_t samples;
    /* The elements of its tensors, in groups that are the same for all
     * mini-batches.  Their sum is its *size*; 0: it is not loaded yet. */
    uint64_t elements[EBSP_PASS_SIZES];
    int64_t ns; /* ENDED: its time without the loading; 0: not a usual one */
};

/* The member takes no more.  Grants that it has not told of are offered again.
 */
#define EBSP_PASSES_DONE 1u
/* Loading is costly or random, so the member's offers go to another one only if
 * that would otherwise be idle. */
#define EBSP_PASSES_STAY 2u

struct ebsp_passes {
    uint32_t struct_size, pass_stride;
    const struct ebsp_pass *pass; /* those whose state has changed */
    uint64_t n_passes;
    uint64_t window;  /* any number that is the same in all members */
    uint32_t batches; /* of the window */
    uint32_t flags;   /* EBSP_PASSES_* */
    int64_t load_ns;  /* to load a mini-batch that another member has offered */
};

/* Returns at once.  A member's first call in a window names all that it holds.
 * The result of a STEP ends the window. */
int32_t ebsp_tell_passes(struct ebsp_run *run,
                         const struct ebsp_passes *passes);

/* As things stand, no further grant will come in this window. */
#define EBSP_GRANT_LAST 1u
/* `batch` may be too large, but no member has more room. */
#define EBSP_GRANT_FORCED 2u

struct ebsp_grant {
    uint32_t struct_size, flags; /* EBSP_GRANT_* */
    uint32_t batch;
    /* To spare a round trip, the member should keep so many mini-batches of its
     * next window, and none that is larger than `kept_size`. */
    uint32_t kept;
    uint64_t kept_size;
    uint64_t most_size; /* that its memory holds; UINT64_MAX: any */
};

/* Takes the next grant.  EBSP_END: the member gets no more in this window.  All
 * fields but `batch` are also set after EBSP_END and EBSP_AGAIN.  The time in
 * this function counts as waiting for the other members. */
int32_t ebsp_take_grant(struct ebsp_run *run, struct ebsp_grant *grant,
                        int64_t timeout_ms);

enum {
    EBSP_REPORT_WARNING = 1, /* the run shows the text, once for all workers */
    /* The program is about to fail, and another process would fail alike. */
    EBSP_REPORT_HOPELESS = 2,
    /* It is about to fail because a share of `samples` was too large. */
    EBSP_REPORT_NO_MEMORY = 3,
    /* Since 1.12.  It will need `samples` bytes of main memory for
     * itself.  The run warns if a machine has too little. */
    EBSP_REPORT_OWN_MEMORY = 22,
    /* Since 1.5.  The text says what the program is doing, as in "it waits for
     * its data".  The run shows it if the program's next step is overdue.  Any
     * thread may report these two. */
    EBSP_REPORT_BUSY = 4,
    EBSP_REPORT_AWAY = 5, /* the same, outside of its training loop */
    /* Since 1.12.  It works on `samples` items (0: an unknown number), as the
     * text says, such as "it reads its stream".  An empty text ends that. */
    EBSP_REPORT_TASK = 24,
    /* Since 1.12.  So many `samples` of these are done.  The run shows that,
     * and does not take the program for hung while the number changes. */
    EBSP_REPORT_PROGRESS = 25,
    /* Since 1.5.  It is about to fail, and the text names the error and its
     * place in the source.  The run ends if the same text recurs. */
    EBSP_REPORT_ERROR = 6,
    /* Since 1.5.  It is about to exit, because the run has gone back to before
     * its place.  It is started again, and that counts as no failure. */
    EBSP_REPORT_TOO_FAR = 7,
    /* Since 1.6, in lockstep.  These say whether the run trains what the
     * program trains alone, and the worst one goes into the summary.  The text
     * is a clause that can follow "because". */
    EBSP_REPORT_DIFFERENT = 8,
    EBSP_REPORT_UNCHECKED = 9,
    EBSP_REPORT_SAME = 10, /* a text names an exception, such as "dropout" */
    /* Since 1.12.  It computes on the GPU that the text names.  `samples`
     * identifies that card among those of all machines, and the run warns if
     * two programs have the same.  0 is equal to no other. */
    EBSP_REPORT_CARD = 21,
    /* Since 1.6.  So many `samples` of the whole run were never trained on. */
    EBSP_REPORT_UNTRAINED = 11,
    /* Since 1.9.  These are like SAME, and say what it rests on in the step
     * under way: the gradients of shares agree with that of their mini-batch,
     * or the program has only looked for known causes of a difference. */
    EBSP_REPORT_COMPARED = 12,
    EBSP_REPORT_WATCHED = 13,
    /* Since 1.9.  It is about to fail on the shape of its share.  `samples` has
     * flags EBSP_RESULT_NO_*, which all later results repeat. */
    EBSP_REPORT_BAD_SHARE = 14,
    /* Since 1.18, in lockstep.  It cannot be cut, and the text says why.
     * The job goes on in another way, unless it has chosen one. */
    EBSP_REPORT_SPLITS = 34,
    /* Since 1.9, in lockstep.  It has chosen another training than the lead, as
     * the text says.  The run ends this program, and does not replace it. */
    EBSP_REPORT_OTHER_CHOICE = 16,
    /* Since 1.12, in lockstep.  The tensors that a STEP has will take `samples`
     * bytes in their own types. */
    EBSP_REPORT_GRADIENT_SIZE = 28,
    /* Since 1.12, in lockstep.  The training will end after `samples` steps. */
    EBSP_REPORT_LAST_STEP = 29,
    /* Since 1.15, with EBSP_START_WHOLE_STEPS.  It begins the step of its
     * order.  If that is overdue, the policy may go on without the worker, so a
     * program that comes late first pushes no samples, for a new order. */
    EBSP_REPORT_BEGINS = 32,
    /* Likewise.  It skips too slowly to gain anything, and should get no more
     * steps.  The text is a clause that can follow "because". */
    EBSP_REPORT_TOO_SLOW = 33,
    /* Since 1.12, in lockstep.  Its state, with the values, has or will have
     * `samples` bytes.  A later report corrects an earlier one. */
    EBSP_REPORT_STATE_SIZE = 17
};

/* Since 1.18, a flag in `samples` of WARNING: it says why little is shared. */
#define EBSP_WARNING_OBSTACLE 1u

/* Since 1.10, a flag in `samples` of UNCHECKED and WATCHED.  "ebsp check"
 * cannot settle this finding, so the run does not offer that command. */
#define EBSP_FINDING_NO_CHECK 1u
/* Since 1.12, a flag in `samples` of DIFFERENT.  A lost worker has changed the
 * samples of the step to which the last call belongs.  The run counts these
 * steps. */
#define EBSP_FINDING_AFFECTED 2u

/* Since 1.12, a flag in `samples` of OTHER_CHOICE.  The program cannot make the
 * steps of the lead, and the text is the whole reason. */
#define EBSP_CHOICE_FORCED 1u

/* Since 1.2 a program that is dealt mini-batches may call it, too. */
int32_t ebsp_report(struct ebsp_run *run, uint32_t kind, const char *text,
                    uint64_t samples);

/* Since 1.5.  Between ebsp_open and ebsp_close, SIGTERM, SIGINT, SIGHUP,
 * SIGQUIT, SIGUSR1 and SIGUSR2 take effect half a second late, and not at all
 * while the run gets its last checkpoint.  A child process that the program
 * needs for that, such as a loader of data, calls this function.  It then
 * ignores these signals unless they come from its parent or from ebsp. */
void ebsp_shield_helper(void);

/* Since 1.12.  A helper that the program has not forked itself, such as the
 * child of a fork server, names the program's process in place of its parent.
 */
void ebsp_shield_helper_of(int32_t program);

#ifdef __cplusplus
}
#endif

#endif
