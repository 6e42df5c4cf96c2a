/* SPDX-License-Identifier: Apache-2.0 */
/* Private to the matrix: matrix.c reads, fig_matrix.c draws. */
#ifndef EBSP_STUDY_REPORT_MATRIX_IMPL_H
#define EBSP_STUDY_REPORT_MATRIX_IMPL_H

#include "study/report/html.h"
#include "study/report/matrix.h"

/* A scenario with a convention, in which policies are compared. */
struct matrix_setting {
    const char *scenario, *convention;
    const json_t *about; /* the scenario; may be NULL */
};

size_t matrix_count(const struct matrix *m, const char *axis);
/* "": no such policy. */
const char *matrix_policy(const struct matrix *m, size_t i);
/* The i-th setting; false: no more. */
bool matrix_get_setting(const struct matrix *m, size_t i,
                        struct matrix_setting *s);
/* The group of a policy in a setting, or NULL. */
const json_t *matrix_group(const struct matrix *m,
                           const struct matrix_setting *s, const char *policy);
/* True if the cell belongs to the setting and the policy. */
bool matrix_has_cell(const json_t *cell, const struct matrix_setting *s,
                     const char *policy);
/* True if a group of the setting has a consensus distance. */
bool matrix_has_peers(const struct matrix *m, const struct matrix_setting *s);
/* What the policies are judged by. */
const struct matrix_figure *matrix_get_figure(const struct matrix *m,
                                              const struct matrix_setting *s);
/* A member of a member; NAN when it is unknown. */
double matrix_number_of(const json_t *v, const char *key, const char *member);

/* Draws a timeline for each policy that has a run directory. */
void matrix_draw_timelines(struct page *p, const struct matrix *m,
                           const struct matrix_setting *s);
/* Writes a section for each setting. */
void figures_matrix(struct page *p, const struct matrix *m);

#endif
