/* SPDX-License-Identifier: Apache-2.0 */
/* The limits of this process. */
#ifndef EBSP_BASE_OS_LIMITS_H
#define EBSP_BASE_OS_LIMITS_H

#include <stdint.h>

struct err;

/* Allows `want` open files, or as many as this user may have; ERR_SYS with
 * advice if these are fewer than `need`.  It sets no higher limit, because
 * children inherit it and some programs close every possible descriptor. */
int limits_raise_files(uint64_t need, uint64_t want, struct err *err);

#endif
