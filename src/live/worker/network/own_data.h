/* SPDX-License-Identifier: Apache-2.0 */
/* The data set in the folder that a joiner names.  The job comes from a
 * coordinator that may be hostile and can name any file, so a confined thread
 * reads it.  The coordinator learns only whether the data set is its own. */
#ifndef EBSP_LIVE_WORKER_NETWORK_OWN_DATA_H
#define EBSP_LIVE_WORKER_NETWORK_OWN_DATA_H

struct dataset;
struct err;
struct join;
struct model_text;

/* Returns the data set of the model if it is below j->data_dir and has
 * m->data_hash.  Else NULL; the error is for the user of this machine alone. */
struct dataset *own_data_open(const struct join *j, const struct model_text *m,
                              struct err *err);

#endif
