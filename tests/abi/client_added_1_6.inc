/* SPDX-License-Identifier: Apache-2.0 */
/* Like client_layout.inc, for what ABI 1.6 of the client has added. */
const struct layout CLIENT_ADDED_1_6[] = {
    CONSTANT(EBSP_REPORT_DIFFERENT),
    CONSTANT(EBSP_REPORT_UNCHECKED),
    CONSTANT(EBSP_REPORT_SAME),
    CONSTANT(EBSP_REPORT_UNTRAINED),
    {NULL, 0, 0},
};
