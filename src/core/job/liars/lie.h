/* SPDX-License-Identifier: Apache-2.0 */
/* Workers that are told to lie: "emulate.lie" of a job (ebsp-liars(7)).  Its
 * text has entries WHO:LIE as in speed/ranked.h.  step/lie.h tells the lies. */
#ifndef EBSP_CORE_JOB_LIARS_LIE_H
#define EBSP_CORE_JOB_LIARS_LIE_H

#include <stdint.h>

struct err;
struct jcur;

enum lie_kind { LIE_NONE, LIE_FLIP, LIE_NOISE, LIE_LABELS };

/* An all-zero struct is an honest worker. */
struct lie {
    enum lie_kind kind;
    double factor; /* the norm of a lie, divided by that of the truth */
    double share;  /* of the orders that get a lie */
    uint32_t rank; /* of the worker, whose draws are its own */
};

/* Reads and checks the key "lie" of an object that may be absent.  *text
 * belongs to the document, and is NULL if nobody lies. */
int lie_read(const char **text, const struct jcur *emulate, struct err *err);
/* These two take a text of lie_read. */
struct lie lie_find(const char *text, uint32_t rank);
bool lie_has_kind(const char *text, enum lie_kind kind);

#endif
