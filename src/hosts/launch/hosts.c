/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/hosts.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/os/device.h"
#include "base/os/gpu_groups.h"
#include "base/str.h"
#include "hosts/launch/expand.h"

#include <assert.h>
#include <ctype.h>
#include <string.h>

/* ---- names --------------------------------------------------------------- */

static bool
all_of(const char *s, size_t n, const char *more)
{
    for (size_t i = 0; i < n; i++)
        if (!isascii((unsigned char)s[i]) ||
            (!isalnum((unsigned char)s[i]) && (!s[i] || !strchr(more, s[i]))))
            return false;
    return n > 0;
}

/* ssh checks whether the address is right; this only refuses what can do
 * harm. */
static bool
is_name(const char *s)
{
    const char *at = strchr(s, '@');
    size_t n;

    if (strlen(s) > HOST_MAX_NAME)
        return false;
    if (at) {
        if (*s == '-' || !all_of(s, (size_t)(at - s), "._+-"))
            return false;
        s = at + 1;
    }
    n = strlen(s);
    if (*s == '[') /* "%eth0" is the zone of a link-local address */
        return n > 2 && s[n - 1] == ']' && strchr(s, ':') && s[1] != '-' &&
               all_of(s + 1, n - 2, ":.%_-");
    return *s != '-' && all_of(s, n, "._-");
}

int
hosts_check_name(const char *name, struct err *err)
{
    char shown[80];

    if (is_name(name))
        return 0;
    str_escape(shown, sizeof shown, name, strlen(name));
    return err_set(err, ERR_CONFIG,
                   "expected [USER@]HOST, of letters, digits and ._- or an "
                   "IPv6 address in brackets, got \"%s\"",
                   shown);
}

bool
host_is_local(const char *name)
{
    return strcmp(name, HOST_LOCAL) == 0;
}

void
host_address(char *to, const char *name)
{
    const char *at = strchr(name, '@');
    size_t n;

    if (at)
        name = at + 1;
    n = strlen(name);
    if (*name == '[') {
        name++;
        n -= 2;
    }
    memcpy(to, name, n);
    to[n] = '\0';
}

/* ---- collecting ---------------------------------------------------------- */

/* Makes room for one more host: the array doubles whenever it is full. */
static int
make_room(struct hosts *h)
{
    size_t cap = h->n > 0 ? h->n * 2 : 1;
    struct host *more;

    if ((h->n & (h->n - 1)) != 0)
        return 0;
    more = mem_resize(h->v, h->n, cap, sizeof *more);
    if (!more)
        return -1;
    h->v = more;
    return 0;
}

/* Adds a host without slots; NULL: out of memory. */
static struct host *
add_host(struct hosts *h, const char *name)
{
    char *copy = mem_strdup(name);

    if (!h->index)
        h->index = json_object();
    if (!copy || make_room(h) != 0 ||
        json_object_set_new_nocheck(h->index, name,
                                    json_integer((json_int_t)h->n)) != 0) {
        mem_free(copy);
        return NULL;
    }
    h->v[h->n] = (struct host){.name = copy};
    return &h->v[h->n++];
}

static uint32_t
add_up_to_max(uint32_t a, uint32_t b)
{
    return b < HOSTS_MAX_SLOTS - a ? a + b : HOSTS_MAX_SLOTS;
}

static struct host *
find_host(const struct hosts *h, const char *name)
{
    const json_t *at = json_object_get(h->index, name);

    return at ? &h->v[json_integer_value(at)] : NULL;
}

static int
add_one(struct hosts *h, const char *name, uint32_t slots, uint32_t max_slots,
        struct err *err)
{
    struct host *host = find_host(h, name);

    if (!host && hosts_check_name(name, err) != 0)
        return -1;
    if (slots < 1 || slots > HOSTS_MAX_SLOTS ||
        h->n_slots + slots > HOSTS_MAX_SLOTS)
        return err_set(err, ERR_CONFIG,
                       "%s: expected 1 to %d slots, of all hosts together, "
                       "got %u",
                       name, HOSTS_MAX_SLOTS, h->n_slots + slots);
    if (max_slots < slots)
        return err_set(err, ERR_CONFIG,
                       "%s: max_slots=%u is less than its %u "
                       "slot%s",
                       name, max_slots, slots, slots == 1 ? "" : "s");
    if (!host)
        host = add_host(h, name);
    if (!host)
        return err_nomem(err);
    host->is_bare = false;
    host->slots += slots;
    host->max_slots = add_up_to_max(host->max_slots, max_slots);
    h->n_slots += slots;
    h->n_max_slots = add_up_to_max(h->n_max_slots, max_slots);
    return 0;
}

int
hosts_add(struct hosts *h, const char *names, uint32_t slots,
          uint32_t max_slots, struct err *err)
{
    char name[HOST_MAX_NAME + 2]; /* a longer name is cut, and still too long */
    struct expand e;

    if (expand_start(&e, names, strlen(names), err) != 0)
        return -1;
    if (expand_exceeds(&e, HOSTS_MAX_SLOTS))
        return err_set(err, ERR_CONFIG, "%s: more than %d hosts",
                       str_escape(name, sizeof name, names, strlen(names)),
                       HOSTS_MAX_SLOTS);
    while (expand_next(&e, name, sizeof name))
        if (add_one(h, name, slots, max_slots ? max_slots : slots, err) != 0)
            return -1;
    return 0;
}

static struct host *
get_added(const struct hosts *h, const char *name)
{
    struct host *host = find_host(h, name);

    assert(host);
    return host;
}

int
hosts_limit_batch(struct hosts *h, const char *names, uint32_t max_batch,
                  struct err *err)
{
    char name[HOST_MAX_NAME + 2];
    struct expand e;

    if (expand_start(&e, names, strlen(names), err) != 0)
        return -1;
    while (expand_next(&e, name, sizeof name)) {
        struct host *host = get_added(h, name);

        if (host->max_batch == 0 || max_batch < host->max_batch)
            host->max_batch = max_batch;
    }
    return 0;
}

uint32_t
hosts_get_max_batch(const struct hosts *h, const char *name)
{
    const struct host *host = find_host(h, name);

    return host ? host->max_batch : 0;
}

int
hosts_add_cpu_workers(struct hosts *h, const char *names, uint32_t n,
                      bool is_bare, struct err *err)
{
    char name[HOST_MAX_NAME + 2];
    struct expand e;

    if (expand_start(&e, names, strlen(names), err) != 0)
        return -1;
    while (expand_next(&e, name, sizeof name)) {
        struct host *host = get_added(h, name);

        if (n > 0 && add_one(h, name, n, n, err) != 0)
            return -1;
        host->cpu_workers += n;
        host->is_bare = is_bare && host->slots == host->cpu_workers + 1;
    }
    return 0;
}

bool
hosts_is_cpu_worker(const struct hosts *h, const char *name, uint32_t k)
{
    const struct host *host = find_host(h, name);

    return host && k < host->slots && k >= host->slots - host->cpu_workers;
}

static int
set_once(const struct host *host, const char *key, char **to, const char *value,
         struct err *err)
{
    if (!value || (*to && strcmp(*to, value) == 0))
        return 0;
    if (*to)
        return err_set(err, ERR_CONFIG, "%s has two values for %s=", host->name,
                       key);
    *to = mem_strdup(value);
    return *to ? 0 : err_nomem(err);
}

int
hosts_group_gpus(struct hosts *h, const char *names, const char *groups,
                 struct err *err)
{
    char name[HOST_MAX_NAME + 2];
    struct expand e;

    if (gpu_groups_check(groups, GPUS_MAX, err) != 0)
        return err_wrap(err, "gpu_groups");
    if (expand_start(&e, names, strlen(names), err) != 0)
        return -1;
    while (expand_next(&e, name, sizeof name)) {
        struct host *host = get_added(h, name);

        if (set_once(host, "gpu_groups", &host->gpu_groups, groups, err) != 0)
            return -1;
    }
    return 0;
}

char *
hosts_get_gpu_groups(const struct hosts *h, const char *name, char *of_job)
{
    const struct host *host = find_host(h, name);

    return host && host->gpu_groups ? host->gpu_groups : of_job;
}

int
hosts_set_device(struct hosts *h, const char *names, const char *word,
                 struct err *err)
{
    char name[HOST_MAX_NAME + 2];
    struct expand e;

    if (device_check_word(word, err) != 0)
        return err_wrap(err, "device");
    if (expand_start(&e, names, strlen(names), err) != 0)
        return -1;
    while (expand_next(&e, name, sizeof name)) {
        struct host *host = get_added(h, name);

        if (set_once(host, "device", &host->device, word, err) != 0)
            return -1;
    }
    return 0;
}

const char *
hosts_get_device(const struct hosts *h, const char *name, uint32_t k,
                 const char *of_job)
{
    const struct host *host = find_host(h, name);

    if (hosts_is_cpu_worker(h, name, k) || !strcmp(of_job, DEVICE_NATIVE))
        return DEVICE_NATIVE;
    return host && host->device ? host->device : of_job;
}

char *
hosts_get_python(const struct hosts *h, const char *name)
{
    const struct host *host = find_host(h, name);

    return host ? host->python : NULL;
}

static int
set_path(const struct host *host, const char *key, char **to, const char *path,
         struct err *err)
{
    if (path && host_is_local(host->name))
        return err_set(err, ERR_CONFIG,
                       "%s= is for hosts that ssh reaches, not for \"local\"",
                       key);
    return set_once(host, key, to, path, err);
}

int
hosts_set_paths(struct hosts *h, const char *names, const char *dir,
                const char *python, struct err *err)
{
    char name[HOST_MAX_NAME + 2];
    struct expand e;

    if (expand_start(&e, names, strlen(names), err) != 0)
        return -1;
    while (expand_next(&e, name, sizeof name)) {
        struct host *host = get_added(h, name);

        if (set_path(host, "dir", &host->dir, dir, err) != 0 ||
            set_path(host, "python", &host->python, python, err) != 0)
            return -1;
    }
    return 0;
}

void
hosts_release(struct hosts *h)
{
    for (size_t i = 0; i < h->n; i++) {
        mem_free(h->v[i].name);
        mem_free(h->v[i].dir);
        mem_free(h->v[i].python);
        mem_free(h->v[i].gpu_groups);
        mem_free(h->v[i].device);
    }
    mem_free(h->v);
    json_decref(h->index);
    memset(h, 0, sizeof *h);
}

/* ---- assigning ranks ----------------------------------------------------- */

int
hosts_check_room(const struct hosts *h, uint32_t n, struct err *err)
{
    uint32_t room = h->n_max_slots;

    if (n <= room)
        return 0;
    return err_set(err, ERR_CONFIG,
                   "%u workers, but the hosts have %u slot%s: give a host "
                   "more, as in HOST:4, or start fewer",
                   n, room, room == 1 ? "" : "s");
}

uint32_t
hosts_count_own(const struct hosts *h, uint32_t n)
{
    return h->takes_joiners && n > h->n_slots ? h->n_slots : n;
}

/* The kinds of slots, in the order in which they are dealt out. */
enum room { USUAL, ON_PROCESSORS, BEYOND_SLOTS, N_ROOMS };

static uint32_t
room_of(const struct host *host, enum room room)
{
    const uint32_t n[] = {[USUAL] = host->slots - host->cpu_workers,
                          [ON_PROCESSORS] = host->cpu_workers,
                          [BEYOND_SLOTS] = host->max_slots - host->slots};

    return n[room];
}

/* Assigns ranks from `rank` until n or until no host has room; returns the next
 * rank.  `open`, with room for all hosts, holds those that take more. */
static uint32_t
deal(const struct hosts *h, enum room room, uint32_t rank, uint32_t n,
     uint32_t *host_of_rank, uint32_t *open)
{
    uint32_t n_open = 0, n_left;

    for (uint32_t i = 0; i < h->n; i++)
        if (room_of(&h->v[i], room) > 0)
            open[n_open++] = i;
    for (uint32_t round = 1; n_open > 0 && rank < n; round++, n_open = n_left) {
        n_left = 0;
        for (uint32_t k = 0; k < n_open && rank < n; k++) {
            host_of_rank[rank++] = open[k];
            if (room_of(&h->v[open[k]], room) > round)
                open[n_left++] = open[k];
        }
    }
    return rank;
}

int
hosts_deal(const struct hosts *h, uint32_t n, uint32_t *host_of_rank,
           struct err *err)
{
    uint32_t *open, rank = 0;

    if (hosts_check_room(h, n, err) != 0)
        return -1;
    open = mem_alloc(h->n, sizeof *open);
    if (!open)
        return err_nomem(err);
    for (enum room room = USUAL; room < N_ROOMS; room++)
        rank = deal(h, room, rank, n, host_of_rank, open);
    mem_free(open);
    return 0;
}
