/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/routes/expiry.h"

#include <math.h>

#define FIRST_NS 60e9
/* A whole step that is this much shorter than its cable allows refutes the
 * rate, and has more weight. */
#define FAR_SHORTER    1.5
#define REFUTED_WEIGHT 30

bool
expiry_count_step(struct expiry *e, const struct drift_step *s, double cable_ns)
{
    double waited_ns = fmin(s->lost_ns, cable_ns);
    bool is_refuted = FAR_SHORTER * (s->busy_ns + s->lost_ns) < cable_ns;

    if (drift_matters(s, waited_ns))
        e->waited_ns += is_refuted ? REFUTED_WEIGHT * waited_ns : waited_ns;
    if (e->waited_ns < FIRST_NS * exp2(e->n_expired))
        return false;
    *e = (struct expiry){.n_expired = e->n_expired + 1};
    return true;
}
