/* SPDX-License-Identifier: Apache-2.0 */
/* Like layout.inc, for what ABI 1.5 of policies has added. */
const struct layout ADDED_1_5[] = {
    CONSTANT(EBSP_SHARE_TRIAL),
    CONSTANT(EBSP_RELEASE_TRIAL),
    {NULL, 0, 0},
};
