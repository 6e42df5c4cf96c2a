/* SPDX-License-Identifier: Apache-2.0 */
/* A retained push may be reused until its worker pushes or joins again, or is
 * lost while the policy counts on it. */
#include "study/chaos/sample_audit_impl.h"

#define CONCERNING                                                             \
    (EVENT_SET(EVENT_RETAIN) | EVENT_SET(EVENT_REUSE) |                        \
     EVENT_SET(EVENT_IDLE) | EVENT_SET(EVENT_PUSH) | EVENT_SET(EVENT_JOIN) |   \
     EVENT_SET(EVENT_LEAVE))

int
sample_audit_take_retained(struct sample_audit *o, const struct event *e,
                           struct err *err)
{
    struct rank *r;

    if (!(EVENT_SET(e->kind) & CONCERNING))
        return 0;
    r = sample_audit_get_rank(o, e->rank, err);
    if (!r)
        return -1;
    switch (e->kind) {
    case EVENT_RETAIN:
        r->retained = e->add.iteration;
        break;
    case EVENT_REUSE:
        if (r->retained == 0 || r->retained != e->add.iteration)
            return jcur_fail(&e->at, err, "reused, but not retained");
        break;
    case EVENT_IDLE:
        r->is_idle = true;
        break;
    case EVENT_LEAVE:
        if (!r->is_idle)
            r->retained = 0;
        break;
    default:
        r->retained = 0;
        r->is_idle = false;
    }
    return 0;
}
