/* SPDX-License-Identifier: Apache-2.0 */
/* Where the fields of a version of an ABI lie, and what its constants are.
 * layout_1_*.c and layout_now.c make the same tables from their headers. */
#ifndef EBSP_ABI_LAYOUT_H
#define EBSP_ABI_LAYOUT_H

#include <stddef.h>

struct layout {
    const char *name; /* "ebsp_event.clock", "EBSP_EVENT_PUSH" */
    size_t offset;    /* or the value of a constant */
    size_t size;      /* 0: a constant; LAYOUT_MAY_GROW: a limit */
};

#define FIELD(type, field)                                                     \
    {                                                                          \
#        type "." #        field, offsetof(struct type, field),                \
            sizeof(((struct type *)0)->field)                                  \
    }
#define CONSTANT(name)                                                         \
    {                                                                          \
#        name, (size_t)(name), 0                                               \
    }
#define LAYOUT_MAY_GROW ((size_t)-1)
#define LIMIT(name)                                                            \
    {                                                                          \
#        name, (size_t)(name), LAYOUT_MAY_GROW                                 \
    }

extern const struct layout layout_1_0[], layout_now[]; /* end: name NULL */
extern const struct layout added_1_1[], added_1_1_now[];
extern const struct layout added_1_2[], added_1_2_now[];
extern const struct layout added_1_3[], added_1_3_now[];
extern const struct layout added_1_4[], added_1_4_now[];
extern const struct layout added_1_5[], added_1_5_now[];
extern const struct layout added_1_6[], added_1_6_now[];
extern const struct layout client_layout_1_0[], client_layout_now[];
extern const struct layout client_added_1_1[], client_added_1_1_now[];
extern const struct layout client_added_1_2[], client_added_1_2_now[];
extern const struct layout client_added_1_3[], client_added_1_3_now[];
extern const struct layout client_added_1_4[], client_added_1_4_now[];
extern const struct layout client_added_1_5[], client_added_1_5_now[];
extern const struct layout client_added_1_6[], client_added_1_6_now[];
extern const struct layout client_added_1_7[], client_added_1_7_now[];
extern const struct layout client_added_1_9[], client_added_1_9_now[];
extern const struct layout client_added_1_10[], client_added_1_10_now[];
extern const struct layout client_added_1_11[], client_added_1_11_now[];
extern const struct layout client_added_1_12[], client_added_1_12_now[];
extern const struct layout client_added_1_13[], client_added_1_13_now[];
extern const struct layout client_added_1_14[], client_added_1_14_now[];

#endif
