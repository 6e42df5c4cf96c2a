/* SPDX-License-Identifier: Apache-2.0 */
/* Options about the machines of a run, for all subcommands that start
 * processes on them. */
#ifndef EBSP_CMD_OPTIONS_CLUSTER_H
#define EBSP_CMD_OPTIONS_CLUSTER_H

#include "cmd/options/overrides.h"
#include "hosts/cluster/cluster.h"

#include <argp.h>

struct err;

/* For the `children` of a subcommand's argp; its parser puts a struct
 * cluster_options into state->child_inputs. */
extern const struct argp cluster_argp;
extern const struct argp program_cluster_argp; /* without those about data */

/* The input of cluster_words_argp, for a subcommand that passes the options on
 * to ebsp train or ebsp run. */
struct cluster_words {
    struct cluster_options options;
    char **v; /* "--ssh=COMMAND" and so on, without --hosts; mem_free each */
    size_t n;
};
extern const struct argp cluster_words_argp;
/* Appends "--NAME=VALUE", or "--NAME" without a value.  Returns 0 or ENOMEM. */
int cluster_words_add(struct cluster_words *w, const char *name,
                      const char *value);

/* Turns --hosts into an override of the job's "hosts", so that the job of a
 * run records where it ran, and of "workers", one per slot, unless that is
 * overridden already. */
int cluster_override(const struct cluster_options *o, struct overrides *to,
                     struct err *err);

#endif
