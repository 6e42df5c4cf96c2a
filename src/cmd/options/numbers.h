/* SPDX-License-Identifier: Apache-2.0 */
/* Numbers in options, with the forms of base/number.h.  A wrong one ends the
 * process by argp_error, as other wrong values do. */
#ifndef EBSP_CMD_OPTIONS_NUMBERS_H
#define EBSP_CMD_OPTIONS_NUMBERS_H

#include "base/number.h"

#include <argp.h>

/* --OPTION=ARG, from min to max, ends included. */
void cmd_count(struct argp_state *state, const char *option, const char *arg,
               uint64_t min, uint64_t max, uint64_t *to);
void cmd_real(struct argp_state *state, const char *option, const char *arg,
              enum number_unit unit, double min, double max, double *to);
/* Reads the value of an option as a number above 0 and up to `max`. */
void cmd_positive(struct argp_state *state, const char *option, const char *arg,
                  enum number_unit unit, double max, double *to);

#endif
