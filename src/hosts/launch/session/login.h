/* SPDX-License-Identifier: Apache-2.0 */
/* One ssh process of a near end. */
#ifndef EBSP_HOSTS_LAUNCH_SESSION_LOGIN_H
#define EBSP_HOSTS_LAUNCH_SESSION_LOGIN_H

#include "hosts/launch/piped.h"
#include "hosts/launch/ssh.h"

#include <poll.h>

#define LOGIN_FDS 2
/* ssh ends within this time after it has closed its output. */
#define LOGIN_LAST_MS 1000

struct login {
    struct piped ssh;
    char line[512]; /* of its output, so far; a longer one is cut */
    size_t n_line;
    char said[160];         /* the last line of its errors */
    size_t n_said;          /* of the line that follows that one */
    struct ssh_words words; /* of the complete lines of its errors */
};

/* Makes a login that does not run. */
void login_init(struct login *l);
int login_start(struct login *l, const char *const *ssh, struct err *err);
/* Starts the command of a first login with "--attach NAME" in place of its last
 * word.  Unless it may_share, it uses no master of the user's (ControlPath). */
int login_attach(struct login *l, const char *const *ssh, const char *name,
                 bool may_share, struct err *err);
bool login_runs(const struct login *l);

/* Reads the output that has arrived, but nothing behind the far end's line.
 * Returns what follows the first word of that line, or NULL.  Other lines are
 * copied to `echo` unless that is -1.  At its end the output is closed. */
const char *login_read(struct login *l, int echo);
void login_watch(const struct login *l, struct pollfd p[LOGIN_FDS]);
/* After that poll: returns whether the far end's line has arrived. */
bool login_advance(struct login *l, const struct pollfd p[LOGIN_FDS]);
/* Kills ssh, and returns a status of waitpid.  One that has closed its output
 * is_ending, and gets a moment for that. */
int login_end(struct login *l, bool is_ending);

#endif
