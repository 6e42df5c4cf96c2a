/* SPDX-License-Identifier: Apache-2.0 */
/* RUN/seeds.json, with which a resumed script draws what it has drawn before,
 * such as the split of its data. */
#ifndef EBSP_LIVE_RUN_SCRIPT_SEEDS_H
#define EBSP_LIVE_RUN_SCRIPT_SEEDS_H

struct err;
struct job;
struct script_seeds;

/* Draws the seeds.  A run in lockstep stores them, or takes those that it has
 * stored.  A number in the user's PYTHONHASHSEED takes precedence. */
int script_seeds_choose(struct script_seeds *s, const struct job *j,
                        const char *run, struct err *err);

#endif
