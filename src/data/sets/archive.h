/* SPDX-License-Identifier: Apache-2.0 */
/* A file read from front to back: unchanged, expanded from gzip, or member by
 * member out of a tar or zip archive.  Only this module calls zlib and
 * libarchive.
 *
 * The contents are untrusted.  Every error except out of memory is ERR_CONFIG
 * and names the file, the member and the byte. */
#ifndef EBSP_DATA_SETS_ARCHIVE_H
#define EBSP_DATA_SETS_ARCHIVE_H

#include <stddef.h>
#include <stdint.h>

struct err;
struct input;

enum input_form {
    INPUT_PLAIN, /* the bytes of the file */
    INPUT_GZIP,  /* expanded if it is gzip, else unchanged */
    INPUT_TAR,   /* tar, or gzip of tar; call input_next first */
    INPUT_ZIP    /* the same for zip archives, such as .npz */
};

struct input *input_open(const char *path, enum input_form form,
                         struct err *err);
/* Like input_open, but messages call the file `name`. */
struct input *input_open_as(const char *name, const char *path,
                            enum input_form form, struct err *err);
void input_close(struct input *in);
/* INPUT_TAR: lets the archive expand to n_bytes more than the usual 8 GiB. */
void input_allow(struct input *in, uint64_t n_bytes);

/* INPUT_TAR, INPUT_ZIP: moves to the next regular file and returns its name
 * (valid until the next call) and size.  1; 0 after the last one, when the
 * checksum was right; -1 on error. */
int input_next(struct input *in, const char **member, uint64_t *n_bytes,
               struct err *err);
/* Reads exactly n bytes of the file or member. */
int input_read(struct input *in, void *to, size_t n, struct err *err);
/* Reads up to n bytes; *got is less only at the end. */
int input_read_some(struct input *in, void *to, size_t n, size_t *got,
                    struct err *err);
/* Reads the rest of the file or member. Its checksum is compared only after its
 * last byte, so whoever has read all that it needs must call this. It does
 * nothing after a read that has failed. */
int input_verify(struct input *in, struct err *err);
/* Checks a length that the file states in its own header: it must be exact, or
 * for gzip at least possible.  Call it before allocating memory for that
 * length. */
int input_expect(struct input *in, uint64_t n_bytes, struct err *err);
/* Checks that nothing follows and that gzip's checksum is right. */
int input_end(struct input *in, struct err *err);

/* For messages: "mnist/train.gz", "cifar.tar.gz: batches/test.bin". */
const char *input_name(const struct input *in);
/* Bytes of the file or member read so far. */
uint64_t input_tell(const struct input *in);
/* Size of the file on disk. */
uint64_t input_size(const struct input *in);

#endif
