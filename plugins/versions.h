/* SPDX-License-Identifier: Apache-2.0 */
/* A plugin that has changed a rule keeps the earlier one behind the option
 * "version", which a replay sets to that of the run. */
#ifndef EBSP_PLUGINS_VERSIONS_H
#define EBSP_PLUGINS_VERSIONS_H

#include <ebsp/policy.h>

#include <stdlib.h>
#include <string.h>

#define VERSION_OPTION(newest, all)                                            \
    {                                                                          \
        .name = "version", .fallback = (newest),                               \
        .help = "act as this version of the plugin, to repeat its runs",       \
        .words = (all), .type = EBSP_OPTION_WORD,                              \
    }

static inline bool
version_is(const struct ebsp_host *host, const char *version)
{
    return !strcmp(host->option_text(host->ctx, "version"), version);
}

/* Returns N of the version 1.N. */
static inline unsigned
version_get_minor(const struct ebsp_host *host)
{
    const char *version = host->option_text(host->ctx, "version");

    return (unsigned)strtoul(version + strlen("1."), NULL, 10);
}

#endif
