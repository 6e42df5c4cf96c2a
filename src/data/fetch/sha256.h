/* SPDX-License-Identifier: Apache-2.0 */
/* SHA-256 of files, and the sum by which Git names them. */
#ifndef EBSP_DATA_FETCH_SHA256_H
#define EBSP_DATA_FETCH_SHA256_H

#include <stddef.h>

struct err;

#define SHA256_CHARS 65 /* in hexadecimal digits, with the '\0' */

int sha256_file(const char *path, char sum[SHA256_CHARS], struct err *err);
/* What `git hash-object` prints: a SHA-1 of size and contents. */
int git_id_of_file(const char *path, char sum[SHA256_CHARS], struct err *err);
/* Is it 64 hexadecimal digits?  Either case. */
bool sha256_is_sum(const char *text);
/* Compares without regard to case. */
bool sha256_equal(const char *a, const char *b);

#endif
