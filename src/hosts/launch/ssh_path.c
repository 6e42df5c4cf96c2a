/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/ssh_path.h"

#include "base/mem.h"
#include "base/str.h"
#include "hosts/launch/ssh.h"
#include "net/io/child.h"

#include <signal.h>
#include <string.h>

/* ssh may look up names and run commands of "Match exec". */
#define ASK_LIMIT_MS 10000

/* ---- known paths --------------------------------------------------------- */

const struct ssh_path *
ssh_paths_find(const struct ssh_paths *paths, const char *host)
{
    const struct ssh_path *ssh_path = paths->first;

    while (ssh_path && strcmp(ssh_path->host, host) != 0)
        ssh_path = ssh_path->next;
    return ssh_path;
}

static struct gateway *
get_gateway(struct ssh_paths *paths, const char *name)
{
    struct gateway *g = paths->gateways;

    while (g && strcmp(g->name, name) != 0)
        g = g->next;
    if (g)
        return g;
    g = mem_alloc(1, sizeof *g);
    if (!g)
        return NULL;
    (void)str_printf(g->name, sizeof g->name, "%s", name);
    g->limit = GATEWAY_MAX_STARTING;
    g->next = paths->gateways;
    paths->gateways = g;
    return g;
}

const struct ssh_path *
ssh_paths_add(struct ssh_paths *paths, const char *host, const char *gateway,
              unsigned way)
{
    size_t n = strlen(host) + 1;
    struct ssh_path *ssh_path = mem_alloc(1, sizeof *ssh_path + n);

    if (!ssh_path)
        return NULL;
    ssh_path->gateway = get_gateway(paths, gateway);
    if (!ssh_path->gateway) {
        mem_free(ssh_path);
        return NULL;
    }
    memcpy(ssh_path->host, host, n);
    ssh_path->way = way;
    ssh_path->next = paths->first;
    paths->first = ssh_path;
    return ssh_path;
}

void
ssh_paths_release(struct ssh_paths *paths)
{
    struct gateway *next_gateway;
    struct ssh_path *next;

    for (; paths->first; paths->first = next) {
        next = paths->first->next;
        mem_free(paths->first);
    }
    for (; paths->gateways; paths->gateways = next_gateway) {
        next_gateway = paths->gateways->next;
        mem_free(paths->gateways);
    }
}

/* ---- output of "ssh -G" -------------------------------------------------- */

/* Returns the value of "KEY VALUE", or NULL for another key or for "none". */
static const char *
get_value(const char *line, const char *key)
{
    size_t n = strlen(key);

    if (strncmp(line, key, n) != 0 || line[n] != ' ' ||
        strcmp(line + n + 1, "none") == 0)
        return NULL;
    return line + n + 1;
}

/* "ada@gw:2222,b" is gw and behind it b: ssh itself connects to gw. */
static void
read_jump(struct ssh_path_found *found, const char *jump)
{
    size_t n = strcspn(jump, ",");
    const char *at = memchr(jump, '@', n);

    if (at) {
        n -= (size_t)(at + 1 - jump);
        jump = at + 1;
    }
    (void)str_printf(found->gateway, sizeof found->gateway, "%.*s", (int)n,
                     jump);
    found->way |= SSH_JUMPS;
    found->proxied = true;
}

void
ssh_path_read_line(struct ssh_path_found *found, const char *line)
{
    const char *value;
    size_t n;

    if ((value = get_value(line, "proxyjump"))) {
        read_jump(found, value);
    } else if ((value = get_value(line, "proxycommand"))) {
        /* Equal commands mean the same gateway: ssh prints %h unexpanded. */
        (void)str_printf(found->gateway, sizeof found->gateway, "%s", value);
        found->proxied = true;
    } else if ((value = get_value(line, "hostname")) && !found->proxied) {
        (void)str_printf(found->gateway, sizeof found->gateway, "%s", value);
    } else if ((value = get_value(line, "serveraliveinterval"))) {
        found->way |= strcmp(value, "0") != 0 ? SSH_KEEPS_ALIVE : 0;
    } else if ((value = get_value(line, "port")) && !found->proxied) {
        n = strlen(found->gateway);
        (void)str_printf(found->gateway + n, sizeof found->gateway - n, ":%s",
                         value);
    }
}

struct query {
    struct child *child;
    struct ssh_path_found found;
    ssh_path_fn *on_path;
    void *ctx;
};

static void
on_line(void *ctx, enum child_stream from, const char *line)
{
    struct query *q = ctx;

    if (from == CHILD_OUT)
        ssh_path_read_line(&q->found, line);
}

static void
on_alarm(void *ctx)
{
    struct query *q = ctx;

    (void)child_kill(q->child, SIGKILL);
}

static void
on_exit_of(void *ctx, int64_t status, int signal)
{
    struct query *q = ctx;

    if (status != 0 || signal != 0)
        q->found = (struct ssh_path_found){.proxied = false};
    q->on_path(q->ctx, &q->found);
    mem_free(q);
}

struct child *
ssh_path_query(uv_loop_t *loop, const struct ssh *ssh, const char *host,
               ssh_path_fn *on_path, void *ctx)
{
    static const struct child_handlers handlers = {
        .on_line = on_line, .on_alarm = on_alarm, .on_exit = on_exit_of};
    const char **argv = ssh_config_argv(ssh, host);
    struct query *q = argv ? mem_alloc(1, sizeof *q) : NULL;

    if (q) {
        q->on_path = on_path;
        q->ctx = ctx;
        q->child = child_new(loop, argv, &handlers, q, NULL);
    }
    mem_free(argv);
    if (!q || !q->child) {
        mem_free(q);
        return NULL;
    }
    child_close_stdin(q->child);
    child_set_alarm(q->child, ASK_LIMIT_MS);
    return q->child;
}
