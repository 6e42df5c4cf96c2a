/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/jump.h"

#include "base/err.h"
#include "base/mem.h"
#include "hosts/launch/proc.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The command of --ssh, for the second ssh. */
#define VARIABLE "EBSP_JUMP_SSH"
/* Both have the argv[0] "/proc/PID/exe", with the coordinator's process id. */
#define PROC "/proc/"

/* Less than the limit of the first ssh (ssh.c), so that the second one can
 * report which host does not answer. */
static char batch[] = "-oBatchMode=yes",
            limit[] = "-oConnectTimeout=8", *const options[] = {batch, limit};

/* The kernel kills a process with its parent only if that is still alive when
 * the process asks for it. */
static int
refuse_orphan(struct err *err)
{
    return err_set(err, ERR_SYS, "the run that has started ssh has ended");
}

static bool
descends_from_coordinator(const char *self)
{
    return strncmp(self, PROC, strlen(PROC)) == 0 &&
           proc_descends(getpid(),
                         (pid_t)strtol(self + strlen(PROC), NULL, 10));
}

int
jump_exec_first(char **argv, struct err *err)
{
    const char *program = argv[0];
    char self[32]; /* no characters that a shell would interpret */
    pid_t coordinator = getppid();

    if (!proc_runs_ebsp(coordinator))
        return refuse_orphan(err);
    snprintf(self, sizeof self, PROC "%d/exe", (int)coordinator);
    if (setenv(VARIABLE, program, 1) != 0)
        return err_errno(err, "environment");
    /* cppcheck-suppress autoVariables ; only this call reads it */
    argv[0] = self;
    execvp(program, argv);
    return err_errno(err, "start \"%s\"", program);
}

bool
jump_is_second(int argc, char **argv)
{
    return argc > 1 && argv[1][0] == '-' && getenv(VARIABLE);
}

int
jump_exec_second(int argc, char **argv, struct err *err)
{
    size_t n = 0, n_args = (size_t)argc;
    const char *program = getenv(VARIABLE);
    char **all;

    if (!descends_from_coordinator(argv[0]))
        return refuse_orphan(err);
    all = mem_alloc(n_args + ARRAY_LEN(options) + 1, sizeof *all);
    if (!all)
        return err_nomem(err);
    all[n++] = argv[0]; /* for one more jump host */
    for (size_t i = 0; i < ARRAY_LEN(options); i++)
        all[n++] = options[i];
    for (size_t i = 1; i < n_args; i++)
        all[n++] = argv[i];
    /* NOLINTNEXTLINE(*NonNull*,*Taint): jump_is_second has seen the name. */
    execvp(program, all);
    mem_free(all);
    return err_errno(err, "start \"%s\"", program);
}
