/* SPDX-License-Identifier: Apache-2.0 */
/* The safetensors format: named float tensors in one file that PyTorch users
 * can load.  8 bytes length of the header (little endian), a JSON header
 * {"name": {"dtype": "F32", "shape": [...], "data_offsets": [a, b]}, ...,
 * "__metadata__": {"key": "text"}}, then the data without gaps.
 *
 * The readers also take the ONNX and .npz files that ebsp has exported. */
#ifndef EBSP_NN_TENSORS_H
#define EBSP_NN_TENSORS_H

#include "base/buf.h"
#include "nn/segment.h"

#include <stddef.h>

struct err;
struct fs_part;

struct tensors_meta {
    const char *key, *value;
};

/* Only the model of a user's program may have the types of 16 bits. */
enum tensors_type { TENSORS_F32, TENSORS_BF16, TENSORS_F16, TENSORS_TYPES };

static inline size_t
tensors_get_width(uint8_t type)
{
    return type == TENSORS_F32 ? 4 : 2;
}

/* Tensor i has type[i], and begins at base + at[i]. */
struct tensors_typed {
    const char *base;
    const uint64_t *at;
    const uint8_t *type;
};

/* The contents of a file, as parts in the order of writing: the header, then
 * each segment of the table, without gaps.  The parts point into v. */
struct tensors_image {
    struct buf header;
    struct fs_part *part;
    size_t n_parts;
};
/* After an error, there is nothing to release. */
int tensors_image_init(struct tensors_image *f, const struct segtab *t,
                       const float *v, const struct tensors_meta *meta,
                       size_t n_meta, struct err *err);
/* Here the tensors of float32 come first, so that each is aligned. */
int tensors_image_init_typed(struct tensors_image *f, const struct segtab *t,
                             const struct tensors_typed *v,
                             const struct tensors_meta *meta, size_t n_meta,
                             struct err *err);
void tensors_image_release(struct tensors_image *f);

/* Writes the file atomically (temporary file, fsync, rename): every
 * segment of the table under its name, without gaps. */
int tensors_save(const char *path, const struct segtab *t, const float *v,
                 const struct tensors_meta *meta, size_t n_meta,
                 struct err *err);
/* Names, types and shapes must match the table exactly; the error names the
 * first difference.  v is unchanged unless reading the data fails.  The file is
 * untrusted. */
int tensors_load(const char *path, const struct segtab *t, float *v,
                 struct err *err);
/* Checks a file as tensors_load does, but allows all types.  Finds the type of
 * each tensor, and the byte of the file at which it begins. */
int tensors_locate(const char *path, const struct segtab *t, uint64_t *at,
                   uint8_t *type, struct err *err);
/* The text of a metadata key (mem_free), or NULL with an error if the file has
 * none. */
char *tensors_load_meta(const char *path, const char *key, struct err *err);
/* True for a regular file that begins like ONNX or .npz, whatever its name. */
bool tensors_is_container(const char *path);

#endif
