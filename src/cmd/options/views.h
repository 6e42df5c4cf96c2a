/* SPDX-License-Identifier: Apache-2.0 */
#ifndef EBSP_CMD_OPTIONS_VIEWS_H
#define EBSP_CMD_OPTIONS_VIEWS_H

#include "live/run/views.h"

#include <argp.h>

/* For the `children` of a subcommand's argp; its parser puts a struct
 * views_options into state->child_inputs. */
extern const struct argp views_argp;

#endif
