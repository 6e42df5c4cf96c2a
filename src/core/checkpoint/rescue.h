/* SPDX-License-Identifier: Apache-2.0 */
/* The run directory that a worker leaves on its host when it has lost its
 * coordinator.  The worker has the state of its program, and the coordinator
 * has sent all the rest in advance, as a record in JSON:
 *
 *   "name"   of the folder, which is the same on all hosts
 *   "files"  the texts of the small files of the run directory, by their names
 *   "state"  state.json of a checkpoint; later records have only this key */
#ifndef EBSP_CORE_CHECKPOINT_RESCUE_H
#define EBSP_CORE_CHECKPOINT_RESCUE_H

#include "base/json.h"

#include <stdint.h>

struct blob;
struct job;
struct snapshot;

/* Where such folders are, unless the host has set XDG_STATE_HOME. */
#define RESCUE_HOME     "~/.local/state/ebsp"
#define RESCUE_CAP_NAME 224

/* ---- in the coordinator ---- */

/* Draws a name for one session of the run in this directory. */
int rescue_draw_name(char name[RESCUE_CAP_NAME], const char *run,
                     struct err *err);
/* Appends a record.  If `run` is NULL, it has only the state. */
int rescue_put_record(struct buf *to, const char *run, const char *name,
                      const struct snapshot *s, struct err *err);

/* ---- in a worker ---- */

/* Adds a record of n hostile bytes to *record, which is NULL at first. */
int rescue_take_record(json_t **record, const void *text, size_t n,
                       struct err *err);
/* Makes the folder for all rescued runs of this user.  Free it with mem_free.
 */
char *rescue_make_home(struct err *err);
/* Returns the run directory in there.  Free it with mem_free. */
char *rescue_get_folder(const json_t *record, const char *home);
/* Does that directory have a checkpoint of this version, or a later one? */
bool rescue_has_version(const char *folder, uint64_t version);

struct rescue_checkpoint {
    const struct job *job; /* with the program's tensors */
    const struct blob *state;
    uint64_t version, samples, steps; /* newer than those of the record */
};

/* Leaves the run directory with this checkpoint.  The directory is whole at
 * every moment, even if other workers write it at the same time. */
int rescue_write(const json_t *record, const char *home,
                 const struct rescue_checkpoint *c, struct err *err);

/* ---- in a resume ---- */

/* Returns the folder in which the program ran on the host, if a worker has left
 * this run directory; else NULL.  Free it with mem_free. */
char *rescue_read_program_dir(const char *run);

#endif
