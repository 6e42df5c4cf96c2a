/* SPDX-License-Identifier: Apache-2.0 */
/* Shared memory on Linux 4.18, which Rocky 8 has. */
#include "base/err.h"
#include "base/os/kernel.h"
#include "base/os/shm.h"
#include "tap.h"

#include <errno.h>
#include <stdarg.h>
#include <unistd.h>

static int n_refused;

/* Takes the place of the C library's, and refuses the seal of Linux 5.1. */
int
fcntl(int fd, int cmd, ...)
{
    va_list args;
    long arg;

    va_start(args, cmd);
    arg = cmd == F_GET_SEALS ? 0 : va_arg(args, long);
    va_end(args);
    if (cmd != F_ADD_SEALS || !(arg & F_SEAL_FUTURE_WRITE))
        return (int)syscall(SYS_fcntl, fd, cmd, arg);
    n_refused++;
    errno = EINVAL;
    return -1;
}

int
main(void)
{
    struct err e = ERR_INIT;
    struct shm here, there;

    is_int(shm_new(&here, "test", 4096, SHM_PEERS_READ, &e), 0, "it is made");
    is_int(n_refused, 1, "without the seal against writing");
    is_int(shm_attach(&there, dup(here.fd), SHM_PEERS_READ, &e), 0,
           "and with the seals that a peer demands");
    shm_release(&there);
    shm_release(&here);
    return done();
}
