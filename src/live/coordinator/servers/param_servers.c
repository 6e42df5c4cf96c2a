/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/servers/param_servers_impl.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/os/test_hooks.h"
#include "base/str.h"
#include "core/job/job.h"

#include <string.h>

#define EXIT_NS (NS_PER_S / 10) /* for the end of a process to be reported */

/* ---- life ---------------------------------------------------------------- */

struct param_servers *
param_servers_new(uint32_t n, const struct param_servers_handlers *h, void *ctx,
                  struct err *err)
{
    struct param_servers *f = mem_alloc(1, sizeof *f);

    if (f)
        f->member = mem_alloc(n, sizeof *f->member);
    if (!f || !f->member) {
        param_servers_free(f);
        err_nomem(err);
        return NULL;
    }
    f->h = h;
    f->ctx = ctx;
    f->n = n;
    f->due = MEMBER_JOINED;
    f->due_ns = clock_now_ns();
    for (uint32_t k = 0; k < n; k++) {
        f->member[k].servers = f;
        f->member[k].k = k;
    }
    return f;
}

int
param_servers_assign(struct param_servers *f, const struct job *job,
                     struct store *store, struct err *err)
{
    f->model.max = frame_get_max_body(MSG_MODEL);
    if (job_check_ranges(job, err) != 0 ||
        (job_is_program(job) && program_dump_model(job, &f->model, err) != 0))
        return -1;
    f->job = job;
    f->store = store;
    f->due = MEMBER_SERVING;
    f->due_ns = clock_now_ns();
    for (uint32_t k = 0; k < f->n; k++) {
        f->member[k].range = job_get_range(job, k);
        param_servers_send_range(&f->member[k]);
    }
    return 0;
}

static void
end_gather(struct gather *g, bool arrived)
{
    g->done(g->ctx, arrived);
    mem_free(g->coming);
    mem_free(g);
}

/* Ends complete gathers in the order of the calls: with servers of different
 * speed, a later one may be complete first. */
void
param_servers_end_gathers(struct param_servers *f)
{
    while (f->gathers && f->gathers->left == 0 && !f->over) {
        struct gather *g = f->gathers;

        f->gathers = g->next;
        end_gather(g, true);
    }
}

void
param_servers_close(struct param_servers *f)
{
    f->over = true;
    for (uint32_t k = 0; k < f->n; k++)
        if (f->member[k].conn) {
            conn_set_handlers(f->member[k].conn, NULL, NULL);
            conn_close(f->member[k].conn, false);
            f->member[k].conn = NULL;
        }
    while (f->gathers) {
        struct gather *g = f->gathers;

        f->gathers = g->next;
        end_gather(g, false);
    }
}

void
param_servers_stop(struct param_servers *f)
{
    for (uint32_t k = 0; k < f->n; k++) {
        struct conn *c = f->member[k].conn;

        if (!c)
            continue;
        conn_set_handlers(c, NULL, NULL);
        (void)conn_send_type(c, MSG_STOP);
        conn_close(c, true);
        f->member[k].conn = NULL;
    }
    f->over = true;
}

void
param_servers_free(struct param_servers *f)
{
    if (!f)
        return;
    buf_release(&f->model);
    mem_free(f->member);
    mem_free(f);
}

void
param_servers_lose(struct member *m, enum err_code code, const char *why)
{
    struct param_servers *f = m->servers;
    struct err err = ERR_INIT;

    if (f->over)
        return;
    f->over = true;
    err_set(&err, code, "parameter server %u%s%s%s: %s", m->k,
            *m->host ? " (" : "", m->host, *m->host ? ")" : "", why);
    f->h->on_lost(f->ctx, m->k, &err);
}

/* Notes that a server's connection is lost, but does not report it yet. When a
 * process is killed, its connection closes before its end is reported, and the
 * way it ended explains more. */
void
param_servers_cut(struct member *m, const char *why)
{
    m->cut_ns = clock_now_ns();
    err_set(&m->cut, ERR_SYS, "%s", why);
}

void
param_servers_settle(struct param_servers *f)
{
    for (uint32_t k = 0; k < f->n; k++)
        if (f->member[k].cut.code != ERR_OK)
            param_servers_lose(&f->member[k], ERR_SYS, f->member[k].cut.text);
}

void
param_servers_exited(struct param_servers *f, uint32_t k, enum err_code code,
                     const char *how)
{
    const struct err *cut = k < f->n ? &f->member[k].cut : NULL;
    char why[sizeof cut->text];

    if (!cut)
        return;
    str_printf(why, sizeof why, "%s%s%s", cut->text, *cut->text ? "; " : "",
               how);
    param_servers_lose(&f->member[k], code, why);
}

/* Time since since_ns, without the time that this process was stopped. */
static int64_t
get_elapsed(int64_t since_ns, int64_t excused_ns, int64_t now_ns)
{
    return now_ns - (since_ns > excused_ns ? since_ns : excused_ns);
}

void
param_servers_tick(struct param_servers *f, int64_t now_ns, int64_t excused_ns,
                   int64_t silence_ns, int64_t start_ns)
{
    char why[96];

    for (uint32_t k = 0; k < f->n && !f->over; k++) {
        struct member *m = &f->member[k];
        int64_t silence = m->conn ? get_elapsed(conn_get_last_heard(m->conn),
                                                excused_ns, now_ns)
                                  : 0;

        m->silence_ns = test_lapse_scale(TEST_SILENT, m->pid, silence);
        /* Two ticks: between them the loop has reported all processes that had
         * ended by the first one, however late that was. */
        if (m->cut.code != ERR_OK &&
            (++m->cut_ticks < 2 || now_ns - m->cut_ns <= EXIT_NS))
            continue;
        if (m->cut.code != ERR_OK) {
            param_servers_lose(m, ERR_SYS, m->cut.text);
            continue;
        }
        if (m->silence_ns > silence_ns)
            str_printf(why, sizeof why, "no sign of life for %.0f s",
                       (double)silence / (double)NS_PER_S);
        else if (m->state < f->due &&
                 get_elapsed(f->due_ns, excused_ns, now_ns) > start_ns)
            str_printf(why, sizeof why, "it is not ready after %.0f s",
                       (double)(now_ns - f->due_ns) / (double)NS_PER_S);
        else
            continue;
        param_servers_lose(m, ERR_SYS, why);
    }
    for (uint32_t k = 0; k < f->n && !f->over; k++) {
        if (f->member[k].conn)
            conn_beat(f->member[k].conn);
    }
}

/* ---- state --------------------------------------------------------------- */

bool
param_servers_have_reached(const struct param_servers *f,
                           enum member_state state)
{
    for (uint32_t k = 0; k < f->n; k++)
        if (f->member[k].state < state)
            return false;
    return !f->over;
}

bool
param_servers_is_ready(const struct param_servers *f)
{
    return param_servers_have_reached(f, MEMBER_SERVING);
}

bool
param_servers_is_loaded(const struct param_servers *f)
{
    return param_servers_have_reached(f, MEMBER_LOADED);
}

uint32_t
param_servers_get_size(const struct param_servers *f)
{
    return f->n;
}

void
param_servers_describe(const struct param_servers *f, struct msg_servers *to)
{
    memset(to, 0, sizeof *to);
    to->n = f->n;
    to->tls = f->member[0].tls;
    for (uint32_t k = 0; k < f->n; k++) {
        const struct member *m = &f->member[k];
        struct msg_server *s = &to->server[k];

        memcpy(s->host, m->address, sizeof s->host);
        s->port = m->port;
        s->first = m->range.first;
        s->count = m->range.count;
    }
}

void
param_servers_get_server(const struct param_servers *f, uint32_t k,
                         struct param_servers_server *to)
{
    const struct member *m = &f->member[k];

    *to = (struct param_servers_server){.host = m->host,
                                        .address = m->address,
                                        .pid = m->pid,
                                        .range = m->range,
                                        .received = m->received,
                                        .sent = m->sent};
}

/* ---- commands ------------------------------------------------------------ */

void
param_servers_send(struct member *m, uint16_t type, struct buf *body)
{
    if (m->conn)
        conn_send_or_close(m->conn, type, body);
}

void
param_servers_tell(struct param_servers *f, uint32_t k, uint16_t type,
                   struct buf *body)
{
    if (!f->over)
        param_servers_send(&f->member[k], type, body);
}

void
param_servers_command(struct param_servers *f, const struct msg_command *c)
{
    struct buf body = BUF_INIT(FRAME_MAX_BODY);

    if (f->over || !f->job)
        return;
    msg_put_command(&body, c);
    for (uint32_t k = 0; k < f->n; k++)
        param_servers_send(&f->member[k], MSG_COMMAND, &body);
    buf_release(&body);
}

/* ---- gathering the parameters -------------------------------------------- */

int
param_servers_gather(struct param_servers *f, float *const v[], uint32_t n,
                     param_servers_done_fn *done, void *ctx, struct err *err)
{
    struct gather *g = mem_alloc(1, sizeof *g), **last = &f->gathers;

    if (g)
        g->coming = mem_alloc((size_t)n * f->n, sizeof *g->coming);
    if (!g || !g->coming) {
        mem_free(g);
        return err_nomem(err);
    }
    g->first = f->n_answers + 1;
    g->n = n;
    g->left = n * f->n;
    g->done = done;
    g->ctx = ctx;
    for (uint32_t i = 0; i < n; i++) {
        g->v[i] = v[i];
        for (uint32_t k = 0; k < f->n; k++)
            pieces_begin(&g->coming[i * f->n + k], f->member[k].range.count,
                         false);
    }
    while (*last)
        last = &(*last)->next;
    *last = g;
    for (uint32_t i = 0; i < n; i++) {
        struct msg_command c = {
            .command = SERVER_GATHER, .iteration = ++f->n_answers, .plane = i};

        param_servers_command(f, &c);
    }
    return 0;
}
