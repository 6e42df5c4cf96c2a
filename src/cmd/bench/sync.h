/* SPDX-License-Identifier: Apache-2.0 */
#ifndef EBSP_CMD_BENCH_SYNC_H
#define EBSP_CMD_BENCH_SYNC_H

struct cmd;

extern const struct cmd bench_sync; /* `ebsp bench sync` */

#endif
