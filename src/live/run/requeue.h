/* SPDX-License-Identifier: Apache-2.0 */
/* A job that Slurm restarts (--requeue, preemption, a failed node) runs its
 * batch script from the beginning: ebsp train with the run directory of the
 * first start then resumes that run. */
#ifndef EBSP_LIVE_RUN_REQUEUE_H
#define EBSP_LIVE_RUN_REQUEUE_H

struct err;

enum requeue {
    REQUEUE_NONE,  /* the run directory does not belong to this job */
    REQUEUE_AGAIN, /* the run was interrupted before it began; the directory is
                      empty again */
    REQUEUE_GOES_ON,
    REQUEUE_DONE /* the run is complete */
};

/* Finds out whether this job began the run in this folder before Slurm
 * restarted the job.  ERR_SYS. */
int requeue_find(const char *run, enum requeue *found, struct err *err);

#endif
