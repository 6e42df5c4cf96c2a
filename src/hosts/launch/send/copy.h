/* SPDX-License-Identifier: Apache-2.0 */
/* The copies of a folder on a host: FOLDER, FOLDER.2 and so on, or only the one
 * that the user has named.  Each belongs to at most one run.  A copy is free
 * once its owner has ended and all files of that run have come home. */
#ifndef EBSP_HOSTS_LAUNCH_SEND_COPY_H
#define EBSP_HOSTS_LAUNCH_SEND_COPY_H

#include "hosts/launch/send/claim.h"
#include "hosts/launch/send/record.h"

struct send_request;

/* Has the manifest during a transfer, which may break off. */
#define COPY_NEXT_RECORD SEND_RECORD "-next"
/* A record of what the owner's run has created, if that has failed. */
#define COPY_FAILED SEND_RECORD "-failed"

/* ---- copy.c -------------------------------------------------------------- */

struct copy {
    char *path;
    int root;
    uint32_t number; /* as in a record */
    struct record record, next;
    struct claims claims;
    bool is_held; /* by a run that lasts; copies_open sets it */
};

/* Release the copy also after a failure. */
int copy_open(struct copy *c, const char *path, struct err *err);
void copy_release(struct copy *c);
/* Replaces the files of the record by those that are there now.  The new and
 * changed ones get this origin, unless they are still unfetched.  It follows no
 * symbolic link, and reads no file. */
int copy_survey(struct copy *c, enum record_origin origin, struct err *err);
/* Returns the origin of what has changed since the record was written. */
enum record_origin copy_explain_changes(const struct copy *c);
/* After a survey: a changed file that has the content that was sent is spare.
 */
void copy_find_sent(struct copy *c);
bool copy_has(const struct copy *c, enum record_origin origin);
/* Also removes the folders that become empty. */
void copy_remove(const struct copy *c, const char *name);
/* Copies a file or link to the same name below another folder, in one step.  A
 * private folder becomes a link.  False also if the file has changed since the
 * survey, or if it differs from `expected`, which may be NULL. */
bool copy_duplicate(const struct copy *c, const struct record_file *f, int to,
                    const struct send_file *expected);

/* ---- copies.c ------------------------------------------------------------ */

struct copies {
    char *first;    /* the path of that copy */
    int lock;       /* -1: it is not held */
    struct copy *v; /* sorted by number */
    size_t n;
};
#define COPIES_INIT                                                            \
    {                                                                          \
        .lock = -1                                                             \
    }

/* Writes the path of a copy. */
const char *copies_name(char to[PATH_MAX], const char *first, uint32_t number);
/* Waits until no other command changes the copies; unless is_patient, it fails
 * after a few seconds. */
int copies_lock(struct copies *all, const char *first, bool is_patient,
                struct err *err);
/* Surveys the copies, and asks the peer about their owners.  q is NULL for a
 * command that wants no copy. */
int copies_open(struct copies *all, const struct send_request *q, int in,
                int out, struct err *err);
/* Makes a further copy, which is empty.  Other pointers to copies become
 * invalid. */
struct copy *copies_add(struct copies *all, struct err *err);
/* Keeps one copy for the next run, and removes from the others what can be had
 * again.  `taken` has just been sent the folder; it may be NULL. */
void copies_tidy(struct copies *all, const struct copy *taken);
void copies_release(struct copies *all);

/* ---- takeover.c ---------------------------------------------------------- */

/* Returns the copy in which the run's programs already work, if the request
 * comes by a new name of the host; or NULL. */
struct copy *takeover_find_running(const struct copies *all,
                                   const struct send_request *q);
/* Chooses a copy for the request, and makes it the run's own.  *is_own tells
 * whether the run has left its files in it.  ERR_CONFIG: the folder that the
 * user has named belongs to another run. */
struct copy *takeover_begin(struct copies *all, const struct send_request *q,
                            bool *is_own, struct err *err);
/* Gives the copy what a program would find in the others, and what the manifest
 * lacks: files that were put there by hand, and some of earlier runs. */
int takeover_inherit(const struct copies *all, struct copy *c,
                     const struct send_request *q, bool is_own,
                     const struct send_manifest *m, struct err *err);

#endif
