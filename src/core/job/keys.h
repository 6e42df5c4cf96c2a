/* SPDX-License-Identifier: Apache-2.0 */
/* The keys of a job, except those of layers: which kind of job may have each,
 * and where its value goes. */
#ifndef EBSP_CORE_JOB_KEYS_H
#define EBSP_CORE_JOB_KEYS_H

enum job_key_flag {
    /* These jobs may have the key. */
    KEY_NETWORK = 1 << 0, /* a job with "layers" */
    KEY_PROGRAM = 1 << 1, /* a job with "command" */
    KEY_MODELS = 1 << 2,  /* a job with "models" */
    KEY_ANY_JOB = KEY_NETWORK | KEY_PROGRAM | KEY_MODELS,
    /* The key lies in an object of a job, whose reader knows where it may. */
    KEY_INNER = 1 << 3,

    /* These are for a run of several models. */
    KEY_RUN_ONLY = 1 << 4,   /* the jobs of the models lose it */
    KEY_FROM_RUN = 1 << 5,   /* they get the run's value in place of theirs */
    KEY_FROM_FIRST = 1 << 6, /* a run without it takes the first model's */

    /* The worker of a joiner gets it.  Such a key must not name a program, a
     * variable, a file or a machine.  There are three exceptions: no worker
     * loads the plugin of "policy", a worker opens "data" only below the folder
     * that its joiner names, and it is always sent the teacher of "distill". */
    KEY_JOINER = 1 << 7,
    /* Users do not set it, so no message sends them there. */
    KEY_HIDDEN = 1 << 8
};

struct job_key {
    const char *path; /* "epochs", "optimizer.lr" */
    unsigned flags;   /* enum job_key_flag */
};

/* The table ends with a row whose path is NULL. */
extern const struct job_key job_keys[];

/* Does the key `name` have this flag?  It lies in the object `parent` of a job,
 * or with NULL in the job itself.  An unknown key has no flag. */
bool job_key_has(const char *parent, const char *name, enum job_key_flag flag);
/* Is the value at this path an object that has keys of its own in the table? */
bool job_key_is_object(const char *path);

/* Returns the keys that a kind of job may have, ended by NULL.  `kind` is
 * KEY_NETWORK, KEY_PROGRAM or KEY_MODELS. */
const char *const *job_keys_get_names(enum job_key_flag kind);
/* Returns the paths that a message may suggest for a misplaced key of a job
 * with "layers", ended by NULL. */
const char *const *job_keys_get_places(void);

#endif
