/* SPDX-License-Identifier: Apache-2.0 */
/* The settings of a release, as the event "release" has them.  One table in
 * event_release.c lists them; they are written, read and compared from there.
 */
#ifndef EBSP_CORE_RUNDIR_EVENT_RELEASE_H
#define EBSP_CORE_RUNDIR_EVENT_RELEASE_H

#include "core/policy/host.h"

struct events;
struct jcur;

/* Adds the settings that are not the default to the open event.  `steps` is
 * none of them: the event tells the steps that the order has got. */
void event_release_write(const struct policy_host_release *how,
                         struct events *e);
/* Reads them from an event, and sets `steps` to 1.  ERR_CONFIG with its
 * position for a value that cannot be. */
int event_release_read(struct policy_host_release *how,
                       const struct jcur *event, struct err *err);
/* Returns the key of the first setting that differs, and sets its two values;
 * NULL: all are equal. */
const char *event_release_compare(const struct policy_host_release *a,
                                  const struct policy_host_release *b,
                                  double *of_a, double *of_b);

#endif
