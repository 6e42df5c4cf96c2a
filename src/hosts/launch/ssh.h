/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a command on another host with OpenSSH, with the user's own
 * configuration, jump hosts and host keys.  ssh is started from an array, never
 * by a shell; the remote command is constant, so that no login shell (sh, csh,
 * fish) finds anything in it to interpret. */
#ifndef EBSP_HOSTS_LAUNCH_SSH_H
#define EBSP_HOSTS_LAUNCH_SSH_H

#include "base/err.h"

struct buf;
struct child;
struct ssh;

#define SSH_FAILED 255 /* the exit status for a failure of ssh itself */

/* What the user's configuration says about a host (launch/ssh_path.h). */
enum ssh_way {
    SSH_JUMPS = 1,      /* ssh runs another ssh for a jump host */
    SSH_KEEPS_ALIVE = 2 /* it sets ServerAliveInterval */
};

/* command: ssh and its first arguments, split at blanks; '...' and "..." keep
 * blanks together, nothing else is special; NULL: "ssh".  remote_path: ebsp on
 * the hosts, without characters that are special to a shell (all expand a
 * leading ~/ alike); NULL: "ebsp", found in PATH there.  ERR_USAGE. */
struct ssh *ssh_new(const char *command, const char *remote_path,
                    struct err *err);
void ssh_free(struct ssh *s);
const char *ssh_get_remote_path(const struct ssh *s);
/* Returns that of --ssh, as it was typed. */
const char *ssh_get_command(const struct ssh *s);

/* Returns an array, ended by NULL, that runs "REMOTE_PATH WORD..." on a host.
 * The words are constants of ebsp, the host has passed hosts_check_name.  One
 * block, free with
 * mem_free; borrows from `s` and the words.  The command dies with this
 * process. */
const char **ssh_argv(const struct ssh *s, const char *host, unsigned way,
                      const char *const *words, struct err *err);
/* Like ssh_argv, for any program, and below a process of ebsp. */
struct ssh_session {
    const char *const *parent; /* its words after "ebsp worker"; NULL: none */
    const char *program;       /* on the host; like remote_path */
    const char *const *words;
    bool is_compressed;
};
const char **ssh_session_argv(const struct ssh *s, const char *host,
                              unsigned way, const struct ssh_session *session,
                              struct err *err);
/* Like ssh_argv, for "ssh -G HOST", which prints the configuration for a host.
 * NULL: the command may not be OpenSSH's, or out of memory. */
const char **ssh_config_argv(const struct ssh *s, const char *host);

/* ssh has ended with this status: appends the reason and a remedy if ssh or the
 * remote shell has failed, not ebsp there (ERR_OK).  greeted: ebsp there has
 * sent its greeting.  Reads the last lines of `c`.  ERR_WORKERS: a worker is
 * lost; ERR_SYS: the next try may succeed; ERR_PROTO, ERR_CONFIG: the user has
 * to change something first. */
enum err_code ssh_explain(const struct ssh *s, const char *host, int status,
                          bool greeted, bool sends_ebsp, const struct child *c,
                          struct buf *to);

/* Returns whether this status of waitpid means that ssh was killed, or has lost
 * its connection. */
bool ssh_has_died(int status);

/* ssh has ended with this status before the greeting of ebsp: returns whether
 * the network or the host is down, as far as ssh can tell.  A name cannot be
 * resolved then, either. */
bool ssh_was_unreachable(const struct child *c, int status);

/* What an ssh has printed that could not log in.  All zeros: nothing. */
struct ssh_words {
    char line[160]; /* the one that says most about the reason */
    bool was_cut;   /* another line says that the connection was closed */
};
void ssh_words_add(struct ssh_words *w, const char *line);
struct ssh_words ssh_words_of(const struct child *c);

enum ssh_failure {
    SSH_OUTAGE,  /* no sshd has answered, or the reason is unknown */
    SSH_DROPPED, /* an sshd has closed the connection before the login */
    SSH_REFUSED  /* the user's key, or that of the host, was not accepted */
};
enum ssh_failure ssh_judge(const struct ssh_words *w);
/* For a host behind a jump host: returns whether the login to that has failed.
 */
bool ssh_blames_jump_host(const struct ssh_words *w);
/* Sets the code and the text of ssh_explain, and quotes the line. */
void ssh_explain_words(const struct ssh *s, const char *host,
                       const struct ssh_words *w, struct err *why);

#endif
