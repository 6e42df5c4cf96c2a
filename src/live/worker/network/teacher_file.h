/* SPDX-License-Identifier: Apache-2.0 */
/* Where a worker finds the teacher of its job.  It reads the run's copy if its
 * machine has that file.  Otherwise, and always for a joiner, the coordinator
 * sends the teacher into the cache of data sets (dataset_fetch.h). */
#ifndef EBSP_LIVE_WORKER_NETWORK_TEACHER_FILE_H
#define EBSP_LIVE_WORKER_NETWORK_TEACHER_FILE_H

#include <stdint.h>

struct err;

struct teacher_file {
    bool is_missing;   /* it has to be fetched, */
    uint64_t checksum; /* by this */
    char *fetched;     /* its path in the cache, or NULL; mem_free it */
};

/* job: as text. */
int teacher_file_look(struct teacher_file *f, const char *job, bool is_joiner,
                      struct err *err);
/* Takes the file that was fetched.  A damaged one is removed, so that it is
 * sent again the next time. */
int teacher_file_take(struct teacher_file *f, const char *path,
                      struct err *err);

#endif
