/* SPDX-License-Identifier: Apache-2.0 */
#ifndef EBSP_CORE_JOB_CODEC_BYTES_H
#define EBSP_CORE_JOB_CODEC_BYTES_H

#include <stdint.h>

struct err;
struct job;

/* The most bytes that a pull and a push move together with the job's `compress`
 * and `compress_back`; 0 if it has neither. */
int job_count_codec_bytes(const struct job *j, uint64_t *bytes,
                          struct err *err);

#endif
