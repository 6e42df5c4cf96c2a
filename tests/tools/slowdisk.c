/* SPDX-License-Identifier: Apache-2.0 */
/* A library to preload: fsync takes as long as on a busy disk. */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

__attribute__((visibility("default"))) int
fsync(int fd)
{
    static const struct timespec delay = {.tv_nsec = 200000000};

    (void)nanosleep(&delay, NULL);
    return (int)syscall(SYS_fsync, fd);
}
