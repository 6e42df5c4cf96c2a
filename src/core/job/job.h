/* SPDX-License-Identifier: Apache-2.0 */
/* A job: everything about a run that does not depend on this machine.
 * Documented in ebsp-job(5), ebsp-layers(5) and ebsp-data(5), and for editors
 * in models/ebsp-job.schema.json. */
#ifndef EBSP_CORE_JOB_JOB_H
#define EBSP_CORE_JOB_JOB_H

#include "base/json.h"
#include "core/job/codecs.h"
#include "core/job/devices.h"
#include "core/job/emulation.h"
#include "core/job/faults.h"
#include "core/job/liars/aggregate.h"
#include "core/job/liars/lie.h"
#include "core/job/losses/distill.h"
#include "core/job/losses/robust.h"
#include "core/job/pipeline/pipeline.h"
#include "core/job/program.h"
#include "core/job/shared/shared.h"
#include "core/job/stopping.h"
#include "core/speed/ranked.h"
#include "data/sets/assign.h"
#include "data/sets/dataset.h"
#include "data/sets/loader.h"
#include "net/codec/codec.h"
#include "nn/graph.h"
#include "nn/optim.h"
#include "nn/schedule.h"

#include <stdint.h>

struct buf;
struct data_set;
struct err;
struct models;
struct range;

/* How an update that averages k pushes scales the learning rate, which is
 * defined for one mini-batch: not at all, by k, or by sqrt(k).  With
 * "global_batch" the rate is defined for that many samples, and k is the part
 * of them that the update uses. */
enum lr_scaling { LR_SCALING_NONE, LR_SCALING_LINEAR, LR_SCALING_SQRT };
extern const char *const lr_scaling_names[];

/* The unit of schedules. */
enum lr_progress { PROGRESS_SAMPLES, PROGRESS_UPDATES };
extern const char *const lr_progress_names[];

#define JOB_MAX_WORKERS     RANKED_MAX_WORKERS
#define JOB_DEFAULT_WORKERS 4
#define JOB_MAX_SERVERS     64
#define JOB_AUTO            (-1)
#define JOB_PER_HOST        (-2)

struct job {
    struct json_doc doc;   /* effective: includes overrides and defaults */
    char *dir;             /* folder of the job file, searched for data */
    const char *name;      /* this and the next three strings belong to doc */
    const char *policy;    /* spec */
    const char *data_dir;  /* first folder searched for data, or NULL */
    const char *init_from; /* model whose parameters are taken, or NULL */
    char *start_copy;      /* its copy in the run, which it then points to */
    char *start_note;      /* what that model has changed in the job, or NULL */
    struct graph *graph;   /* NULL: a program has the network */
    struct program program;
    struct pipeline pipeline;
    struct models *models; /* NULL, or they have the networks */
    struct optim_config optim;
    struct optim_config outer; /* lr 0: none */
    struct schedule schedule;
    struct assign_config assign;
    struct augment_config augment;
    struct distill distill;
    struct robust robust;
    struct shared shared;
    struct faults faults;
    struct job_devices devices;
    struct codec_spec compress;      /* of pushes */
    struct codec_spec compress_back; /* of what workers receive */
    struct emulation emulation;
    const char *lies; /* "emulate.lie", which belongs to doc; or NULL */
    struct aggregate aggregate;
    enum lr_scaling lr_scaling;
    enum lr_progress progress;
    uint32_t workers, threads, epochs;
    uint32_t batch;        /* samples of a worker's mini-batch */
    uint32_t global_batch; /* samples that "lr" is meant for; 0: batch */
    int servers;           /* parameter servers, or JOB_AUTO or JOB_PER_HOST */
    /* As many as there are.  A run sets this where `servers` is no number, and
     * its workers get it with the job. */
    uint32_t n_servers;
    uint64_t seed;
    double checkpoint_every;   /* epochs; 0: none by epochs */
    double checkpoint_minutes; /* since the last checkpoint; 0: none by time */
    uint32_t checkpoint_keep;
    double eval_every;      /* epochs; 0: only at the end */
    uint32_t eval_workers;  /* ranks below it: their own models, too */
    uint32_t recalibrate;   /* samples for new running statistics; 0: none */
    double max_seconds;     /* 0: no limit */
    double target_accuracy; /* 0..1; 0: none */
    struct stopping stopping;
};

/* One override: "optimizer.lr" = "0.1" because of "--set optimizer.lr=0.1". */
struct job_override {
    char *path, *value, *origin;
};

/* Reads the job and checks everything that needs no data.  This and the next
 * two refuse the job of a program, and one with "models". */
int job_load(struct job *j, const char *path, const struct job_override *o,
             size_t n, struct err *err);
/* Like job_load, for a name from the user: the path of a job file, or an
 * installed job, whose data is looked for in the current folder. */
int job_load_named(struct job *j, const char *name,
                   const struct job_override *o, size_t n, struct err *err);
/* Reads the text of an effective job; dir as above. */
int job_parse(struct job *j, const char *name, const char *dir,
              const char *text, size_t len, struct err *err);
/* Like job_load_named and job_parse, but these also accept the job of a
 * program and, but for a text, one with "models".  They have no graph. */
int job_load_any(struct job *j, const char *name, const struct job_override *o,
                 size_t n, struct err *err);
int job_parse_any(struct job *j, const char *name, const char *dir,
                  const char *text, size_t len, struct err *err);
/* The job of a program: a new one (path NULL) or a saved one, with this
 * command, which ends with NULL.  argv NULL: the saved command stays. */
int job_load_program(struct job *j, const char *path, char *const *argv,
                     const struct job_override *o, size_t n, struct err *err);
void job_release(struct job *j);

/* The two steps of loading, for job/models/.  The first makes a job of j->doc,
 * or releases it; dir: the folder that is searched for its data.  The second
 * reads j->doc as it is. */
int job_complete(struct job *j, const char *dir, bool is_installed,
                 const struct job_override *o, size_t n, struct err *err);
int job_read(struct job *j, struct err *err);

static inline bool
job_is_program(const struct job *j)
{
    return j->program.argv != NULL;
}

/* The mini-batches of a synchronous update, among which "global_batch" is
 * divided: one for each worker, or the round of a pipeline. */
static inline uint32_t
job_count_shares(const struct job *j)
{
    return j->pipeline.n_stages > 0 ? j->pipeline.round : j->workers;
}

/* The tensors of the network or the program. */
const struct segtab *job_get_segments(const struct job *j);

/* Sets a string of the effective job; invalidates strings read before. */
int job_set_string(struct job *j, const char *key, const char *value,
                   const char *origin, struct err *err);
/* Sets "workers", and the share of each in "global_batch". */
int job_set_workers(struct job *j, uint32_t n, const char *origin,
                    struct err *err);
/* Makes data_dir absolute, so that a worker, a resumed run and an evaluation
 * find the same data.  The first of these counts: `given` (--data-dir; may be
 * NULL), the current folder if an option has named data in it, the job's
 * data_dir, the folder of the job. */
int job_set_data_dir(struct job *j, const char *given, struct err *err);

/* Opens the data in data_dir, or if that is NULL in the job's, and checks that
 * it fits the network: shape, classes, enough samples for one mini-batch.  Its
 * samples get the shape of the job's input; augment is the job's. */
int job_open_data(const struct job *j, const char *data_dir,
                  struct dataset **data, struct augment_config *augment,
                  struct err *err);

/* When that has failed: the set that `ebsp data fetch` gets, if its files are
 * what is absent, else NULL. */
const struct data_set *job_absent_data(const struct job *j);

/* Lets the classes be the groups of data that name none, if the job cares about
 * groups.  job_take_data does this. */
void job_choose_groups(const struct job *j, struct dataset *data);

/* Like job_open_data with a data set that is already open. */
int job_take_data(const struct job *j, struct dataset *data,
                  struct augment_config *augment, struct err *err);

/* The ranges into which the parameter servers divide the vector.  Without
 * servers the whole vector is one range. */
uint32_t job_count_ranges(const struct job *j);
struct range job_get_range(const struct job *j, uint32_t k);
/* ERR_CONFIG if the vector is too short for the job's number of servers. */
int job_check_ranges(const struct job *j, struct err *err);

/* Creates a codec for the vectors of this job, with one part for each tensor
 * that is not frozen.  NULL: the spec asks for no compression.  It is not for
 * contributions that are whole models: numbers that are not sent would become
 * zero. */
int job_codec_for(const struct job *j, const struct codec_spec *spec,
                  struct codec **codec, struct err *err);
/* The key for a push, from the first mini-batch of the order that it
 * answers. */
uint64_t job_codec_key(const struct job *j, uint32_t epoch, uint32_t shard,
                       uint64_t first);

/* Writes the effective job as pretty JSON, with "origin": the source of each
 * value that is not from the job file. */
int job_dump(const struct job *j, struct buf *to, struct err *err);
/* Like job_dump, but without "emulate" except for "fixed" and "lie". Each
 * worker gets its own part of "emulate" separately, because the traces of all
 * workers may be megabytes. */
int job_dump_for_workers(const struct job *j, struct buf *to, struct err *err);

/* The progress that schedules use, in samples, after `samples` samples and
 * `updates` updates: `samples`, or (PROGRESS_UPDATES) as if every update had
 * been one mini-batch of each worker. */
uint64_t job_progress(const struct job *j, uint64_t samples, uint64_t updates);

/* Learning rate of an update that averages k pushes (a sum of pushes counts as
 * one), after which samples_done (job_progress) of samples_total (over all
 * epochs) are consumed, including its own (schedule_factor). */
double job_learning_rate(const struct job *j, uint64_t samples_done,
                         uint64_t samples_total, double k);

#endif
