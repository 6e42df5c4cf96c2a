/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a profile of the machines that a scenario describes. */
#include "base/mem.h"
#include "study/experiment/advice.h"
#include "study/experiment/scenario.h"

int
profile_take_scenario(struct profile *p, uint32_t n, const struct scenario *s,
                      struct err *err)
{
    struct sim_config c = {.n = n ? n : s->workers, .seed = 1};
    struct scenario_model m;

    if (scenario_check(s, c.n, err) != 0 ||
        scenario_model(s, &m, &c, 0, 0, 0, err) != 0)
        return -1;
    *p = (struct profile){.n = c.n,
                          .speeds = *m.speeds,
                          .unit_ns = c.unit_ns,
                          .fixed = c.fixed,
                          .net = c.net,
                          .path = m.path};
    mem_free(m.speeds); /* the profile owns what it points to */
    mem_free(m.loss);
    return 0;
}
