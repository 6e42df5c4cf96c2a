/* SPDX-License-Identifier: Apache-2.0 */
/* The events of a run in lockstep name no samples, so they are counted: the
 * shares in all updates must add up to the script's own mini-batches, without
 * the samples that were dropped.  The lead's program tells both at its end. */
#include "study/chaos/sample_audit_impl.h"

#include "base/err.h"

#include <inttypes.h>
#include <string.h>

/* A program may tell any number under these names. */
static uint64_t
get_count(const struct event_tell *tell)
{
    return tell->value >= 0 && tell->value < 0x1p63 ? (uint64_t)tell->value : 0;
}

void
sample_audit_take_lockstep(struct sample_count *c, const struct event *e)
{
    if (e->kind == EVENT_START)
        *c = (struct sample_count){.applied = (uint64_t)e->start.samples};
    else if (e->kind == EVENT_RECOVER)
        *c = (struct sample_count){.applied = event_undo(e, c->applied)};
    else if (e->kind == EVENT_COMMIT)
        c->applied += (uint64_t)e->commit.samples;
    else if (e->kind == EVENT_TELL && !strcmp(e->tell.name, "drawn_samples"))
        *c = (struct sample_count){c->applied, get_count(&e->tell), 0};
    else if (e->kind == EVENT_TELL && !strcmp(e->tell.name, "dropped_samples"))
        c->dropped = get_count(&e->tell);
}

const struct sample_count *
sample_audit_get_count(const struct sample_audit *o)
{
    return o->is_lockstep ? &o->count : NULL;
}

int
sample_count_check(const struct sample_count *c, struct err *err)
{
    if (c->applied + c->dropped == c->drawn)
        return 0;
    return err_set(err, ERR_FAIL,
                   "the script has drawn %" PRIu64 " samples, but %" PRIu64
                   " were applied and %" PRIu64 " dropped",
                   c->drawn, c->applied, c->dropped);
}
