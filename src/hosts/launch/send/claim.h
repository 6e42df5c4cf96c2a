/* SPDX-License-Identifier: Apache-2.0 */
/* A claim says that a copy of a folder is in use.  It is a file in the copy,
 * one for each name by which the owner knows the host, and lasts from the
 * sending to the end of the fetch.  Each worker holds a shared lock on it, and
 * leaves a byte in it.  One that leaves a checkpoint on its host writes the
 * path of that run directory into it. */
#ifndef EBSP_HOSTS_LAUNCH_SEND_CLAIM_H
#define EBSP_HOSTS_LAUNCH_SEND_CLAIM_H

#include "hosts/launch/send/manifest.h"
#include "hosts/launch/send/owner.h"

#define CLAIMS    SEND_RECORD "-claims" /* the folder that has them */
#define CLAIM_CAP 40

struct claims {
    bool exist;
    bool are_unused;  /* they exist, but no program has been started */
    bool are_locked;  /* a worker is running */
    bool are_rescued; /* such a run directory exists, and may be resumed here */
};

/* host: as in struct send_request. */
const char *claim_name(char to[CLAIM_CAP], const struct send_owner *o,
                       uint64_t host);
bool claim_is_of(const char *name, const struct send_owner *o);
bool claim_exists(const char *copy, const char *name);
struct claims claims_read(const char *copy);
/* Also removes the claims of other owners. */
int claim_make(const char *copy, const struct send_owner *o, uint64_t host,
               struct err *err);
void claim_drop(const char *copy, const char *name);

#endif
