/* SPDX-License-Identifier: Apache-2.0 */
#include "core/rundir/event_release.h"

#include "base/json.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/rundir/event.h"
#include "core/rundir/events.h"

#include <ebsp/policy.h>

#include <math.h>

/* The type of a member, and its form in the event. */
enum field_kind {
    FIELD_FLAG,    /* bool: true if the key is there */
    FIELD_BIT,     /* bool: 0 or 1 */
    FIELD_COUNT,   /* uint32_t */
    FIELD_TASK,    /* uint32_t, which the stream of a model adds by itself */
    FIELD_UNITS,   /* enum unit_order */
    FIELD_FACTOR,  /* double */
    FIELD_SECONDS, /* int64_t, in nanoseconds */
    /* These three are one list, which is written if `end` is not 0. */
    FIELD_PART_BEGIN, /* double */
    FIELD_PART_END,   /* double */
    FIELD_PART_DRAW   /* uint64_t */
};

#define AT(member) offsetof(struct policy_host_release, member)

/* In the order of the event. */
static const struct field {
    const char *key;
    enum field_kind kind;
    size_t offset;
    double min, max; /* of a number in the event */
} fields[] = {
    {"task", FIELD_TASK, AT(task), 0, UINT32_MAX},
    {"keep", FIELD_BIT, AT(keep), 0, 1},
    {"fresh", FIELD_FLAG, AT(fresh), 0, 0},
    {"scaled", FIELD_FLAG, AT(scaled), 0, 0},
    {"rests", FIELD_FLAG, AT(rest), 0, 0},
    {"pause", FIELD_SECONDS, AT(pause_ns), 0, EVENT_MAX_SECONDS},
    {"recalls", FIELD_FLAG, AT(recalls), 0, 0},
    {"trial", FIELD_FLAG, AT(is_trial), 0, 0},
    {"plans", FIELD_FLAG, AT(plans), 0, 0},
    {"levels", FIELD_FLAG, AT(levels), 0, 0},
    {"limit", FIELD_SECONDS, AT(limit_ns), 0, EVENT_MAX_SECONDS},
    {"partial", FIELD_FLAG, AT(partial), 0, 0},
    {"part", FIELD_PART_BEGIN, AT(begin), 0, 0},
    {"part", FIELD_PART_END, AT(end), 0, 0},
    {"part", FIELD_PART_DRAW, AT(draw), 0, 0},
    {"ranked", FIELD_UNITS, AT(ranked), UNITS_BY_NORM, UNITS_BY_CHANGE},
    {"anchors", FIELD_FLAG, AT(anchors), 0, 0},
    {"contribution", FIELD_COUNT, AT(contribution), EBSP_PUSH_GRADIENT,
     EBSP_PUSH_PASS},
    {"lr_factor", FIELD_FACTOR, AT(lr_factor), 0, INFINITY},
    {"bits", FIELD_COUNT, AT(bits), 4, 32},
    {"overlap", FIELD_COUNT, AT(overlap), 0, UINT32_MAX},
    {"batch", FIELD_COUNT, AT(batch), 0, UINT32_MAX},
};

/* The settings of an event that has none of the keys. */
static const struct policy_host_release defaults = {.steps = 1, .lr_factor = 1};

static const void *
get_member(const struct field *f, const struct policy_host_release *how)
{
    return (const char *)how + f->offset;
}

/* Returns the setting in the unit of the event. */
static double
get_number(const struct field *f, const struct policy_host_release *how)
{
    const void *member = get_member(f, how);

    switch (f->kind) {
    case FIELD_FLAG:
    case FIELD_BIT:
        return *(const bool *)member;
    case FIELD_COUNT:
    case FIELD_TASK:
        return *(const uint32_t *)member;
    case FIELD_UNITS:
        return *(const enum unit_order *)member;
    case FIELD_SECONDS:
        return (double)*(const int64_t *)member / 1e9;
    case FIELD_PART_DRAW:
        return (double)*(const uint64_t *)member;
    default:
        return *(const double *)member;
    }
}

/* ---- writing ------------------------------------------------------------- */

static void
write_field(const struct field *f, const struct policy_host_release *how,
            struct events *e)
{
    char part[96];

    switch (f->kind) {
    case FIELD_TASK:
        events_task(e, how->task);
        break;
    case FIELD_FACTOR:
        events_num(e, f->key, get_number(f, how));
        break;
    case FIELD_SECONDS:
        events_seconds(e, f->key, *(const int64_t *)get_member(f, how));
        break;
    case FIELD_PART_END:
        if (str_printf(part, sizeof part, "[%.17g,%.17g,%lld]", how->begin,
                       how->end, (long long)how->draw))
            events_json(e, f->key, part);
        break;
    case FIELD_PART_BEGIN:
    case FIELD_PART_DRAW:
        break;
    default:
        events_uint(e, f->key, (uint64_t)get_number(f, how));
    }
}

void
event_release_write(const struct policy_host_release *how, struct events *e)
{
    for (const struct field *f = fields; f < fields + ARRAY_LEN(fields); f++)
        if (get_number(f, how) != get_number(f, &defaults))
            write_field(f, how, e);
}

/* ---- reading ------------------------------------------------------------- */

static int
read_integer(const struct field *f, const struct jcur *event, void *member,
             struct err *err)
{
    int64_t v;

    if (jcur_int(event, f->key, (int64_t)f->min, (int64_t)f->max, &v, err) != 0)
        return -1;
    if (f->kind == FIELD_BIT)
        *(bool *)member = v;
    else if (f->kind == FIELD_UNITS)
        *(enum unit_order *)member = (enum unit_order)v;
    else
        *(uint32_t *)member = (uint32_t)v;
    return 0;
}

static int
read_field(const struct field *f, const struct jcur *event, void *member,
           struct err *err)
{
    double seconds;

    switch (f->kind) {
    case FIELD_FLAG:
        *(bool *)member = true;
        return 0;
    case FIELD_FACTOR:
        return jcur_num(event, f->key, f->min, f->max, member, err);
    case FIELD_SECONDS:
        if (jcur_num(event, f->key, f->min, f->max, &seconds, err) != 0)
            return -1;
        *(int64_t *)member = llround(seconds * 1e9);
        return 0;
    case FIELD_PART_BEGIN:
    case FIELD_PART_END:
    case FIELD_PART_DRAW:
        return 0; /* read_part follows */
    default:
        return read_integer(f, event, member, err);
    }
}

/* Which parts are possible depends on the other settings. */
static int
read_part(struct policy_host_release *how, const struct jcur *event,
          struct err *err)
{
    struct jcur at = jcur_key(event, "part");
    json_int_t draw;

    if (!at.v) {
        how->ranked = UNITS_SHUFFLED;
        return 0;
    }
    if (json_unpack(at.v, "[FFI!]", &how->begin, &how->end, &draw) != 0 ||
        how->begin < 0 || how->begin >= fmin(how->end, 1) ||
        how->end > (how->ranked ? how->begin : 0) + 1 || how->keep ||
        how->contribution != EBSP_PUSH_MODEL)
        return jcur_fail(&at, err,
                         "expected [begin, end, draw] of a pulled model");
    how->draw = (uint64_t)draw;
    return 0;
}

int
event_release_read(struct policy_host_release *how, const struct jcur *event,
                   struct err *err)
{
    *how = defaults;
    for (const struct field *f = fields; f < fields + ARRAY_LEN(fields); f++)
        if (jcur_has(event, f->key) &&
            read_field(f, event, (char *)how + f->offset, err) != 0)
            return -1;
    return read_part(how, event, err);
}

/* ---- comparing ----------------------------------------------------------- */

const char *
event_release_compare(const struct policy_host_release *a,
                      const struct policy_host_release *b, double *of_a,
                      double *of_b)
{
    for (const struct field *f = fields; f < fields + ARRAY_LEN(fields); f++) {
        *of_a = get_number(f, a);
        *of_b = get_number(f, b);
        if (*of_a != *of_b)
            return f->key;
    }
    return NULL;
}
