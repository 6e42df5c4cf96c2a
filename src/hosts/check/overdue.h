/* SPDX-License-Identifier: Apache-2.0 */
/* Names the hosts whose probes keep the user waiting. */
#ifndef EBSP_HOSTS_CHECK_OVERDUE_H
#define EBSP_HOSTS_CHECK_OVERDUE_H

#include <stdint.h>

struct remotes;

/* One wait for one host.  Zeros: it has not begun. */
struct overdue {
    int64_t since_ns;
    int64_t due_ns;      /* of the next line about it */
    unsigned n_progress; /* as in struct remote, at the last look */
};

/* Call it often while the wait lasts.  `why` says what the host is waited for,
 * and the likely cause.  A transfer that advances has notes of its own. */
void overdue_tell(struct overdue *o, const struct remotes *all,
                  const char *host, const char *why);

#endif
