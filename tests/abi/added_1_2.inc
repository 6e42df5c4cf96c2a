/* SPDX-License-Identifier: Apache-2.0 */
/* Like layout.inc, for what ABI 1.2 of policies has added. */
const struct layout ADDED_1_2[] = {
    FIELD(ebsp_event, total),
    FIELD(ebsp_event, least),
    FIELD(ebsp_event, most),
    FIELD(ebsp_event, flags),
    FIELD(ebsp_event, reserved),
    CONSTANT(EBSP_SHARE_UNTIMED),
    CONSTANT(EBSP_SHARE_LEADS),
    CONSTANT(EBSP_RELEASE_REST),
    CONSTANT(EBSP_BOUND_PEERS),
    CONSTANT(EBSP_OFFERS_SHARES),
    {NULL, 0, 0},
};
