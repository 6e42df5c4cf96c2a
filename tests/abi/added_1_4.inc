/* SPDX-License-Identifier: Apache-2.0 */
/* Like layout.inc, for what ABI 1.4 of policies has added. */
const struct layout ADDED_1_4[] = {
    FIELD(ebsp_event, data_ns),    FIELD(ebsp_action, pause_ns),
    CONSTANT(EBSP_SHARE_MAY_LEAD), CONSTANT(EBSP_SHARE_STAYS),
    CONSTANT(EBSP_RELEASE_RECALL), {NULL, 0, 0},
};
