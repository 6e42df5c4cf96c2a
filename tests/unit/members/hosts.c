/* SPDX-License-Identifier: Apache-2.0 */
/* The cables of the hosts, and the memory that the agents of a host share. */
#include "base/os/machine.h"
#include "net/io/gauge.h"
#include "rig.h"

#include <math.h>
#include <string.h>

#define FAST_RATE 1e9 /* bytes per second */
#define LATENCY   1e-5
#define FAKE_FD   (-2) /* marks memory that was not mapped by the kernel */

unsigned
hosts_find(uint32_t rank)
{
    return (unsigned)(rig.plan->setup->hosts[rank] - '0');
}

const char *
hosts_get_name(unsigned host)
{
    static const char *const names[MAX_HOSTS] = {"here",  "one",  "two",
                                                 "three", "four", "five"};

    return names[host];
}

bool
hosts_are_apart(unsigned a, unsigned b)
{
    unsigned walled = rig.plan->setup->walled;

    return a != b && ((walled >> a & walled >> b & 1) ||
                      rig.now_ns < rig.apart_until_ns[a][b] ||
                      rig.now_ns < rig.apart_until_ns[b][a]);
}

double
hosts_get_rate(unsigned a, unsigned b)
{
    const unsigned *rate = rig.plan->setup->rate;

    return a == b || !rate[0]
               ? FAST_RATE
               : fmin(rate[a], rate[b]) * (double)N_FLOATS * sizeof(float);
}

/* ---- io/gauge.h ---------------------------------------------------------- */

/* A real measurement has hundreds of frames.  This one has a single probe. */
struct gauge {
    struct gauge_result result;
};

struct gauge *
gauge_start(struct conn *c, uint32_t out_bytes, uint32_t in_bytes)
{
    struct gauge *g = mem_alloc(1, sizeof *g);

    (void)out_bytes, (void)in_bytes;
    if (g)
        g->result.path =
            (struct msg_path){.rate = net_get_rate(c), .latency = LATENCY};
    (void)conn_send_type(c, MSG_GAUGE);
    return g;
}

int
gauge_answer(struct conn *c, const struct frame_head *h, const void *body,
             struct err *err)
{
    (void)h, (void)body, (void)err;
    return conn_send_type(c, MSG_ECHO);
}

int
gauge_on_echo(struct gauge *g, const struct frame_head *h, struct err *err)
{
    (void)g, (void)h, (void)err;
    return 0;
}

const struct gauge_result *
gauge_get_result(const struct gauge *g)
{
    return &g->result;
}

/* ---- shared memory ------------------------------------------------------- */

WRAPPED(shm_attach_named);
WRAPPED(shm_release);
WRAPPED(machine_get_memory);

/* The real one reads many files, which would take longer than a run. */
int
__wrap_machine_get_memory(struct machine_memory *to, struct err *err)
{
    (void)err;
    *to = (struct machine_memory){UINT32_MAX, UINT32_MAX, UINT32_MAX};
    return 0;
}

/* In one of four runs the agents cannot map each other's memory. */
bool
__wrap_shm_attach_named(struct shm *m, uint32_t pid, uint32_t fd,
                        const char *name)
{
    const struct process *p = rig.newest;

    if (strstr(name, "state")) /* these blobs are real */
        return rig.plan->seed % 4 != 0 &&
               __real_shm_attach_named(m, pid, fd, name);
    while (p->pid != pid)
        p = p->older;
    if (p->is_dead || !p->agent.is_accepted || rig.plan->seed % 4 == 0)
        return false;
    *m = (struct shm){(char *)(fd == PUSH_FD ? p->agent.push : p->agent.pulled),
                      SIZE_MAX, FAKE_FD};
    rig.outcome.saw[SAW_MAPPING] = true;
    return true;
}

void
__wrap_shm_release(struct shm *m)
{
    if (m->fd == FAKE_FD)
        *m = SHM_NONE;
    __real_shm_release(m);
}
