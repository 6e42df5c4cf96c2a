/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out whether the coordinator uses more and more memory or descriptors.
 * Compares samples of one session, those with the most workers connected: a
 * trend grows from the second quarter to the third, and again to the last one.
 * Growth that happens at once is no trend. */
#ifndef EBSP_STUDY_CHAOS_GROWTH_H
#define EBSP_STUDY_CHAOS_GROWTH_H

#include <stddef.h>
#include <stdint.h>

struct err;

/* Growth that is tolerated, in both steps together. */
#define GROWTH_FILES        2
#define GROWTH_MEMORY       ((uint64_t)4 << 20)
#define GROWTH_MEMORY_SHARE 0.05
#define GROWTH_FEW          24 /* fewer samples of a session are not compared */

struct growth_sample {
    uint32_t session, connected;
    uint64_t memory, files; /* bytes, descriptors */
    double at_s;
};

struct growth {
    struct growth_sample *v;
    size_t n, cap;
    uint32_t evaluated; /* the last session that has had an evaluation */
};

enum growth_verdict { GROWTH_NONE, GROWTH_FOUND, GROWTH_UNKNOWN };

int growth_add(struct growth *g, const struct growth_sample *s,
               struct err *err);
/* An evaluation has just ended.  The first of a session takes its memory little
 * by little, for seconds on a busy machine, so its samples are dropped. */
void growth_note_evaluation(struct growth *g, uint32_t session, double began_s);
void growth_release(struct growth *g);
/* For the session with the most growth; text is for the user. */
enum growth_verdict growth_files(const struct growth *g, char *text, size_t cap,
                                 struct err *err);
enum growth_verdict growth_memory(const struct growth *g, char *text,
                                  size_t cap, struct err *err);

#endif
