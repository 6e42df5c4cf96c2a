/* SPDX-License-Identifier: Apache-2.0 */
/* Samples that are computed together, with the name of each. */
#ifndef EBSP_APPLY_PREDICT_SAMPLES_H
#define EBSP_APPLY_PREDICT_SAMPLES_H

#include "data/image/resize.h"

#include <stddef.h>
#include <stdint.h>

struct err;
struct thread_pool;

enum place_kind { PLACE_NONE, PLACE_LINE, PLACE_INDEX };

struct sample {
    char *file;
    enum place_kind kind; /* in the file */
    uint64_t place;
    char *why;       /* why there are no numbers; NULL: there are */
    bool is_waiting; /* for samples_read_photos */
};

struct samples {
    struct sample *v;
    size_t n, cap;
    size_t n_waiting;
    size_t sample_bytes;
    char *x; /* cap samples, those without numbers among them */
};

int samples_init(struct samples *s, size_t cap, size_t sample_bytes,
                 struct err *err);
void samples_release(struct samples *s);
/* Removes those from number `first` on. */
void samples_drop(struct samples *s, size_t first);

/* Photos take long to decode, so fewer of them are answered at a time. */
#define SAMPLES_MAX_PHOTOS 64

static inline bool
samples_are_full(const struct samples *s)
{
    return s->n == s->cap || s->n_waiting == SAMPLES_MAX_PHOTOS;
}

/* Adds a sample, whose numbers the caller writes to the result.  NULL: no
 * memory.  There must be room. */
void *samples_add(struct samples *s, const char *file, enum place_kind kind,
                  uint64_t place, struct err *err);
/* The last sample has no numbers because of an error, whose text may begin with
 * the name of the file. */
int samples_refuse(struct samples *s, const struct err *why, struct err *err);
/* Adds a sample that stands for a file with an error. */
int samples_add_refused(struct samples *s, const char *file,
                        const struct err *why, struct err *err);

/* Adds a photo, which is read later, with others. */
int samples_add_photo(struct samples *s, const char *path, struct err *err);
/* Reads one now that lies elsewhere than it is called. */
int samples_add_photo_as(struct samples *s, const char *name, const char *path,
                         const struct image_size *size, struct err *err);
int samples_read_photos(struct samples *s, const struct image_size *size,
                        struct thread_pool *pool, struct err *err);

#endif
