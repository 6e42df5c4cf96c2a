/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/options/views.h"
#include "cmd/cmd.h"
#include "cmd/options/numbers.h"

enum { OPT_PORT = 0x300, OPT_ADDRESS, OPT_TENSORBOARD };

static const struct argp_option options[] = {
    {NULL, 0, NULL, 0, "Watching:", GROUP_WATCHING},
    {"metrics-port", OPT_PORT, "PORT", 0,
     "serve metrics for Prometheus at http://127.0.0.1:PORT/metrics; 0: any "
     "port",
     GROUP_WATCHING},
    {"metrics-address", OPT_ADDRESS, "ADDRESS", 0,
     "serve metrics on this address, to every client that reaches it",
     GROUP_WATCHING},
    {"tensorboard", OPT_TENSORBOARD, NULL, 0,
     "write event files for TensorBoard to RUN/tensorboard", GROUP_WATCHING},
    {NULL, 0, NULL, 0, NULL, 0},
};

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct views_options *o = state->input;
    uint64_t port;

    switch (key) {
    case OPT_PORT:
        cmd_count(state, "metrics-port", arg, 0, UINT16_MAX, &port);
        o->metrics = true;
        o->metrics_port = (uint16_t)port;
        return 0;
    case OPT_ADDRESS:
        o->metrics_address = arg;
        return 0;
    case OPT_TENSORBOARD:
        o->tensorboard = true;
        return 0;
    case ARGP_KEY_END:
        if (o->metrics_address && !o->metrics)
            argp_error(state, "--metrics-address needs --metrics-port");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct argp views_argp = {.options = options, .parser = parse};
