/* SPDX-License-Identifier: Apache-2.0 */
/* The socket at which other processes of the same user reach a far end.  It is
 * in the abstract namespace, so it needs no folder and ends with its process.
 *
 * Its name is "RUN.LAUNCHER.RANK.RANDOM", in hexadecimal digits.  The first two
 * parts come from the join. */
#ifndef EBSP_HOSTS_LAUNCH_SESSION_FAR_SOCKET_H
#define EBSP_HOSTS_LAUNCH_SESSION_FAR_SOCKET_H

#include <sys/types.h>

struct err;
struct join;

#define FAR_CAP_NAME 80

enum far_wish {
    FAR_ATTACH,  /* the session goes on over a new connection */
    FAR_REPLACE, /* the launcher has started another worker with this rank */
    FAR_RESUME   /* another launcher has started a worker of this run */
};

/* The caller waits until `fd` is closed, or the call is declined. */
struct far_call {
    enum far_wish wish;
    int fd;
    pid_t pid;
    int in, out; /* of a new connection; else -1 */
};

bool far_socket_is_name(const char *name);

/* Returns a listening socket that does not block, or -1. */
int far_socket_open(const struct join *j, char name[FAR_CAP_NAME],
                    struct err *err);
/* False: the caller is another user, or has said nothing of use. */
bool far_socket_accept(int listener, struct far_call *call);
void far_socket_decline(struct far_call *call);

/* Hands standard input and output to that far end, and waits for as long as it
 * uses them. */
int far_socket_attach(const char *name, struct err *err);
/* Asks the earlier workers of this run to make room for this one, and waits a
 * limited time for those that do.  Returns whether one of another launcher has.
 */
bool far_socket_dismiss_earlier(const struct join *j);

#endif
