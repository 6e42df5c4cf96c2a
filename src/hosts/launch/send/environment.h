/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the two ends of --send-env, which are written in Python
 * (python/ebsp/_environment).  After the greeting (wire/join.h) two blocks
 * (launch/send/send.h) name the host's interpreter and its cards, and then the
 * ends talk to each other.  The host tells its progress and its result on
 * standard error. */
#ifndef EBSP_HOSTS_LAUNCH_SEND_ENVIRONMENT_H
#define EBSP_HOSTS_LAUNCH_SEND_ENVIRONMENT_H

struct err;

/* Begins the line that names the interpreter of the host's new environment. */
#define ENVIRONMENT_PYTHON "ebsp-python "

struct environment_task {
    const char *python;       /* of the user's environment */
    const char *python_there; /* the python= of the host, or "" */
    const char *limit;        /* for send_limit_parse */
    const char *cards;        /* from environment_name_cards */
};

/* Describes which cards of a host the workers get, by its groups of GPUs or
 * NULL, and by the words of --env.  Free it with mem_free; NULL: no memory. */
char *environment_name_cards(const char *groups, const char *const *env);

/* Passes the host's greeting on to standard output.  *status is that of waitpid
 * for ssh. */
int environment_run_giver(const struct environment_task *t,
                          const char *const *ssh, int *status, struct err *err);
/* On the host, after the greeting.  Returns only if it fails. */
int environment_become_taker(struct err *err);

#endif
