/* SPDX-License-Identifier: Apache-2.0 */
/* Like client_layout.inc, for what ABI 1.13 of the client has added. */
const struct layout CLIENT_ADDED_1_13[] = {
    FIELD(ebsp_memory, first_step),   FIELD(ebsp_done, epoch_end),
    FIELD(packet_memory, first_step), FIELD(packet_push, epoch_end),
    CONSTANT(EBSP_START_WHOLE_STEPS), {NULL, 0, 0},
};
