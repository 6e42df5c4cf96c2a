/* SPDX-License-Identifier: Apache-2.0 */
/* The description that a plugin exports: checks and copies it. */
#ifndef EBSP_CORE_POLICY_DESCRIPTION_H
#define EBSP_CORE_POLICY_DESCRIPTION_H

struct err;
struct policy_lib;
struct ebsp_policy;

/* Fills lib->p and lib->options from the struct that a plugin exports.  Copies
 * only the known part of a longer struct (a later plugin); fields that a
 * shorter one lacks are zero.  Strings stay in the plugin.  ERR_POLICY with
 * what is wrong. */
int description_take(struct policy_lib *lib, const struct ebsp_policy *from,
                     struct err *err);

#endif
