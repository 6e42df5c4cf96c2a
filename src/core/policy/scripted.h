/* SPDX-License-Identifier: Apache-2.0 */
/* Pushes whose time a test has stated; see base/test_hooks.h. */
#ifndef EBSP_CORE_POLICY_SCRIPTED_H
#define EBSP_CORE_POLICY_SCRIPTED_H

struct policy_host;

/* From now on the policy gets the computing time of a push as its interval. */
void policy_host_script_times(struct policy_host *h);

#endif
