/* SPDX-License-Identifier: Apache-2.0 */
/* The hosts of a run, and which worker runs on which of them. */
#ifndef EBSP_HOSTS_LAUNCH_HOSTS_H
#define EBSP_HOSTS_LAUNCH_HOSTS_H

#include "base/json.h"

#include <stddef.h>
#include <stdint.h>

struct buf;
struct err;

#define HOST_LOCAL      "local" /* this machine, without ssh */
#define HOST_MAX_NAME   255
#define HOSTS_MAX_SLOTS 65536 /* of a host, and of all together */
#define HOSTS_MAX_FILE  ((size_t)HOSTS_MAX_SLOTS * (HOST_MAX_NAME + 1))

struct host {
    char *name;         /* "node-b", "user@[::1]", "local": as given */
    uint32_t slots;     /* workers it gets when no number of workers is given */
    uint32_t max_slots; /* workers it gets at most, >= slots */
    uint32_t max_batch; /* limits the share of each of them; 0: none */
    uint32_t cpu_workers; /* the last of the slots, whose programs get no GPU */
    bool is_bare;       /* it has one other slot, because no number was given */
    char *dir, *python; /* folder and interpreter of a program; or NULL */
    char *gpu_groups;   /* see os/gpu_groups.h; NULL: those of the job */
    char *device;       /* a word as in os/device.h; NULL: that of the job */
};

struct hosts {
    struct host *v; /* in the order of their first mention, none twice */
    size_t n;
    /* Sums over all hosts; n_max_slots: at most HOSTS_MAX_SLOTS. */
    uint32_t n_slots, n_max_slots;
    json_t *index; /* name -> index in v; NULL when n is 0 */
    /* The workers beyond the slots come with an invitation (ebsp-join(1)). */
    bool takes_joiners;
};
#define HOSTS_INIT                                                             \
    {                                                                          \
        .v = NULL                                                              \
    }

/* ---- collecting ---------------------------------------------------------- */

/* Adds a host, or those of a range expression (launch/expand.h).  A host that
 * exists gets more slots: schedulers repeat a host for each of its slots.
 * max_slots 0: as many as `slots`.  ERR_CONFIG. */
int hosts_add(struct hosts *h, const char *names, uint32_t slots,
              uint32_t max_slots, struct err *err);
/* Gives hosts that were added a limit, unless they have a lower one. */
int hosts_limit_batch(struct hosts *h, const char *names, uint32_t max_batch,
                      struct err *err);
/* The limit of a host; 0 if it has none, or is not among them. */
uint32_t hosts_get_max_batch(const struct hosts *h, const char *name);
/* Gives hosts that were just added further slots, for workers on their
 * processors.  is_bare: no number of slots was given. */
int hosts_add_cpu_workers(struct hosts *h, const char *names, uint32_t n,
                          bool is_bare, struct err *err);
/* Is worker k of this host one of those? */
bool hosts_is_cpu_worker(const struct hosts *h, const char *name, uint32_t k);
/* Groups the GPUs of hosts that were added.  ERR_CONFIG if the text is invalid,
 * or a host has other groups already. */
int hosts_group_gpus(struct hosts *h, const char *names, const char *groups,
                     struct err *err);
/* Returns the groups of a host, or else those of the job. */
char *hosts_get_gpu_groups(const struct hosts *h, const char *name,
                           char *of_job);
/* Gives hosts that were added a device, like hosts_group_gpus. */
int hosts_set_device(struct hosts *h, const char *names, const char *word,
                     struct err *err);
/* Returns the word for the device of worker k on a host.  The job's holds if it
 * is DEVICE_NATIVE, or if the host has none. */
const char *hosts_get_device(const struct hosts *h, const char *name,
                             uint32_t k, const char *of_job);
/* Returns the interpreter of a host, or NULL. */
char *hosts_get_python(const struct hosts *h, const char *name);
/* Gives hosts that were added a folder and an interpreter; each may be NULL.
 * ERR_CONFIG if a host has another one already. */
int hosts_set_paths(struct hosts *h, const char *names, const char *dir,
                    const char *python, struct err *err);
void hosts_release(struct hosts *h);
/* Returns how many of a run's n workers it starts itself. */
uint32_t hosts_count_own(const struct hosts *h, uint32_t n);

/* ERR_CONFIG unless the name is safe as an argument of ssh: letters, digits,
 * '.', '_' and '-', or an IPv6 address in brackets, and not an option. */
int hosts_check_name(const char *name, struct err *err);
bool host_is_local(const char *name);
/* Writes the address of a name: without user and brackets.  `to` holds
 * HOST_MAX_NAME + 1. */
void host_address(char *to, const char *name);

/* ---- reading (hosts_read.c) ---------------------------------------------- */

/* Reads one line of text, without its newline.  Adds nothing for an empty line
 * or a comment ("# ...").  Known forms, where HOST may be a range expression
 * (launch/expand.h):
 *
 *   [USER@]HOST[:SLOTS][,...]           lists, MPICH, SLURM_JOB_NODELIST
 *   HOST python=PATH,HOST python=PATH   the only key in a list
 *   [USER@]HOST KEY=VALUE...            Open MPI; keys in hosts_read.c
 *   HOST SLOTS [QUEUE@HOST PROCESSORS]  LSF; Grid Engine
 *
 * ERR_CONFIG, with the text and what is expected, for anything else. */
int hosts_parse_line(struct hosts *h, const char *line, size_t len,
                     struct err *err);
/* Like hosts_parse_line, but fails if `h` is still empty afterwards. Several
 * lines are read like those of a file. */
int hosts_parse_list(struct hosts *h, const char *list, struct err *err);
/* Reads the lines of a file, which must name a host.  `file` is for messages,
 * FILE:LINE: ...; NULL: the text comes from no file. */
int hosts_parse_text(struct hosts *h, const char *file, const char *text,
                     size_t len, struct err *err);
/* Reads the argument of --hosts: a file when it has a '/' before any '=' or
 * names a regular file, else a list. */
int hosts_parse(struct hosts *h, const char *arg, struct err *err);

/* ---- writing (hosts_write.c) --------------------------------------------- */

/* Appends the value of "hosts" in a job, as JSON. */
void hosts_write(const struct hosts *h, struct buf *to);

/* ---- assigning ranks ----------------------------------------------------- */

/* ERR_CONFIG when the hosts have no room for n workers. */
int hosts_check_room(const struct hosts *h, uint32_t n, struct err *err);
/* Assigns a host, as an index in h->v, to each of n workers: one to each host
 * in turn as long as it has slots, then cpu_workers, then max_slots. */
int hosts_deal(const struct hosts *h, uint32_t n, uint32_t *host_of_rank,
               struct err *err);

#endif
