/* SPDX-License-Identifier: Apache-2.0 */
/* The environment of a program on every host: its folder, variables of the
 * user's environment, and the files that its command names. The values travel
 * in the join and are never stored, because they may be secret. */
#ifndef EBSP_CORE_JOB_PROGRAM_ENV_H
#define EBSP_CORE_JOB_PROGRAM_ENV_H

#include "base/json.h"

#include <limits.h>
#include <stdint.h>

struct buf;
struct err;
struct program;

/* Returns the hash of a file, or 0 if it is not to be compared: it is missing,
 * has more than 16 MiB, or is an executable, which is built for its host. */
int64_t program_env_hash_file(const char *dir, const char *name);
/* This one leaves out a line "#!", which names the interpreter of one host. */
int64_t program_env_hash_for_hosts(const char *dir, const char *name);
/* Describes the environment as JSON. Call it on the coordinator's machine. */
int program_env_describe(const struct program *p, struct buf *to,
                         struct err *err);
/* Adds the run directory to that description, in place. */
int program_env_add_run(struct buf *text, const char *run, struct err *err);

/* How another host differs. */
struct program_host {
    const char *dir, *python; /* its own; each may be NULL */
    /* A host that gets one of these has its own installations, so the user's
     * search paths do not displace its own. */
    bool gets_folder, gets_ebsp;
    /* A new file here, by which the host may see that it shares the program's
     * folder; or NULL. */
    const char *witness;
};

/* Returns the description `text` for that host.  Free it with mem_free. */
char *program_env_adapt(const char *text, const struct program *p,
                        const struct program_host *host, struct err *err);
/* What a host has got; each field may be NULL. */
struct program_place {
    /* The program's folder lies in a copy, which is the run's own for as long
     * as the file `claim` exists (launch/send/claim.h). */
    const char *dir, *claim;
    json_t *copy;       /* see job/env/copy.h */
    const char *python; /* of the environment that --send-env has made */
};
/* Likewise, once that is known. */
char *program_env_place(const char *text, const struct program_place *place,
                        struct err *err);
/* Marks that copy as used by this process, until it ends.  Without a copy it
 * does nothing. */
int program_env_hold_copy(const char *text, struct err *err);
/* Keeps that copy from other runs for as long as this run directory exists on
 * the host. */
void program_env_keep_copy(const char *text, const char *run);

/* An ebsp that was sent to this host (launch/send/bundle.h) has put its own
 * libraries first in LD_LIBRARY_PATH, where they would displace those of
 * PyTorch.  This takes them out, and so does program_env_enter. */
void program_env_hide_bundled_libraries(void);

enum program_site { PROGRAM_AT_HOME, PROGRAM_ON_HOST, PROGRAM_AT_JOINER };

/* On a worker's machine: changes this process' folder and environment, and
 * looks for the executable, which the host's interpreter may replace. Away from
 * home, a script that differs from the coordinator's is an error; each other
 * file that differs adds a line to `notes`. ERR_CONFIG. */
int program_env_enter(struct program *p, const char *text,
                      enum program_site site, struct buf *notes,
                      struct err *err);
/* After that: is this process in the very folder that the user has?  False if
 * that cannot be told. */
bool program_env_shares_folder(const char *text);
/* After that: appends the names of the variables that the user has set and this
 * process lacks, with a blank between two. */
void program_env_list_unset(const char *text, struct buf *to);
/* After that: appends the path of the program's interpreter, if it is Python.
 */
bool program_env_name_python(const struct program *p, struct buf *to);
/* After that: whether its executable is a script for Python, as the commands
 * that pip installs are. */
bool program_env_is_python_command(const struct program *p);

/* On the user's machine: writes the Python that the command runs with, or else
 * python3. */
bool program_env_find_python(const struct program *p, char to[PATH_MAX]);

/* What the start-up hook of the Python package does: it runs a script for
 * torchrun, joins trainers that have no line, does so for `ebsp check`, or
 * only seeds the random generators. */
enum program_hook {
    PROGRAM_HOOK_DDP,
    PROGRAM_HOOK_AUTO,
    PROGRAM_HOOK_CHECK,
    PROGRAM_HOOK_SEEDS
};
/* Whether the package is installed with this program. */
bool program_env_has_hook(void);
/* The path of a file of that package, such as "ebsp/_versions.py", for
 * mem_free; NULL where it is not installed. */
char *program_env_find_python_file(const char *name);
/* After that: has Python run the hook before the script.  Only
 * PROGRAM_HOOK_DDP fails where the package is not installed. */
int program_env_add_hook(enum program_hook hook, struct err *err);
/* Whether the files of the command suggest that it joins unchanged.  The
 * Python package reads them on this machine, and runs none of them.  `text` is
 * the description. */
bool program_env_may_join_by_itself(struct program *p, const char *text);
/* Fails unless execvp would find an executable of this name. */
int program_env_find_executable(const char *name, struct err *err);

#endif
