/* SPDX-License-Identifier: Apache-2.0 */
/* Like layout.inc, for what ABI 1.6 of policies has added. */
const struct layout ADDED_1_6[] = {
    FIELD(ebsp_event, machine),
    FIELD(ebsp_event, sum_rate),
    FIELD(ebsp_event, detour_ns),
    FIELD(ebsp_event, round_trip_ns),
    FIELD(ebsp_event, sum_bytes),
    FIELD(ebsp_event, exact_bytes),
    FIELD(ebsp_event, work),
    CONSTANT(EBSP_SHARE_ROUTED),
    CONSTANT(EBSP_SHARE_UNSETTLED),
    CONSTANT(EBSP_SHARE_PLANNED),
    CONSTANT(EBSP_RELEASE_PLANS),
    {NULL, 0, 0},
};
