/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/remote.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "hosts/launch/gate.h"
#include "hosts/launch/piped.h"
#include "hosts/launch/send/copy.h"
#include "hosts/launch/send/environment.h"
#include "net/io/child.h"
#include "net/wire/frame.h"
#include "net/wire/join.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

struct remote *
remotes_find(const struct remotes *all, const char *host)
{
    struct remote *r = all->first;

    while (r && strcmp(r->name, host) != 0)
        r = r->next;
    return r;
}

static enum remote_step
find_step_from(const struct remotes *all, enum remote_step step)
{
    const bool is_needed[] = {[REMOTE_INSTALL] = *all->bundle,
                              [REMOTE_SEND] = all->folder,
                              [REMOTE_ENV] = all->python};

    while (step < REMOTE_WORK && !is_needed[step])
        step++;
    return step;
}

struct remote *
remotes_get(struct remotes *all, const char *host)
{
    struct remote *r = remotes_find(all, host);
    size_t n = strlen(host) + 1;

    if (r)
        return r;
    r = mem_alloc(1, sizeof *r + n);
    if (!r)
        return NULL;
    memcpy(r->name, host, n);
    r->step = find_step_from(all, REMOTE_INSTALL);
    r->is_tunneled = all->tunnel == TUNNEL_ALWAYS;
    r->next = all->first;
    all->first = r;
    return r;
}

bool
remotes_is_tunneled(const struct remotes *all, const char *host)
{
    const struct remote *r = remotes_find(all, host);

    return r && r->is_tunneled;
}

/* The list has the newest host first. */
const char *
remotes_find_tunneled(const struct remotes *all)
{
    const char *oldest = NULL;

    for (const struct remote *r = all->first; r; r = r->next)
        if (r->is_tunneled)
            oldest = r->name;
    return oldest;
}

bool
remotes_have_supplies(const struct remotes *all)
{
    return *all->bundle || all->folder;
}

static const char *
get_first_copy(const struct remotes *all, const struct remote *r)
{
    return r->dir ? r->dir : all->there;
}

const char *
remotes_get_folder(const struct remotes *all, const struct remote *r)
{
    return r->copy ? r->copy : get_first_copy(all, r);
}

void
remotes_note(const struct remotes *all, bool is_warning, const char *fmt, ...)
{
    char text[1024];
    va_list ap;

    if (!all->on_note)
        return;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    all->on_note(all->ctx, is_warning, text);
}

static void
note_left_out(struct remotes *all)
{
    if (all->left_out.n > 0 && !all->has_told_left_out)
        remotes_note(
            all, false,
            "--send leaves out old outputs, and what git ignores or lies "
            "outside the folder: %s; a further --send brings what the program "
            "reads",
            all->left_out.text);
    all->has_told_left_out = true;
}

int
remotes_write_request(struct remotes *all, struct remote *r,
                      struct child *sender, struct err *err)
{
    struct send_request q = {.run = all->identity,
                             .now_ns = clock_real_ns(),
                             .host = wire_hash(r->name, strlen(r->name)),
                             .is_fixed = r->dir != NULL};
    struct buf bytes = BUF_INIT(SEND_MAX_REQUEST),
               block = BUF_INIT(SEND_MAX_REQUEST);
    int x = 0;

    note_left_out(all);
    claim_name(r->claim, &q.run.owner, q.host);
    (void)str_printf(q.there, sizeof q.there, "%s", get_first_copy(all, r));
    if (!all->run ||
        !str_printf(q.files, sizeof q.files, "%s/files/%s", all->run,
                    r->name) ||
        !fs_is_dir(q.files))
        *q.files = '\0';
    send_request_encode(&q, &bytes);
    buf_u32(&block, (uint32_t)bytes.len);
    buf_add(&block, bytes.data, bytes.len);
    if (buf_ok(&bytes, err) != 0 || buf_ok(&block, err) != 0 ||
        child_write(sender, block.data, block.len, err) != 0 ||
        child_write(sender, all->manifest.data, all->manifest.len, err) != 0)
        x = -1;
    buf_release(&bytes);
    buf_release(&block);
    return x;
}

int
remotes_place_program(const struct remotes *all, struct remote *r, char **env,
                      struct err *err)
{
    if (!*env || (!r->copy && !r->env))
        return 0;
    if (!r->placed_env)
        r->placed_env = all->place(all, r, *env, err);
    if (!r->placed_env)
        return -1;
    *env = r->placed_env;
    return 0;
}

void
remotes_note_tunnel(struct remotes *all, const char *host)
{
    if (all->has_told || all->tunnel != TUNNEL_AUTO)
        return;
    all->has_told = true;
    remotes_note(all, false,
                 "%s has no direct way to this machine; the traffic between "
                 "this machine and such hosts goes through ssh (--tunnel)",
                 host);
}

int
remotes_refuse_tunnel(const struct remotes *all, const char *host,
                      struct err *err)
{
    return err_set(err, ERR_SYS,
                   "%s %s, but the hosts must connect to each other for %s, "
                   "and a tunnel through ssh leads only to the coordinator",
                   host,
                   all->tunnel == TUNNEL_ALWAYS
                       ? "has a tunnel (--tunnel always)"
                       : "has no direct way to this machine",
                   all->links_for);
}

static bool
take_copy(const struct remotes *all, struct remote *r, const char *line)
{
    char path[PATH_MAX];
    uint64_t number;

    if (!strcmp(line, JOIN_SHARED_FOLDER)) {
        r->shares_folder = true;
        return true;
    }
    if (strncmp(line, SEND_COPY, strlen(SEND_COPY)) != 0 ||
        !str_u64(line + strlen(SEND_COPY), &number))
        return false;
    mem_free(r->copy);
    r->copy =
        mem_strdup(copies_name(path, get_first_copy(all, r), (uint32_t)number));
    return true;
}

static bool
take_python(struct remote *r, const char *line)
{
    if (strncmp(line, ENVIRONMENT_PYTHON, strlen(ENVIRONMENT_PYTHON)) != 0)
        return false;
    mem_free(r->env);
    r->env = mem_strdup(line + strlen(ENVIRONMENT_PYTHON));
    return true;
}

bool
remotes_take_line(const struct remotes *all, struct remote *r, const char *line)
{
    if ((r->step == REMOTE_SEND && take_copy(all, r, line)) ||
        (r->step == REMOTE_ENV && take_python(r, line)))
        return true;
    if (strncmp(line, PIPED_PROGRESS, strlen(PIPED_PROGRESS)) != 0)
        return false;
    str_printf(r->progress, sizeof r->progress, "%s",
               line + strlen(PIPED_PROGRESS));
    if (all->on_supply && r->step != REMOTE_FETCH)
        all->on_supply(all->ctx);
    else if (++r->n_progress % TICKER_LINE_S == TICKER_SHORT_S)
        remotes_note(all, false, "%s: %s", r->name, r->progress);
    return true;
}

bool
remotes_finish_step(const struct remotes *all, struct remote *r, int status)
{
    bool installs = r->step == REMOTE_INSTALL;

    *r->progress = '\0';
    r->n_progress = 0;
    if (r->step == REMOTE_FETCH ||
        (r->step == REMOTE_SEND && !r->copy && !r->shares_folder) ||
        (r->step == REMOTE_ENV && !r->env) ||
        (status != 0 && !(installs && status == BUNDLE_NOT_NEEDED)))
        return false;
    if (installs)
        r->has_bundle = status == 0;
    r->step = find_step_from(all, r->step + 1);
    return true;
}

void
remotes_release(struct remotes *all)
{
    struct remote *next;

    for (; all->first; all->first = next) {
        next = all->first->next;
        mem_free(all->first->program_env);
        mem_free(all->first->placed_env);
        mem_free(all->first->copy);
        mem_free(all->first->env);
        mem_free(all->first->cards);
        mem_free(all->first);
    }
    gates_free(all->gates);
    mem_free(all->folder);
    mem_free(all->there);
    json_decref(all->names);
    json_decref(all->links);
    mem_free(all->python);
    mem_free(all->cards);
    mem_free(all->inside);
    mem_free(all->run);
    buf_release(&all->manifest);
}
