/* SPDX-License-Identifier: Apache-2.0 */
/* The job of "ebsp run": a program computes the gradients, and has network,
 * data and settings.  Such a job has a "command", and no graph.  Its "tensors"
 * and "loop" are known when the first program has joined.  See ebsp-run(1). */
#ifndef EBSP_CORE_JOB_PROGRAM_H
#define EBSP_CORE_JOB_PROGRAM_H

#include "base/json.h"
#include "core/job/max_batch.h"
#include "nn/segment.h"

struct buf;
struct err;
struct job;

#define PROGRAM_MAX_GROUPS  1024
#define PROGRAM_SKETCH_SIZE 16
#define PROGRAM_MAX_SOURCES 4096
/* job.epochs of a program that does not tell its own. */
#define PROGRAM_ENDLESS (1u << 24)

/* In the order of EBSP_OPTIMIZER_*. */
enum program_optimizer {
    PROGRAM_OWN,
    PROGRAM_SGD,
    PROGRAM_ADAM,
    PROGRAM_ADAMW
};
extern const char *const program_optimizer_names[];

/* How the mini-batches of an accumulation go to the workers in lockstep. */
enum program_mini_batches {
    PROGRAM_AUTO, /* the program chooses */
    PROGRAM_WHOLE,
    PROGRAM_CUT,
    PROGRAM_SPLIT /* as auto, but an unchanged script has its calls split */
};
extern const char *const program_mini_batches_names[];

/* Whether BatchNorm takes the statistics of all shares of a mini-batch. */
enum program_batch_norm {
    PROGRAM_NORM_AUTO, /* the programs choose */
    PROGRAM_NORM_SYNC,
    PROGRAM_NORM_LOCAL
};
extern const char *const program_batch_norm_names[];

/* How much of the movement of a whole step goes into the common model. */
enum program_movements {
    PROGRAM_MOVEMENTS_AUTO,
    PROGRAM_MOVEMENTS_ADD,
    PROGRAM_MOVEMENTS_AVERAGE
};

/* What a program tells when it joins (struct ebsp_start). */
struct program_model {
    struct segtab t;  /* t.n 0: none has joined yet */
    uint32_t batches; /* of an epoch; 0: each worker has data of its own */
    uint32_t epochs;  /* 0: unknown */
    uint64_t samples; /* of an epoch; 0: unknown */
    uint64_t constants, data, code;     /* hashes */
    double sketch[PROGRAM_SKETCH_SIZE]; /* of some samples */
    uint64_t constant_types;            /* a hash; 0: unknown */
    double constant_sketch[2];
    /* The hash of each source file by that of its name; NULL: unknown. */
    json_t *sources;
    enum program_optimizer optimizer;
    uint32_t n_groups;
    uint32_t batch,
        least;            /* lockstep: samples of a mini-batch and of a share */
    bool has_whole_steps; /* `batches` numbers its steps */
};

/* Strings belong to the job's document. */
struct program {
    const char **argv; /* ended by NULL; NULL: the job has a network instead */
    const char **env;  /* "NAME" or "NAME=VALUE", ended by NULL */
    const char *dir;   /* where it runs, on every host */
    char *text;        /* the command as a user would type it */
    char *python;      /* this host's interpreter, in argv[0]; or NULL */
    json_t *moved;     /* owns the words that this host has changed; or NULL */
    double join_limit; /* seconds */
    bool is_lockstep;  /* every worker runs every step; else it is dealt some */
    /* For hosts without their own (os/gpu_groups.h); may be NULL. */
    char *gpu_groups;
    struct max_batch max_batch;
    struct max_batch host_max_batch; /* for the workers of the start */
    enum program_mini_batches mini_batches;
    uint32_t split_from; /* see program_set_split */
    enum program_batch_norm batch_norm;
    enum program_movements movements;
    bool joins_trainers; /* also in an unchanged script */
    bool has_same_seeds; /* although it is not in lockstep */
    bool is_ddp;         /* in lockstep, with gradients that PyTorch carries */
    bool expects_local_steps; /* see program_expect_local_steps */
    bool is_trial; /* of "ebsp check": the script makes only its first steps */
    bool has_checks, protects_files; /* the optional parts of the package */
    /* An earlier release has begun the run.  Its hashes of samples and scripts
     * include where their files lie. */
    bool compares_folders;
    struct program_model model;
};

/* ---- program_model.c ----------------------------------------------------- */

/* Reads "tensors" and "loop" of an object, which is hostile.  Release the model
 * also after a failure. */
int program_model_read(struct program_model *m, const struct jcur *object,
                       struct err *err);
void program_model_release(struct program_model *m);
/* ERR_CONFIG with the first difference of `m` from `known`, the model that
 * `owner` has ("worker 0").  Samples and code may differ. */
int program_model_compare(const struct program_model *m,
                          const struct program_model *known, const char *owner,
                          struct err *err);
/* These compare only what both models know. */
bool program_model_has_other_samples(const struct program_model *m,
                                     const struct program_model *known);
bool program_model_has_other_code(const struct program_model *m,
                                  const struct program_model *known);
/* Adds the files that only `from` has loaded, also to the document of `to`. */
void program_model_add_sources(const struct program_model *to,
                               const struct program_model *from);

/* ---- program.c ----------------------------------------------------------- */

/* Reads the keys that other jobs lack or read differently. */
int program_read(struct job *j, const struct jcur *root, struct err *err);
void program_release(struct program *p);
/* Makes "tensors" and "loop" of an object those of the job.  Invalidates its
 * segments. */
int program_take_model(struct job *j, const struct jcur *object,
                       struct err *err);
/* Returns a new object of that kind, or NULL if no program has joined. */
json_t *program_pack_model(const struct job *j);
/* Appends that object as JSON. */
int program_dump_model(const struct job *j, struct buf *to, struct err *err);
/* Is the policy bsp only by default, so that a trainer may have another? */
bool program_is_policy_open(const struct job *j);
/* Chooses between lockstep and dealing by what the policy offers.  Fails as
 * policy_fit_check_program does. */
int program_set_lockstep(struct job *j, bool is_offered, struct err *err);
/* Asks whether the program does what makes it join, for a message. */
const char *program_ask_about_join(const struct program *p);
/* Whether all workers begin with the same random numbers. */
bool program_shares_seeds(const struct program *p);
/* Lets them, in this session and after a resume. */
int program_set_same_seeds(struct job *j, struct err *err);
/* The job goes on as if it had been given --mini-batches split.  A trainer can
 * repeat a training only in the way in which it has made it, so the job notes
 * how many have ended by now. */
int program_set_split(struct job *j, uint32_t n_ended, struct err *err);
/* Notes whether the policy will order local steps, for which an unchanged loop
 * joins at its loader.  A run that has begun without them goes on as it has
 * begun, because such a loop could not take its state. */
int program_expect_local_steps(struct job *j, bool are_ordered,
                               struct err *err);
/* Whether the user has limited the share of any worker. */
bool program_has_limits(const struct program *p);
/* Sets "command" of a job's document; argv ends with NULL. */
int program_set_command(json_t *job, char *const *argv, struct err *err);
/* Removes what names the author's machine from a job's document. */
int program_forget_folders(json_t *job, struct err *err);
/* Does the name end like that of a script: train.py? */
bool program_is_script(const char *word);
/* ERR_CONFIG for a command that needs the network, with what helps. */
int program_refuse(const struct job *j, struct err *err);

#endif
