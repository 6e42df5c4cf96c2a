/* SPDX-License-Identifier: Apache-2.0 */
/* Like client_layout.inc, for what ABI 1.3 of the client has added. */
const struct layout CLIENT_ADDED_1_3[] = {
    FIELD(ebsp_result, overlap),     FIELD(ebsp_result, reserved2),
    FIELD(packet_collect, ahead_ns), FIELD(packet_result, overlap),
    FIELD(packet_result, reserved3), {NULL, 0, 0},
};
