/* SPDX-License-Identifier: Apache-2.0 */
/* The engine of `ebsp run`: a user's program computes (job/program.h), and is
 * dealt its mini-batches ahead of their use.
 *   engine.c  the table
 *   join.c    the programs' tensors and initial values
 *   compare.c programs that differ from the run's
 *   cards.c   the GPUs on which they compute
 *   needs.c   whether each machine has the memory for the run
 *   orders.c  orders and mini-batches, to the last order
 *   batches.c how mini-batches are dealt, and who leads
 *   steps.c   the same for whole steps, if the program joins by itself
 *   absence.c programs that are late outside of their whole steps
 *   models.c  work that stays in a worker's own model, which its agent holds
 *   pushes.c  what a push stands for; the mini-batches of a bad one
 *   totals.c  sums of the programs' numbers
 *   journal.c the bytes that the lead stores for all programs
 *   frames.c  which frames of wire/msg_program.h may come when; TELL, REPORT
 *   ending.c  programs that end, early or after the run */
#ifndef EBSP_LIVE_COORDINATOR_PROGRAM_PROGRAM_H
#define EBSP_LIVE_COORDINATOR_PROGRAM_PROGRAM_H

#include "base/buf.h"
#include "core/checkpoint/trainings.h"
#include "core/job/command/command.h"
#include "core/ledger/dealer.h"
#include "core/rundir/journal.h"
#include "live/coordinator/coordinator_impl.h"
#include "net/wire/msg_lockstep.h"
#include "net/wire/msg_program.h"

/* An engine's handler of MODEL. */
typedef int program_model_fn(struct worker_slot *w, const struct frame_head *h,
                             const void *body, struct err *err);

/* A MODEL that has come before the one that it is compared with. */
struct waiting_model {
    program_model_fn *handle; /* NULL: none waits */
    struct buf text;
};

/* What a worker has reported about its training; 0: nothing. */
struct slot_needs {
    uint64_t machine, program, push, gradient, state; /* bytes */
    uint64_t last_step;
    bool has_joined; /* these are complete */
    bool was_warned; /* about its machine */
};

/* Where a program stands that is dealt whole steps. */
struct step_place {
    uint64_t first;     /* the lowest step that it can be dealt */
    uint64_t awaited;   /* it gets no order until so many steps are done */
    uint64_t epoch_end; /* where it expects to wait next; 0: unknown */
    uint64_t seen;      /* steps that its parameters have */
    int64_t step_ns;    /* the usual time of a step; 0: unknown */
    int64_t last_ns;    /* and that of the last one */
    bool is_parked; /* it waits with its order, and the policy is not told */
    bool leads;

    /* These are for absence.c. */
    bool tells_begin;       /* it has reported the beginning of a step */
    bool has_begun;         /* the step of its order */
    bool is_absent;         /* it keeps its order outside of the policy */
    bool rests;             /* it gets only steps that no other can take */
    uint64_t delayed;       /* the last end of an epoch that it has held up */
    uint64_t n_since_delay; /* its pushes */
};

/* The state of the program that has a rank. */
struct slot_program {
    bool is_accepted;  /* its model was accepted */
    bool has_trained;  /* it has got an order */
    bool is_working;   /* it is computing an order */
    bool is_finished;  /* its own data are used up, or it has ended */
    bool has_ended;    /* and its agent stays, for the worker's model */
    bool has_model;    /* its agent holds the worker's model */
    bool has_moved;    /* it has pushed a delta, and only it has the model */
    bool is_fresh;     /* its last push was bad */
    uint32_t outlived; /* pushes of the lead since it has ended */
    uint32_t ahead;    /* mini-batches that it reads in advance */
    uint32_t per_step; /* mini-batches per step in its last push; 0: one */
    uint32_t steps;    /* steps of its order */
    uint64_t samples;  /* samples that the run had used at its order */
    uint64_t sent;    /* serial of the first mini-batch that it does not know */
    uint64_t sat_out; /* version + 1 of the last round that it left out */
    bool has_used;    /* USED has come, its PUSH not yet */
    struct msg_used used;  /* without the arrays */
    uint32_t epochs_begun; /* 1 + the epoch of its last push; 0: none */
    uint32_t signal_until; /* see program_note_signal */
    struct totals *totals; /* its last numbers for totals.c, or NULL */
    uint64_t card[16];     /* the identities of its first GPUs */
    size_t n_cards;
    uint64_t last_write; /* the serial number of its last one to the journal */
    bool has_sent_script;
    bool has_trainer; /* which waits for the answer to TRAINER */
    /* Warnings have said in what it differs from the run. */
    bool has_other_script, has_other_command, has_other_samples;
    uint64_t model_hash; /* of the text that was accepted; 0: none */
    bool has_same_code;  /* as the run, and both have told theirs */
    struct waiting_model waiting;
    struct step_place place;
    struct slot_needs needs; /* this outlives the program */
};

/* The main memory that a run needs on one machine, in bytes. */
struct memory_need {
    bool is_home; /* the coordinator runs there */
    uint32_t n_workers;
    uint32_t n_unshared; /* those that share no memory with the coordinator */
    double vector;       /* the parameters as float32 */
    double programs, pushes; /* the sums of the workers' reports */
    double exchange, state;  /* what ebsp adds always, and at a checkpoint */
};

#define PROGRAM_EPOCHS_COMPARED 64

struct run_program {
    struct checkpoint_trainings resumed; /* empty in a new run */
    /* The training had ended before the run was resumed.  It then makes no
     * step, and changes neither the checkpoints nor the journal. */
    bool repeats_training;
    struct dealer dealer;   /* has no queues until a model is known */
    int reserved_fd;        /* memory for the parameters until then, or -1 */
    uint32_t owner;         /* rank whose model the others must have */
    struct command command; /* with its files as they were at the start */
    const struct worker_slot *giver; /* asked for initial values, or NULL */
    bool holds_models; /* each MODEL waits for program_renew_model */
    bool has_settings;
    uint8_t notice[WIRE_MAX_NOTICE]; /* the lead's last one */
    uint32_t notice_size;
    bool was_warned;      /* about an accuracy outside of 0 to 1 */
    bool was_home_warned; /* about the memory of the coordinator's machine */
    bool has_local_work;  /* an order has left its work with a worker */
    bool lead_has_ended;  /* no successor may overwrite what it has saved */
    bool ends_by_signal;  /* the last program that has ended had got one */
    uint64_t warning[32]; /* hashes of those that programs have reported */
    unsigned n_warnings;
    struct epoch_order {
        uint32_t epoch, rank;
        uint64_t hash; /* hash of that rank's mini-batches, or 0 */
    } order[PROGRAM_EPOCHS_COMPARED];
    /* A program has ended before the lead's, or was refused.  One that starts
     * again might do the same. */
    bool may_not_return;
    uint64_t n_reached; /* the script is known to have so many whole steps */
    struct {
        struct journal file;
        const struct worker_slot *writer; /* the last one, or NULL */
        bool has_failed;
    } journal;

    struct slot_program slot[]; /* the workers' slots point here */
};

/* What differs between dealing mini-batches and dealing whole steps. */
struct dealing {
    const char
        *different; /* the verdict's reason with several workers, or NULL */
    /* The run ends with the lead, and keeps its notice for the next one. */
    bool depends_on_lead;
    /* Optional.  Returns ebsp_memory.first_step for a program that joins. */
    uint64_t (*admit)(struct worker_slot *w);
    bool (*has_work)(const struct worker_slot *w);
    /* Fills the prefetch queue for an order, which the worker may have to do
     * without. */
    int (*fill_queue)(struct worker_slot *w, uint32_t wanted, bool *has_any,
                      struct err *err);
    /* The program asks for more, in this epoch. */
    int (*add_to_queue)(struct worker_slot *w, uint32_t wanted, uint32_t epoch,
                        struct err *err);
    /* The worker gets an order with steps.  This chooses the lead. */
    void (*begin_order)(struct worker_slot *w,
                        const struct policy_host_release *how);
    uint64_t (*count_done)(const struct coordinator *co); /* for steps_done */
    /* Optional.  The factor of a step that is ordered as a gradient. */
    double (*weigh_movement)(const struct coordinator *co);
    /* Optional.  The program has pushed nothing.  True: it keeps its order. */
    bool (*on_skipped)(struct worker_slot *w);
    void (*on_accepted)(struct worker_slot *w); /* optional; see w->order */
    /* Takes what a bad push stands for out of the prefetch queue. */
    void (*pass_on)(struct worker_slot *w);
    void (*on_settled)(struct coordinator *co); /* optional */
    void (*on_ending)(struct coordinator *co);  /* optional */
};

extern const struct dealing dealing_of_batches, dealing_of_steps;

/* Functions without a comment are entries of struct engine_ops or of struct
 * slot_frame. */

/* engine.c: entries that the engine of lockstep/ has, too. */
int program_load(struct coordinator *co, struct err *err);
int program_reserve_params(struct coordinator *co, struct err *err);
void program_close(struct coordinator *co);
void program_describe_start(const struct coordinator *co, struct events *e);
bool program_is_proven(const struct coordinator *co);
uint32_t program_get_epochs(const struct trained_model *m);
double program_show_rate(const struct coordinator *co, double lr);
void program_get_shared(const struct worker_slot *w, int fd[JOIN_FDS]);
void program_check_joined(struct worker_slot *w, int64_t now_ns);
void program_describe_joined(const struct coordinator *co, char *to,
                             size_t cap);

/* join.c */
/* The two halves of program_on_model: checks or takes the model; answers. */
int program_read_model(struct worker_slot *w, const struct frame_head *h,
                       const void *body, struct err *err);
int program_send_accept(struct worker_slot *w, struct err *err);
/* Makes the model that waits in this slot the run's, in place of that of an
 * earlier training.  The counts of samples and updates go on. */
int program_renew_model(const struct worker_slot *w, struct err *err);
/* Decides about a trainer that waits, if that is possible by now. */
void program_answer_trainer(struct worker_slot *w);
int program_on_trainer(struct worker_slot *w, const struct frame_head *h,
                       const void *body, struct err *err);
int program_on_model(struct worker_slot *w, const struct frame_head *h,
                     const void *body, struct err *err);
/* Asks the lowest rank for its initial values, unless the store has them. */
bool program_ask_values(struct coordinator *co);
int program_on_values(struct worker_slot *w, const struct frame_head *h,
                      const void *body, struct err *err);
/* The worker keeps its prefetch queue, because the program may have read those
 * mini-batches already. */
void program_on_cut(struct worker_slot *w);
/* The mini-batches of its prefetch queue return to the run's queue. */
void program_take_back(struct worker_slot *w);
void program_forget(struct worker_slot *w);

/* compare.c */
int program_note_command(struct coordinator *co, struct err *err);
int program_on_script(struct worker_slot *w, const struct frame_head *h,
                      const void *body, struct err *err);
/* ERR_CONFIG if the model does not fit.  Warns about other samples or code. */
int program_compare_model(struct worker_slot *w, const struct jcur *root,
                          struct err *err);
/* Enters what these comparisons have found into the verdict.  That waits until
 * the worker has computed or led a step, before which it changes nothing. */
void program_judge_differences(const struct worker_slot *w);
/* Returns true if the model has to wait for the one that it is compared with.
 * program_retry_model passes it to `handle` once that has come. */
bool program_put_off_model(struct worker_slot *w, const struct frame_head *h,
                           const void *body, program_model_fn *handle);
void program_retry_model(struct worker_slot *w);
void program_retry_models(struct coordinator *co); /* all that wait */
void program_drop_model(struct worker_slot *w);

/* cards.c: handles EBSP_REPORT_CARD. */
void program_note_card(struct worker_slot *w, const struct msg_report *m);

/* needs.c */
/* Takes a report if it belongs to slot_needs. */
void program_note_need(struct worker_slot *w, const struct msg_report *m);
/* The worker has made these reports.  Warns once for each machine that has too
 * little. */
void program_check_needs(struct worker_slot *w);
void program_add_need(const struct coordinator *co, struct memory_need *n);

/* orders.c */
const struct dealing *program_get_dealing(const struct coordinator *co);
/* With whole steps a replacement has the rank of a lost lead, but leads only if
 * it is chosen. */
bool program_is_lead(const struct worker_slot *w);
/* The queues exist from when the first program has described its model. */
struct prefetch_queue *program_get_queue(const struct worker_slot *w);
/* Does each program read its own data, instead of being dealt mini-batches? */
bool program_has_own_data(const struct coordinator *co);
/* Does every update wait for the pushes of all workers, as under bsp? */
bool program_has_rounds(const struct coordinator *co);
bool program_has_work(const struct worker_slot *w);
/* Fills w->order, and sends the DEAL that comes before its ORDER. */
int program_deal(struct worker_slot *w, const struct policy_host_release *how,
                 bool *none, struct err *err);
/* Sends the order again, with the newest parameters. */
void program_repeat_order(struct worker_slot *w);
struct msg_cursor program_get_key(const struct worker_slot *w);
void program_amend_order(const struct worker_slot *w, struct msg_order *m,
                         struct msg_cursor *step);
void program_describe_order(const struct worker_slot *w, struct events *e);
int program_on_ask(struct worker_slot *w, const struct frame_head *h,
                   const void *body, struct err *err);
/* The worker has answered its order.  If the run has ended, it gets the final
 * parameters now. */
void program_on_answer(struct worker_slot *w);
/* Programs get the final parameters as soon as they wait for an order. */
void program_let_finish(struct coordinator *co);

/* absence.c */
/* True if worker 0 has waited for the others at the start for a second, and
 * for so many more. */
bool program_has_waited_for_start(const struct coordinator *co, double more_s);
bool absence_allows_start(const struct coordinator *co);
/* These handle EBSP_REPORT_BEGINS and EBSP_REPORT_TOO_SLOW. */
void absence_note_begin(struct worker_slot *w);
void absence_rest(struct worker_slot *w, const char *why);
/* Returns whether a worker has left the policy. */
bool absence_check(struct coordinator *co);

/* models.c */
/* Returns whether the order has no steps.  The agent answers such an order
 * alone, from the worker's model. */
bool program_has_empty_order(const struct worker_slot *w);
/* Returns whether the worker's model has work that has not flowed on. */
bool program_carries(const struct worker_slot *w);
/* Notes what a release does to the worker's model, before it is dealt. */
int program_follow_release(struct worker_slot *w,
                           const struct policy_host_release *how,
                           struct err *err);
int program_on_fetch(struct worker_slot *w, struct err *err);
/* The program has taken no step for its order.  Takes the worker out of the
 * policy, but not the work in its model out of the run. */
void program_withdraw(struct worker_slot *w, const char *why);

/* pushes.c */
/* Counts the mini-batches that the program has last reported as used. */
uint32_t program_count_used(const struct worker_slot *w);
/* Marks the oldest n mini-batches of a queue as done, although they have
 * contributed nothing. */
void program_skip(struct worker_slot *w, struct prefetch_queue *q, uint32_t n,
                  const char *why);
/* Was this mini-batch in a bad push of another worker? */
bool program_was_bad_elsewhere(const struct worker_slot *w,
                               const struct dealt *x);
int program_on_used(struct worker_slot *w, const struct frame_head *h,
                    const void *body, struct err *err);
bool program_take_answer(struct worker_slot *w);
void program_on_late_push(struct worker_slot *w);
void program_describe_push(const struct worker_slot *w, struct events *e);
/* Moves the mini-batches of a good push from the prefetch queue to w->order. */
int program_accept(struct worker_slot *w, struct err *err);
/* Leaves out the mini-batches of a bad push that were bad on another worker,
 * too.  False: there are none. */
bool program_blame_data(struct worker_slot *w);
void program_pass_on(struct worker_slot *w);
void program_retry(struct worker_slot *w);

/* totals.c */
int program_on_total(struct worker_slot *w, const struct frame_head *h,
                     const void *body, struct err *err);
/* Answers the workers that need not wait for their sums any longer. */
void program_answer_totals(struct coordinator *co);
void program_forget_totals(struct worker_slot *w);

/* journal.c */
bool program_may_use_journal(const struct worker_slot *w);
int program_on_journal(struct worker_slot *w, const struct frame_head *h,
                       const void *body, struct err *err);
/* Like program_on_journal, but the caller says whether a write counts. */
int program_take_journal(struct worker_slot *w, const struct frame_head *h,
                         const void *body, bool leads, struct err *err);

/* frames.c */
extern const struct slot_frame program_frames[];
bool program_is_joined(const struct worker_slot *w);
bool program_is_accepted(const struct worker_slot *w);
bool program_may_be_ready(const struct worker_slot *w);
bool program_may_say_bye(const struct worker_slot *w);
int program_on_ready(struct worker_slot *w, const struct frame_head *h,
                     const void *body, struct err *err);
void program_take_report(struct worker_slot *w, const struct msg_report *m);
int program_on_tell(struct worker_slot *w, const struct frame_head *h,
                    const void *body, struct err *err);

/* ending.c */
int program_on_bye(struct worker_slot *w, const struct frame_head *h,
                   const void *body, struct err *err);
/* Handles MSG_REPORT_SIGNAL. */
void program_note_signal(struct worker_slot *w);
/* The program has ended with success, and its agent has answered the order. */
void program_on_ended(struct worker_slot *w);
/* To be called before each push of the lead. */
void program_dismiss_ended(const struct worker_slot *lead);
/* program_forget for a worker that is lost or removed. */
void program_on_lost(struct worker_slot *w);
bool program_end_if_done(struct coordinator *co);
void program_check_finishing(struct worker_slot *w, int64_t now);
void program_on_exit(struct worker_slot *w, enum err_code code,
                     const char *how);

#endif
