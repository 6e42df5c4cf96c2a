/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/options/numbers.h"

#include "base/err.h"

void
cmd_count(struct argp_state *state, const char *option, const char *arg,
          uint64_t min, uint64_t max, uint64_t *to)
{
    struct err why = ERR_INIT;

    if (number_get_count(arg, min, max, to, &why) != 0)
        argp_error(state, "--%s: %s", option, why.text);
}

void
cmd_real(struct argp_state *state, const char *option, const char *arg,
         enum number_unit unit, double min, double max, double *to)
{
    struct err why = ERR_INIT;

    if (number_get_real(arg, unit, min, max, to, &why) != 0)
        argp_error(state, "--%s: %s", option, why.text);
}

void
cmd_positive(struct argp_state *state, const char *option, const char *arg,
             enum number_unit unit, double max, double *to)
{
    cmd_real(state, option, arg, unit, 0, max, to);
    if (!(*to > 0))
        argp_error(state, "--%s: expected a number above 0, got \"%s\"", option,
                   arg);
}
