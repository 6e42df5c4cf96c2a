/* SPDX-License-Identifier: Apache-2.0 */
#include "base/os/gpu_groups.h"

#include "base/err.h"
#include "base/str.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define ALL "all"

/* Reads a group such as "0+1".  Returns its end, or NULL if it is malformed. */
static const char *
read_group(const char *text, struct gpu_group *to)
{
    bool has[GPUS_MAX] = {false};
    char *end;

    for (to->n = 0; isdigit((unsigned char)*text); text = end + 1) {
        unsigned long position = strtoul(text, &end, 10);

        if (position >= GPUS_MAX || has[position])
            break;
        has[position] = true;
        to->position[to->n++] = position;
        if (*end != '+')
            return !*end || *end == ',' ? end : NULL;
    }
    return NULL;
}

int
gpu_groups_check(const char *text, size_t n_gpus, struct err *err)
{
    struct gpu_group group;
    const char *at = text;
    char shown[80];

    if (!text || strcmp(text, ALL) == 0)
        return 0;
    str_escape(shown, sizeof shown, text, strlen(text));
    if (gpu_groups_count(text) > GPUS_MAX)
        return err_set(err, ERR_CONFIG, "expected at most %d groups", GPUS_MAX);
    do {
        at = read_group(at, &group);
        if (!at)
            return err_set(err, ERR_CONFIG,
                           "expected \"all\", or groups of different GPUs as "
                           "in \"0+1,2\", got \"%s\"",
                           shown);
        for (size_t i = 0; i < group.n; i++)
            if (group.position[i] >= n_gpus)
                return err_set(err, ERR_CONFIG,
                               "the groups \"%s\" name GPU %zu, but the host "
                               "shows %zu GPU%s: count its visible GPUs from 0",
                               shown, group.position[i], n_gpus,
                               n_gpus == 1 ? "" : "s");
    } while (*at++);
    return 0;
}

uint32_t
gpu_groups_count(const char *text)
{
    uint32_t n = 1;

    for (; *text; text++)
        n += *text == ',';
    return n;
}

void
gpu_groups_get(const char *text, size_t n_gpus, size_t k, struct gpu_group *to)
{
    if (!text) {
        to->n = 1;
        to->position[0] = k % n_gpus;
    } else if (strcmp(text, ALL) == 0) {
        for (to->n = 0; to->n < n_gpus && to->n < GPUS_MAX; to->n++)
            to->position[to->n] = to->n;
    } else {
        for (k %= gpu_groups_count(text); k > 0; k--)
            text += strcspn(text, ",") + 1;
        (void)read_group(text, to);
    }
}

size_t
gpu_groups_count_idle(const char *text, size_t n_gpus, size_t workers)
{
    bool is_taken[GPUS_MAX] = {false};
    struct gpu_group group;
    size_t n_idle = n_gpus;

    for (size_t k = 0; k < workers && k < GPUS_MAX && n_idle > 0; k++) {
        gpu_groups_get(text, n_gpus, k, &group);
        for (size_t i = 0; i < group.n; i++) {
            n_idle -=
                group.position[i] < n_gpus && !is_taken[group.position[i]];
            is_taken[group.position[i]] = true;
        }
    }
    return n_idle;
}
