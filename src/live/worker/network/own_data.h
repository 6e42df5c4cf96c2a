/* SPDX-License-Identifier: Apache-2.0 */
/* The data set in the folder that a joiner names.  The job comes from a
 * coordinator that may be hostile and can name any file, so a confined thread
 * reads it.  The coordinator learns only whether the data set is its own. */
#ifndef EBSP_LIVE_WORKER_NETWORK_OWN_DATA_H
#define EBSP_LIVE_WORKER_NETWORK_OWN_DATA_H

struct dataset;
struct err;
struct join;

/* Returns the data set of the job if it is below j->data_dir and has
 * j->data_hash.  Else NULL; the error is for the user of this machine alone. */
struct dataset *own_data_open(const struct join *j, struct err *err);

#endif
