/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator of a run: worker connections, the policy, the parameter
 * store, evaluation and checkpoints, all on one libuv loop.
 *
 * The caller creates the loop, starts the worker processes (launch) against
 * coordinator_get_port, reports each process that ends, and runs the loop until
 * coordinator_is_over; then it calls coordinator_close and runs the loop until
 * it is empty. */
#ifndef EBSP_LIVE_COORDINATOR_COORDINATOR_H
#define EBSP_LIVE_COORDINATOR_COORDINATOR_H

#include "base/err.h"
#include "core/job/evaluate.h"
#include "core/job/job.h"
#include "core/rundir/verdict.h"
#include "net/io/conn.h"
#include "net/io/loop.h"
#include "net/wire/join.h"

struct events;
struct log;
struct policy_lib;
struct coordinator;
struct roster;
struct trained_model;

enum files_way {
    FILES_STAY,        /* on another machine */
    FILES_ARE_FETCHED, /* from there, at the end of the run */
    FILES_ARE_HERE     /* in the user's folder, which a host may share */
};

/* Starts and ends processes for the coordinator.  `life` is the number of
 * processes that a rank had before.  The owner reports their ends with
 * coordinator_worker_exited. */
struct coordinator_starter {
    /* shared: descriptors for the worker process to inherit: the parameters,
     * the memory for its contributions, the data set.  NULL: the worker pulls
     * and pushes over its connection. */
    int (*start)(void *ctx, uint32_t rank, uint32_t life,
                 const int shared[JOIN_FDS], struct err *err);
    /* Can the process of this rank share memory with the coordinator? */
    bool (*is_here)(void *ctx, uint32_t rank);
    /* The name by which the user knows the rank's host, such as an alias of
     * ssh.  The machine's own name may be random, or the same on all hosts. */
    const char *(*get_host)(void *ctx, uint32_t rank);
    /* Writes where that host may listen for other hosts although it has a
     * tunnel.  False: it has no tunnel, or must open no port.  May be NULL. */
    bool (*find_bypass)(void *ctx, uint32_t rank, char *address, size_t cap);
    /* Has an earlier session of the run trained with that host? */
    bool (*is_known)(void *ctx, uint32_t rank);
    /* Has the last attempt to reach the rank's host failed in the network? */
    bool (*is_unreachable)(void *ctx, uint32_t rank);
    /* Has the rank's process lost its ssh, and is a new one being tried? */
    bool (*is_seeking)(void *ctx, uint32_t rank);
    /* Finds out whether that host answers, and leaves the rank's process alone.
     * Unless it returns -1, coordinator_host_pinged follows. */
    int (*ping)(void *ctx, uint32_t rank);
    /* What becomes of the files that the rank's program writes. */
    enum files_way (*get_files_way)(void *ctx, uint32_t rank);
    /* Starts parameter server k, whose rank is WIRE_SERVER_RANK + k. */
    int (*serve)(void *ctx, uint32_t k, struct err *err);
    /* Assigns a rank that is new in the run to "local" or a host, and
     * gives that host's limit of a share; 0: it has none. */
    int (*place)(void *ctx, uint32_t rank, const char *host,
                 uint32_t *max_batch, struct err *err);
    /* Ends the process of the rank at once, if there is one. */
    void (*kill)(void *ctx, uint32_t rank);
    /* Describes how far a process is that has not connected, for the log:
     * "(HOST): ...". */
    void (*describe)(void *ctx, uint32_t rank, char *to, size_t cap);
};

/* What a run needs that takes joiners (ebsp-join(1)). */
struct coordinator_joiners {
    struct roster *roster;
    uint32_t n_own; /* the starter has the ranks below this, joiners the rest */
    const char *program_env; /* as in struct join */
    void (*on_admitted)(void *ctx, const char *name, const char *address,
                        uint32_t n_seats);
    /* These report on the processes of joiners as a launcher does on its own.
     */
    void (*on_output)(void *ctx, uint32_t rank, bool is_stderr,
                      const char *bytes, size_t n);
    void (*on_exit)(void *ctx, uint32_t rank, uint32_t life, enum err_code code,
                    const char *how);
    void *ctx;
};

/* One model of a job with "models". */
struct coordinator_model {
    struct dataset *data;
    struct augment_config augment;
    char *dir;    /* its folder in the run directory */
    char *resume; /* its checkpoint folder, or NULL */
};

/* What programs have found out since the last checkpoint, too.  A session that
 * starts them again hands it to the next. */
struct coordinator_findings {
    struct verdict verdict; /* without counts */
    char obstacle[WIRE_TEXT_CAP];
    uint32_t avoided; /* as in struct run_lockstep */
    bool has_failed_cut;
};

struct coordinator_config {
    struct job *job;            /* that of a program gets its model here */
    const struct dataset *data; /* NULL for a program */
    const struct augment_config *augment;
    const struct coordinator_model *models; /* of a job with "models" */
    const struct policy_lib *policy;
    const char *run;      /* run directory */
    const char *resume;   /* checkpoint folder, or NULL */
    const char *rescue;   /* the name in checkpoint/rescue.h; NULL: no rescue */
    bool is_restarted;    /* by ebsp: it has reached its hosts before */
    bool is_policy_open;  /* the user has chosen none, so a script may */
    bool is_second_start; /* a script has done so, and the run begins again */
    const char *host;     /* loopback address for workers on this machine */
    const uint8_t *key;   /* IO_KEY_BYTES */
    struct coordinator_findings found;
    struct script_seeds script_seeds;
    bool tls_always;         /* on the loopback address, too */
    const char *remote_host; /* address for workers on other machines; NULL:
                                there are none */
    uint16_t remote_port;    /* 0: any */
    bool remote_insecure;    /* without TLS, as the user asked */
    const struct coordinator_starter *starter; /* of worker processes */
    void *starter_ctx;
    const struct coordinator_joiners *joiners; /* NULL: the run takes none */
    struct emulation *emulation; /* changed by coordinator_emulate */
    struct events *events;
    struct log *log;
    bool share; /* share memory with workers on this machine; the data set must
                   then be shared, too (serialized_share) */
    uint32_t servers; /* parameter servers; 0: the coordinator holds the
                         parameters.  Not with `share`. */

    bool echo;                /* as in struct join */
    int64_t start_timeout_ms; /* for a worker to become ready */
};

/* Everything is borrowed and must outlive the coordinator. */
struct coordinator *coordinator_new(uv_loop_t *loop,
                                    const struct coordinator_config *c,
                                    struct err *err);
uint16_t coordinator_get_port(const struct coordinator *co);
uint16_t
coordinator_get_remote_port(const struct coordinator *co); /* 0: none */
/* Starts the job's workers; one that cannot be started counts as lost. */
void coordinator_start_workers(struct coordinator *co);

/* Reports the result of the starter's `ping`. */
void coordinator_host_pinged(struct coordinator *co, uint32_t rank,
                             bool has_answered);
/* Reports that a worker process has ended.  `how` describes it for the log
 * ("exit status 3", "killed by signal 9 (Killed)"), `code` is the exit status
 * of a run that ends because of it.  Expected after the worker got STOP.  From
 * rank WIRE_SERVER_RANK on it is the process of a parameter server. */
void coordinator_worker_exited(struct coordinator *co, uint32_t rank,
                               uint32_t life, enum err_code code,
                               const char *how);

/* ---- while it runs (ebsp-ctl(1)) ----------------------------------------- */

/* Starts one more worker on "local" or a host, under a free rank; it takes part
 * as soon as it is ready. */
int coordinator_add_worker(struct coordinator *co, const char *host,
                           uint32_t *rank, struct err *err);
/* Stops a worker at once; its mini-batch returns to the queue. */
int coordinator_remove_worker(struct coordinator *co, uint32_t rank,
                              struct err *err);
/* Does so before the training, for a worker that an earlier session has
 * dropped.  The run keeps one that it needs. */
void coordinator_leave_out(struct coordinator *co, uint32_t rank);
/* Which of the first two requests was the last one for the rank. */
enum rank_request { RANK_UNCHANGED, RANK_ADDED, RANK_REMOVED };
enum rank_request coordinator_get_request(const struct coordinator *co,
                                          uint32_t rank);
/* Closes a worker's connection, as a network failure would. */
int coordinator_cut_worker(struct coordinator *co, uint32_t rank,
                           struct err *err);
/* Breaks the next connection over which the worker gives its model to another
 * worker. */
int coordinator_sever_link(struct coordinator *co, uint32_t rank,
                           struct err *err);
/* Changes what workers emulate, including those that start later: appends text
 * to the current settings (emulation_change).  ERR_USAGE. */
int coordinator_emulate(struct coordinator *co, enum emulation_key key,
                        const char *text, struct err *err);
/* Finds the first entry of such a text whose ranks have no worker yet; it takes
 * effect when one joins.  False: there is no such entry. */
bool coordinator_find_absent(const struct coordinator *co, const char *text,
                             uint32_t *first, uint32_t *last);
/* Requests a checkpoint of the current state; coordinator_get_checkpoint
 * returns its path once it is written. */
int coordinator_ask_checkpoint(struct coordinator *co, struct err *err);
/* Number of checkpoints that this session failed to write; *last is the newest
 * error. */
uint64_t coordinator_get_failed_checkpoints(const struct coordinator *co,
                                            struct err *last);

/* Ends the run early: no more orders, workers get STOP, the model is saved and
 * evaluated. */
void coordinator_stop(struct coordinator *co, const char *why);
/* Like coordinator_stop, without the evaluations that are still pending. */
void coordinator_interrupt(struct coordinator *co, const char *why);
/* Ends the run with an error (the first one wins); no checkpoint. */
void coordinator_fail(struct coordinator *co, const struct err *why);

/* True when the run has ended and no checkpoint is being written. */
bool coordinator_is_over(const struct coordinator *co);
/* ERR_OK when the run was completed or stopped. */
const struct err *coordinator_get_failure(const struct coordinator *co);
/* The run is over, but the end of the lead's process may still make it fail. */
bool coordinator_awaits_saver(const struct coordinator *co);
/* Has coordinator_stop been called? */
bool coordinator_is_stop_asked(const struct coordinator *co);
/* The loss behind the failure, if a new session can make up for it. */
struct coordinator_setback {
    enum {
        SETBACK_NONE,
        SETBACK_SERVER, /* a parameter server */
        SETBACK_SAVER,  /* the lead, before it has saved the final model */
        /* Only a new session repeats the trainings that have ended. */
        SETBACK_WORKERS, /* too few are left in a later training */
        SETBACK_STEPS    /* its members have left, to make these again */
    } kind;
    uint64_t servers; /* a bit for each that is lost or out of reach */
};
struct coordinator_setback
coordinator_get_setback(const struct coordinator *co);
struct coordinator_findings
coordinator_get_findings(const struct coordinator *co);
/* Has the run gone on without this worker, although nobody has asked for that?
 */
bool coordinator_has_dropped(const struct coordinator *co, uint32_t rank);
/* Tells the joiners that the run is over; they wait for an interrupted one to
 * be resumed.  Each sends the last output of its workers, and then goes. */
void coordinator_release_joiners(struct coordinator *co, bool is_interrupted);
bool coordinator_has_joiners(const struct coordinator *co);
/* Closes the handles on the loop; call coordinator_free when the loop is
 * empty. */
void coordinator_close(struct coordinator *co);
void coordinator_free(struct coordinator *co);

/* ---- status -------------------------------------------------------------- */

enum coordinator_phase {
    COORDINATOR_STARTING, /* waiting for workers */
    COORDINATOR_TRAINING,
    COORDINATOR_ENDING, /* workers get STOP, the last evaluation runs */
    COORDINATOR_OVER
};

struct coordinator_status {
    enum coordinator_phase phase;
    const char *stopped; /* why the run was stopped early, or NULL */
    const char *policy;
    uint32_t workers_ready; /* connected and ready */
    uint32_t workers;       /* all that take part or may come back */
    uint32_t workers_lost;  /* so far */
    uint64_t samples, samples_total, samples_session;
    uint32_t epochs; /* like samples_total 0 if a program does not tell */
    double epoch;    /* done so far */
    uint64_t updates;
    double seconds;       /* of training, this session */
    double rate;          /* samples per second, over the last seconds */
    double loss;          /* running mean of training loss; NaN at first */
    const char *measured; /* by evaluations: "test" or "validation" samples */
    double accuracy;      /* last evaluation; NaN if there is none */
    double test_loss;
    double eval_epoch;    /* when its snapshot was taken */
    double own_accuracy;  /* mean of "eval_workers" in it, or NaN */
    double best_accuracy; /* NaN before the first */
    uint64_t max_staleness;
    double mean_staleness;
    char note[96];        /* last note of the policy; "" if none */
    double waiting_share; /* of worker time so far, 0..1 */
};
void coordinator_get_status(const struct coordinator *co,
                            struct coordinator_status *st);
/* The accuracy of the last evaluation, or its loss where the data have no
 * classes; NaN before the first. */
double coordinator_get_score(const struct coordinator_status *st);

struct coordinator_worker {
    uint32_t rank, life;
    const char *state; /* as in STATUS of ebsp-ctl(1) */
    const char *host;  /* "" until it connects */
    uint64_t pid;
    uint64_t iterations, clock;
    double last_heard_s, silence_limit_s; /* NaN: not connected */
    double share; /* in lockstep: samples of its last mini-batch; else NaN */
    double iteration_median_s, iteration_limit_s; /* NaN: no history */
    uint32_t restarts, bad_pushes;
    bool is_mixing; /* an exchange under way waits for its answer */
    bool is_joiner; /* a joiner has started its process */
};
/* Makes the verdict "not checked" at best, for a reason that "ebsp check"
 * cannot settle. */
void coordinator_doubt(struct coordinator *co, const char *reason);
/* Is the output of this rank's program for the terminal?  That of the lead is,
 * and that of rank 0 until it has handed over or is replaced in lockstep. */
bool coordinator_shows_output(const struct coordinator *co, uint32_t rank);
/* The rank whose program evaluates and saves. */
uint32_t coordinator_get_lead(const struct coordinator *co);
/* Workers have ranks 0..count-1; some may be absent. */
uint32_t coordinator_get_worker_count(const struct coordinator *co);
void coordinator_get_worker(const struct coordinator *co, uint32_t rank,
                            struct coordinator_worker *to);

/* Called on the loop after each evaluation and when the phase changes. */
typedef void coordinator_news_fn(void *ctx);
void coordinator_set_news(struct coordinator *co, coordinator_news_fn *fn,
                          void *ctx);

/* Writes summary.json as text; call it after the end. */
struct buf;
int coordinator_summary(const struct coordinator *co, struct buf *to,
                        struct err *err);
/* Path of the last checkpoint written, or NULL.  With "models" it is the folder
 * of all of them, once each has a checkpoint. */
const char *coordinator_get_checkpoint(const struct coordinator *co);
/* True if the training has ended with a checkpoint, but the program that was to
 * evaluate and save that model has failed. */
bool coordinator_lacks_saver(const struct coordinator *co);
/* True if the program has ended a training in order to begin another.  Such a
 * run takes no new workers. */
bool coordinator_is_past_first_training(const struct coordinator *co);
#define COORDINATOR_NO_NEWCOMERS                                               \
    "a new worker cannot enter after the script's first training"
/* True if it has ended before the training, because the policy is open and the
 * script needs another one. */
bool coordinator_wants_other_policy(const struct coordinator *co);
/* Says how much work is lost if this process ends now. */
void coordinator_tell_of_unsaved(const struct coordinator *co);
/* Has a checkpoint with at least so many updates been written? */
bool coordinator_has_saved(const struct coordinator *co, uint64_t version);

/* ---- models -------------------------------------------------------------- */

/* m is 0 unless the job has "models". */
const struct trained_model *coordinator_get_model(const struct coordinator *co,
                                                  uint32_t m);
/* What the status says about workers and the policy is that of the run. */
void trained_model_get_status(const struct trained_model *m,
                              struct coordinator_status *st);
/* Writes summary.json of one of several models, which has nothing about the
 * workers. */
int trained_model_summary(const struct trained_model *m, struct buf *to,
                          struct err *err);
/* Before the first update: writes the parameters to a file, with the encoding
 * of the data, which tells what their rows stand for. */
int trained_model_save_start(const struct trained_model *m, const char *path,
                             struct err *err);

#endif
