/* SPDX-License-Identifier: Apache-2.0 */
/* Like layout.inc, for what ABI 1.2 of policies has added. */
const struct layout ADDED_1_2[] = {
    FIELD(ebsp_event, total),
    FIELD(ebsp_event, least),
    FIELD(ebsp_event, most),
    FIELD(ebsp_event, flags),
    FIELD(ebsp_event, reserved),
    FIELD(ebsp_event, bytes),
    FIELD(ebsp_event, transfer_ns),
    FIELD(ebsp_event, rate),
    FIELD(ebsp_event, latency_ns),
    FIELD(ebsp_event, values),
    FIELD(ebsp_action, bits),
    FIELD(ebsp_action, reserved3),
    CONSTANT(EBSP_CAN_BITS),
    CONSTANT(EBSP_SHARE_UNTIMED),
    CONSTANT(EBSP_SHARE_LEADS),
    CONSTANT(EBSP_RELEASE_REST),
    CONSTANT(EBSP_BOUND_PEERS),
    CONSTANT(EBSP_OFFERS_SHARES),
    {NULL, 0, 0},
};
