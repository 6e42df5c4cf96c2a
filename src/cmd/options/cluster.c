/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/options/cluster.h"
#include "cmd/cmd.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "cmd/options/numbers.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

enum {
    OPT_HOSTS = 0x300, /* apart from the keys of the subcommands */
    OPT_SSH,
    OPT_REMOTE_PATH,
    OPT_FANOUT,
    OPT_LISTEN,
    OPT_INSECURE,
    OPT_TLS,
    OPT_REMOTE_DATA_DIR,
    OPT_PUSH_DATA,
    OPT_TUNNEL,
    OPT_SEND_EBSP
};

static const struct argp_option options[] = {
    {"remote-data-dir", OPT_REMOTE_DATA_DIR, "DIR", 0,
     "folder of the data sets on the hosts; default as here", GROUP_MACHINES},
    {"push-data", OPT_PUSH_DATA, NULL, 0,
     "send the data set to hosts that do not have it in their cache",
     GROUP_MACHINES},
    /* The options from here on also apply to a program. */
    {"hosts", OPT_HOSTS, "FILE|HOST[:N],...", 0,
     "where workers run, N of them on a host; a file has lines \"HOST "
     "slots=N\"; \"local\" is this machine without ssh (job: hosts)",
     3},
    {NULL, 0, NULL, 0, "Other machines:", GROUP_MACHINES},
    {"listen", OPT_LISTEN, "ADDRESS[:PORT]", 0,
     "address of this machine that workers on other hosts connect to; default "
     "the one that the way to them begins with",
     GROUP_MACHINES},
    {"tunnel", OPT_TUNNEL, "auto|always|never", 0,
     "whether the traffic of workers goes through their ssh; default auto: "
     "where a host cannot connect to this machine",
     GROUP_MACHINES},
    {"send-ebsp", OPT_SEND_EBSP, NULL, 0,
     "copy this ebsp into the cache of hosts that lack this version",
     GROUP_MACHINES},
    {"remote-path", OPT_REMOTE_PATH, "PATH", 0,
     "ebsp on the hosts; default ebsp, as found in PATH there", GROUP_MACHINES},
    {"ssh", OPT_SSH, "COMMAND", 0,
     "how to reach hosts, for example \"ssh -p 2222\"; default ssh",
     GROUP_MACHINES},
    {"fanout", OPT_FANOUT, "N", 0,
     "start at most N workers at the same time; default 16", GROUP_MACHINES},
    {"tls", OPT_TLS, "auto|always", 0,
     "auto (between machines) or always (on this one, too); default auto",
     GROUP_MACHINES},
    {"insecure", OPT_INSECURE, NULL, 0,
     "no encryption between machines: anyone on the network path can read "
     "and change everything",
     GROUP_MACHINES},
    {NULL, 0, NULL, 0, NULL, 0},
};

static int
parse_fanout(struct cluster_options *o, const char *arg,
             struct argp_state *state)
{
    uint64_t n;

    cmd_count(state, "fanout", arg, 1, LAUNCH_MAX_FANOUT, &n);
    o->fanout = (uint32_t)n;
    return 0;
}

static int
parse_tunnel(struct cluster_options *o, const char *arg,
             struct argp_state *state)
{
    for (int i = 0; cluster_tunnel_words[i]; i++)
        if (strcmp(arg, cluster_tunnel_words[i]) == 0) {
            o->tunnel = (enum remote_tunnel)i;
            return 0;
        }
    argp_error(state, "--tunnel: expected auto, always or never, got \"%s\"",
               arg);
    return 0;
}

static error_t
take(struct cluster_options *o, int key, const char *arg,
     struct argp_state *state)
{
    switch (key) {
    case OPT_HOSTS:
        o->hosts = arg;
        return 0;
    case OPT_SSH:
        o->ssh = arg;
        return 0;
    case OPT_REMOTE_PATH:
        o->remote_path = arg;
        return 0;
    case OPT_FANOUT:
        return parse_fanout(o, arg, state);
    case OPT_LISTEN:
        o->listen = arg;
        return 0;
    case OPT_TUNNEL:
        return parse_tunnel(o, arg, state);
    case OPT_SEND_EBSP:
        o->send_ebsp = true;
        return 0;
    case OPT_INSECURE:
        o->insecure = true;
        return 0;
    case OPT_TLS:
        o->tls_always = strcmp(arg, "always") == 0;
        if (!o->tls_always && strcmp(arg, "auto") != 0)
            argp_error(state, "--tls: expected auto or always, got \"%s\"",
                       arg);
        return 0;
    case OPT_REMOTE_DATA_DIR:
        o->remote_data_dir = arg;
        return 0;
    case OPT_PUSH_DATA:
        o->push_data = true;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    return take(state->input, key, arg, state);
}

int
cluster_words_add(struct cluster_words *w, const char *name, const char *value)
{
    char **more = mem_resize(w->v, w->n, w->n + 1, sizeof *more);

    if (!more)
        return ENOMEM;
    w->v = more;
    more[w->n] =
        mem_printf("--%s%s%s", name, value ? "=" : "", value ? value : "");
    return more[w->n++] ? 0 : ENOMEM;
}

static error_t
parse_words(int key, char *arg, struct argp_state *state)
{
    struct cluster_words *w = state->input;
    const struct argp_option *o = options;
    error_t r = take(&w->options, key, arg, state);

    if (r != 0 || key == OPT_HOSTS)
        return r;
    while (o->key != key)
        o++;
    return cluster_words_add(w, o->name, arg);
}

const struct argp cluster_words_argp = {.options = options,
                                        .parser = parse_words};
const struct argp cluster_argp = {.options = options, .parser = parse};
const struct argp program_cluster_argp = {.options = options + 2,
                                          .parser = parse};

static bool
has_override(const struct overrides *o, const char *path)
{
    for (size_t i = 0; i < o->n; i++)
        if (strcmp(o->v[i].path, path) == 0)
            return true;
    return false;
}

static int
override_with(const struct hosts *h, struct overrides *to, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char slots[16];
    int r;

    hosts_write(h, &text);
    snprintf(slots, sizeof slots, "%u", h->n_slots);
    r = buf_ok(&text, err);
    if (r == 0 && (overrides_flag(to, "hosts", "hosts", text.data) != 0 ||
                   (!has_override(to, "workers") &&
                    overrides_flag(to, "workers", "hosts", slots) != 0)))
        r = err_nomem(err);
    buf_release(&text);
    return r;
}

int
cluster_override(const struct cluster_options *o, struct overrides *to,
                 struct err *err)
{
    struct hosts h = HOSTS_INIT;
    int r;

    if (!o->hosts)
        return 0;
    if (strcmp(o->hosts, HOST_SLURM) == 0)
        return overrides_flag(to, "hosts", "hosts", "[\"" HOST_SLURM "\"]") == 0
                   ? 0
                   : err_nomem(err);
    r = hosts_parse(&h, o->hosts, err);
    if (r == 0)
        r = override_with(&h, to, err);
    else
        err_wrap(err, "--hosts");
    hosts_release(&h);
    return r;
}
