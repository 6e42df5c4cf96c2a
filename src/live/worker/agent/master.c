/* SPDX-License-Identifier: Apache-2.0 */
/* How a rank of --ddp meets those of other machines.  Only its own host can
 * tell what a name means there, and which interface leads to it. */
#include "base/err.h"
#include "base/mem.h"
#include "hosts/launch/route.h"
#include "live/worker/agent/agent.h"
#include "net/wire/join.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define INTERFACE "GLOO_SOCKET_IFNAME"

/* A name may be known only to the coordinator's machine or to its ssh.  One
 * that means the loopback is right only on the host of rank 0. */
static const char *
choose_address(const char *name, const char *number)
{
    const char *host = getenv("GROUP_RANK");
    char source[ROUTE_CAP];
    bool is_loopback;

    if (!*number || (route_source(name, source, &is_loopback, NULL) == 0 &&
                     (!is_loopback || (host && strcmp(host, "0") == 0))))
        return name;
    return number;
}

static bool
has_own_name(const char *address)
{
    char name[HOST_NAME_MAX + 1] = "", number[ROUTE_CAP];

    return gethostname(name, HOST_NAME_MAX) == 0 &&
           route_resolve(name, number) && strcmp(number, address) == 0;
}

/* Gloo listens on the address of its host's name, which is 127.0.1.1 on Debian,
 * or else on the first address of an interface that it is given.  NCCL finds an
 * interface by itself. */
static int
choose_interface(const char *const *peers, size_t n)
{
    char source[ROUTE_CAP], interface[ROUTE_CAP];
    bool is_loopback, is_first;

    for (size_t i = 0; i < n; i++)
        if (route_source(peers[i], source, &is_loopback, NULL) == 0 &&
            route_find_interface(source, interface, &is_first))
            return is_first || !has_own_name(source)
                       ? setenv(INTERFACE, interface, false)
                       : 0;
    return 0;
}

int
agent_find_master(struct err *err)
{
    const char *given = getenv(JOIN_MASTER), *name, *number;
    char *words, *rest;
    int r = 0;

    if (!given)
        return 0;
    words = rest = mem_strdup(given);
    if (!words)
        return err_nomem(err);
    name = strsep(&rest, " ");
    number = strsep(&rest, " ");
    if (rest && !getenv("MASTER_ADDR"))
        r = setenv("MASTER_ADDR", choose_address(name, number), true);
    if (rest && r == 0) {
        const char *const peers[] = {getenv("MASTER_ADDR"), number, rest};

        r = choose_interface(peers, ARRAY_LEN(peers));
    }
    mem_free(words);
    (void)unsetenv(JOIN_MASTER);
    return r == 0 ? 0 : err_nomem(err);
}
