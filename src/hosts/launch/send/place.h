/* SPDX-License-Identifier: Apache-2.0 */
/* Names below a folder, which are reached without following a symbolic link. */
#ifndef EBSP_HOSTS_LAUNCH_SEND_PLACE_H
#define EBSP_HOSTS_LAUNCH_SEND_PLACE_H

#include <fcntl.h>
#include <stdint.h>
#include <time.h>

struct send_file;

#define SEND_OPEN_FOLDER (O_RDONLY | O_DIRECTORY | O_CLOEXEC)
#define SEND_OPEN_FILE   (O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)

struct send_place {
    int dir; /* the folder that holds it; -1 with errno: there is none */
    const char *base;
};

struct send_place send_place_open(int root, const char *name,
                                  bool makes_folders);
void send_place_close(struct send_place p);
/* Is this file or link there, with the same content?  `f` may be NULL. */
bool send_place_has(struct send_place p, const struct send_file *f);

int64_t send_get_ns(struct timespec t);
/* A time before 1970 becomes that year. */
struct timespec send_get_timespec(int64_t ns);

#endif
