/* SPDX-License-Identifier: Apache-2.0 */
/* One model that a live run trains, with its ledger, its evaluations and its
 * checkpoints.  An ordinary run has one, and a job with "models" one for each.
 *   trained_model.c  its life, and the end of its training
 *   evaluation.c     evaluations
 *   checkpointing.c  checkpoints */
#ifndef EBSP_LIVE_COORDINATOR_TRAINED_MODEL_H
#define EBSP_LIVE_COORDINATOR_TRAINED_MODEL_H

#include "core/job/epoch_timer.h"
#include "core/ledger/ledger.h"
#include "live/coordinator/checkpoint_timer.h"
#include "live/coordinator/checkpoint_writer.h"
#include "live/coordinator/coordinator.h"
#include "live/coordinator/eval_thread.h"
#include "live/coordinator/push_limits.h"

/* How far a run or one of its models has come, and how it ends. */
struct training_state {
    enum coordinator_phase phase;
    char stopped[96]; /* why it was stopped early; "" if it was not */
    struct err failure;
    int64_t start_ns, end_ns; /* of the training; 0: not yet */
    bool concluded;           /* the final parameters are known */
    bool hasty;               /* interrupted: pending evaluations are skipped */
};

/* What a model asks of its run.  An ordinary run ends with its model; one with
 * "models" goes on until the last of them has ended. */
struct trained_model_handlers {
    /* It has been evaluated or saved, or has its final parameters. */
    void (*on_news)(struct trained_model *m);
    /* Its training is to end; why as in coordinator_begin_ending. */
    void (*end)(struct trained_model *m, const char *why);
    /* It may be over now: see trained_model_is_busy. */
    void (*check_over)(struct trained_model *m);
    /* Ends the whole run with this error. */
    void (*fail)(struct trained_model *m, const struct err *why);
};

/* Everything is borrowed. */
struct trained_model_config {
    struct job *job;            /* that of a program gets its tensors later */
    const struct dataset *data; /* NULL for a program */
    const struct augment_config *augment;
    const char *dir;    /* that has its checkpoints */
    const char *resume; /* checkpoint folder, or NULL */
    struct events *events;
    struct log *log;
    const struct trained_model_handlers *handlers;
};

struct trained_model {
    struct coordinator *coordinator;
    struct trained_model_config c;
    /* That of the run, or in a job with "models" one of its own. */
    struct training_state *state;

    const struct segtab *t;
    struct ledger ledger;
    bool has_params;      /* the store has initial values, or a checkpoint's */
    bool is_recalibrated; /* the final ones have new running statistics */
    struct push_limits limits;
    double loss_sum, loss_weight; /* fading mean of the training loss */

    struct checkpoint_state before; /* sums over earlier sessions */
    uint64_t samples_before;
    uint64_t earlier_trainings; /* of its program, before the one under way */
    bool has_ended_training;    /* and has not begun the next one */
    bool lacks_ended_training;  /* the last checkpoint of one is not kept */
    struct checkpoint_writer *writer;
    struct {
        struct epoch_timer timer;
        char *path;        /* of the newest checkpoint; NULL: none */
        uint64_t version;  /* of that one */
        uint64_t n_failed; /* in this session */
        struct checkpoint_timer clock;
        /* What has asked for the checkpoint that the placement has put off. */
        enum { SAVE_NOT_ASKED, SAVE_TIMED, SAVE_ASKED } pending;
        int64_t prepared_ns; /* for which workers have stood still for it */
        bool is_late;        /* the log has said that it is overdue */
        /* From then on servers have time for a checkpoint that is not due. */
        int64_t affordable_ns;
        /* The last snapshot, and the last one that is written; or zeros. */
        struct {
            uint64_t version, samples;
            double seconds; /* of this session's training */
            bool is_timed;
        } taken, whole, earlier;
        /* The numbers of `taken` are still on their way to the coordinator.  If
         * they never come, `earlier` is the last snapshot again. */
        bool is_travelling;
    } saved;

    struct eval_thread *eval_thread; /* NULL for a program */
    struct {
        struct epoch_timer timer;
        double accuracy, loss, worst, best_accuracy;
        struct score peak; /* see job/outcome/setback.h */
        uint64_t samples;  /* consumed by the newest evaluated model */
        uint64_t version;  /* of that model */
        int64_t ns;
        struct {
            double sum, n;   /* accuracies that wait for the run's evaluation */
            double accuracy; /* their last mean; NAN: there is none */
        } own;               /* the workers' own models, see "eval_workers" */
    } eval;
    struct {
        struct best *best;  /* NULL: the last model counts, not the best one */
        struct score score; /* SCORE_NONE: no model is kept yet */
        struct score test;  /* what it reaches on the test samples */
        struct patience patience;
    } kept;

    struct dataset_sender *dataset_sender; /* only network/ uses it */
};

static inline bool
trained_model_has_validation(const struct trained_model *m)
{
    return m->c.data && m->c.data->validation.n > 0;
}

/* trained_model.c */
void trained_model_init(struct trained_model *m, struct coordinator *co,
                        const struct trained_model_config *c,
                        struct training_state *state);
/* Initializes co->model as the only model of an ordinary run. */
void trained_model_init_only(struct coordinator *co);
/* Fills the ledger and the sums of earlier sessions, from the job or from a
 * checkpoint.  share: the parameters lie in shared memory, which is reserved_fd
 * unless that is -1. */
int trained_model_load(struct trained_model *m, bool share, int reserved_fd,
                       struct err *err);
/* Starts to count the epochs until an evaluation and a checkpoint are due, and
 * makes the checkpoint writer. */
int trained_model_open(struct trained_model *m, struct err *err);
/* Makes a checkpoint writer for the job's tensors, in place of the old one. */
int trained_model_open_writer(struct trained_model *m, struct err *err);
/* Ends the threads that evaluate and write checkpoints.  This function and the
 * next also take a model that is all zeros. */
void trained_model_close(struct trained_model *m);
void trained_model_release(struct trained_model *m);
/* The epoch in which so many samples had been used. */
double trained_model_epoch_of(const struct trained_model *m, uint64_t samples);
/* Starts the evaluation and checkpoint that are due after so many epochs. */
void trained_model_start_due(struct trained_model *m, double epochs);
/* Completes the final parameters, and records them.  at_ns: when they were
 * known. */
void trained_model_end_training(struct trained_model *m, int64_t at_ns);
/* Then starts the last evaluation and the last checkpoint. */
void trained_model_conclude(struct trained_model *m);
/* Does its end wait for a checkpoint or an evaluation? */
bool trained_model_is_busy(const struct trained_model *m);
void trained_model_failf(struct trained_model *m, enum err_code code,
                         const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* evaluation.c */
#define COORDINATOR_TARGET_REACHED "target accuracy reached"
/* Finds the best evaluation of the sessions before a resume. */
void trained_model_recall_peak(struct trained_model *m);
/* Starts an evaluation of the current parameters. */
void trained_model_evaluate(struct trained_model *m, bool final);
/* Takes the result for this version of the parameters.  It may end the
 * training. */
void trained_model_take_evaluation(struct trained_model *m,
                                   const struct eval_thread_result *r,
                                   uint64_t version);
eval_thread_fn trained_model_on_evaluated; /* ctx: the model */

/* checkpointing.c */
/* Takes a checkpoint now; it is written while the training continues. final:
 * the end waits for it, and a failure to write it fails the run. */
void trained_model_save_checkpoint(struct trained_model *m, bool final);
/* Takes a checkpoint by time, which evicts only others of its kind. */
void trained_model_save_timed(struct trained_model *m);
/* Takes such a checkpoint ahead of a step that may fail, if much is unsaved. */
void trained_model_save_early(struct trained_model *m);
/* The placement cannot take the checkpoint that it has put off. */
void trained_model_skip_checkpoint(struct trained_model *m, const char *why);
/* The placement passes the snapshot that it is being given to the writer only
 * when its numbers have arrived, which may never happen. */
void trained_model_note_travel(struct trained_model *m);
void trained_model_end_travel(struct trained_model *m, bool has_arrived);
/* The run has gone back to its last checkpoint, so no work is unsaved. */
void trained_model_note_rollback(struct trained_model *m);
/* The samples that the run has used since its last checkpoint, and the seconds
 * for which it has trained. */
uint64_t trained_model_count_unsaved(const struct trained_model *m);
double trained_model_get_unsaved_seconds(const struct trained_model *m);
/* Writes "4080 samples (2m 10s of training) since the start of the run". */
const char *trained_model_describe_unsaved(const struct trained_model *m,
                                           char *to, size_t cap);
/* What its checkpoints hold: the sums of the whole run about workers and
 * pushes, and its own for the rest. */
void trained_model_get_sums(const struct trained_model *m,
                            struct checkpoint_state *st);
/* Context: the model. */
extern const struct checkpoint_writer_handlers trained_model_writer_handlers;

#endif
