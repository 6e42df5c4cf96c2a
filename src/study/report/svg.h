/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a drawing of gnuplot fit for a page with several.
 *
 * Keeps only elements and attributes that drawings need, so that nothing in it
 * can run or load anything, and drops identifiers, so that drawings do not
 * clash.  Colours become classes, for which the style of the page has a light
 * and a dark colour: rgb(0, 0, N) is class "sN" for lines and "fN" for areas
 * and text.  Everything else is black in gnuplot, and gets the colour of
 * text. */
#ifndef EBSP_STUDY_REPORT_SVG_H
#define EBSP_STUDY_REPORT_SVG_H

#include <stddef.h>

struct buf;
struct err;

#define SVG_MAX_COLOURS 64

/* `attributes` (of the svg element, with a leading space) and `inside` (the
 * begin of its content) come from the caller and are copied unchanged.
 * ERR_FAIL when the drawing is incomplete. */
int svg_adopt(const char *svg, size_t n, const char *attributes,
              const char *inside, struct buf *to, struct err *err);

#endif
