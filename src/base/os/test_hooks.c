/* SPDX-License-Identifier: Apache-2.0 */
#include "base/os/test_hooks.h"

#include "base/str.h"

#include <errno.h>
#include <limits.h>
#include <math.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The files of a hold are symbolic links whose targets are numbers, because
 * these are written and read in one system call. */
static bool
read_step(const char *path, uint64_t *step)
{
    char text[24] = {0};

    return readlink(path, text, sizeof text - 1) > 0 && str_u64(text, step);
}

static bool
locate(char path[PATH_MAX], const char *name)
{
    const char *folder = getenv("EBSP_TEST_HOLD");

    return folder && str_printf(path, PATH_MAX, "%s/%s", folder, name);
}

static bool
locate_own(char path[PATH_MAX], const char *name, uint32_t owner)
{
    const char *folder = getenv("EBSP_TEST_HOLD");

    return folder &&
           str_printf(path, PATH_MAX, "%s/%s.%u", folder, name, owner);
}

static bool
applies(uint32_t rank, uint64_t step)
{
    char path[PATH_MAX];
    uint64_t from;

    return locate(path, "on") && access(path, F_OK) == 0 &&
           ((locate_own(path, "from", rank) && read_step(path, &from)) ||
            (locate(path, "from.all") && read_step(path, &from))) &&
           step >= from;
}

bool
test_hold_ask(uint32_t rank, uint64_t step)
{
    char mark[PATH_MAX], text[24];

    if (!locate_own(mark, "held", rank))
        return false;
    if (!applies(rank, step)) {
        (void)unlink(mark);
        return false;
    }
    str_printf(text, sizeof text, "%llu", (unsigned long long)step);
    return symlink(text, mark) == 0 || errno == EEXIST;
}

bool
test_hold_is_held(uint32_t rank)
{
    char mark[PATH_MAX];
    uint64_t step;

    return locate_own(mark, "held", rank) && read_step(mark, &step) &&
           applies(rank, step);
}

void
test_hold_end_all(void)
{
    char path[PATH_MAX];

    if (locate(path, "on"))
        (void)unlink(path);
}

static const char *const lapses[] = {
    [TEST_SILENT] = "silent", [TEST_STUCK] = "stuck"};

int64_t
test_lapse_scale(enum test_lapse lapse, uint64_t pid, int64_t ns)
{
    char mark[PATH_MAX];
    bool is_declared = locate_own(mark, lapses[lapse], (uint32_t)pid) &&
                       access(mark, F_OK) == 0;

    return is_declared ? 100 * ns : ns;
}

void
test_lapse_declare(enum test_lapse lapse)
{
    char mark[PATH_MAX];

    if (locate_own(mark, lapses[lapse], (uint32_t)getpid()))
        (void)mknod(mark, S_IFREG | 0600, 0);
}

double
test_times_get_us(bool is_lockstep, uint32_t rank, uint64_t steps,
                  uint64_t samples)
{
    char *next = getenv("EBSP_TEST_TIMES");
    double step_ms = 0, sample_ms = 0;

    if (!next && is_lockstep)
        next = getenv("EBSP_TEST_LOCKSTEP_TIMES");
    if (!next)
        return 0;
    for (uint32_t i = 0; i <= rank && *next; i++) {
        step_ms = strtod(next, &next);
        sample_ms = strtod(next, &next);
    }
    return fmax(1,
                1000 * (step_ms * (double)steps + sample_ms * (double)samples));
}

bool
test_start_needs_all(void)
{
    return getenv("EBSP_TEST_START_WITH_ALL") != NULL;
}
