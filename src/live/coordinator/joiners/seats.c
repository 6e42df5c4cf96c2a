/* SPDX-License-Identifier: Apache-2.0 */
/* The worker processes of joiners. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/joiners/joiners_impl.h"
#include "net/io/auth.h"

#include <string.h>

#define REST_NS   (NS_PER_S / 4)    /* of a seat whose worker was lost */
#define FORGET_NS (3600 * NS_PER_S) /* failures so long ago do not count */

static struct msg_process
name_process(const struct seat *s, uint64_t number)
{
    return (struct msg_process){(uint32_t)(s - s->joiner->seat), number};
}

/* ---- keys ---------------------------------------------------------------- */

static int
derive_key(const struct seat *s, uint8_t key[IO_KEY_BYTES], struct err *err)
{
    return auth_derive_own(s->joiner->all->co->c.key,
                           (struct auth_holder){s->slot->rank, s->life}, key,
                           err);
}

int
seat_make_ticket(const struct seat *s, const struct worker_slot *taker,
                 uint8_t ticket[IO_KEY_BYTES])
{
    struct auth_holder holder = {taker->rank, taker->life};
    uint8_t key[IO_KEY_BYTES];
    int r = derive_key(s, key, NULL);

    if (r == 0)
        r = auth_derive_own(key, holder, ticket, NULL);
    auth_wipe(key, sizeof key);
    return r;
}

/* ---- the start ----------------------------------------------------------- */

/* The joiner itself says where the worker connects to and finds files. */
static int
encode_join(const struct seat *s, struct buf *to, struct err *err)
{
    const struct joiners *all = s->joiner->all;
    const struct coordinator_config *c = &all->co->c;
    char here[] = ".";
    struct join j = {
        .host = here,
        .port = all->roster->advertised.port,
        .rank = s->slot->rank,
        .life = s->life,
        .threads = c->job->threads,
        .push_data = c->data || c->models,
        .data_hash = c->data ? c->data->hash : 0,
        .job_dir = here,
        .job = all->job.data,
        .served = c->servers > 0,
        .echo = c->echo,
        .pace_ms = c->emulation->pace_ms,
        .seed = c->job->seed,
        .is_policy_open = c->is_policy_open,
        .has_limits = c->job->program.max_batch.text ||
                      c->job->program.host_max_batch.text,
        .expects_local_steps = c->job->program.expects_local_steps,
        .splits_calls = c->job->program.mini_batches == PROGRAM_SPLIT,
        .script_seeds = c->script_seeds,
        .age_ms = (double)(clock_now_ns() - c->log->start_ns) / 1e6};
    int r;

    if (emulation_get(c->emulation, j.rank, &j.slow, &j.net, err) != 0)
        return -1;
    r = derive_key(s, j.key, err) == 0 ? join_encode(&j, to, err) : -1;
    buf_add(to, "   ", -to->len % 4);
    auth_wipe(j.key, sizeof j.key);
    mem_free(j.slow);
    mem_free(j.net);
    return r == 0 ? buf_ok(to, err) : -1;
}

static void
free_join(void *ctx, int status)
{
    struct buf *text = ctx;

    (void)status; /* a failure closes the connection */
    if (text->data)
        auth_wipe(text->data, text->len);
    buf_release(text);
    mem_free(text);
}

int
seat_start(struct seat *s, struct err *err)
{
    struct msg_process m = name_process(s, s->process);
    struct buf body = BUF_INIT(16), *text = mem_alloc(1, sizeof *text);
    int r;

    if (!text)
        return err_nomem(err);
    text->max = JOIN_MAX_BYTES;
    msg_put_process(&body, &m);
    r = buf_ok(&body, err) == 0 ? encode_join(s, text, err) : -1;
    if (r == 0)
        r = conn_send(s->joiner->conn, MSG_START, body.data, body.len,
                      text->data, text->len, free_join, text, err);
    if (r != 0)
        free_join(text, r);
    buf_release(&body);
    return r;
}

static void
tell_of_full_run(struct joiner *j)
{
    const struct coordinator *co = j->all->co;

    if (j->all->is_full_told ||
        coordinator_count(co, SLOT_REMAINING) < co->n_slots)
        return;
    j->all->is_full_told = true;
    log_warn(co->c.log, "joiners",
             "%s waits: all %u ranks are taken; start a run with more: "
             "--max-workers",
             j->name, co->n_slots);
}

/* Workers beyond those that the run waits for start when the training has
 * begun, so that they do not delay it. */
void
seats_fill(struct joiner *j, int64_t now)
{
    struct coordinator *co = j->all->co;

    for (struct seat *s = j->seat; s < j->seat + j->n_seats; s++) {
        struct worker_slot *w;

        if (s->slot || s->is_retired || now < s->rest_end_ns ||
            j->verdict.code != ERR_OK || co->state.phase >= COORDINATOR_ENDING)
            continue;
        w = coordinator_find_free_rank(co);
        if (!w && co->state.phase == COORDINATOR_TRAINING &&
            !silence_make_room(co))
            tell_of_full_run(j);
        if (!w || (co->state.phase == COORDINATOR_STARTING && !w->is_vacant))
            return;
        /* The limits of another device with this rank do not apply. */
        if ((w != s->former || strcmp(w->host, j->name) != 0) &&
            ASK_OPTIONAL(co->engine->on_added, w, 0, &j->verdict) != 0)
            return;
        coordinator_expect(w);
        *s = (struct seat){.joiner = j,
                           .slot = w,
                           .life = w->life,
                           .process = ++j->all->last_process};
        w->seat = s;
        memcpy(w->host, j->name, sizeof j->name);
        memcpy(w->hostname, j->name, sizeof j->name);
        coordinator_worker_start(co, w);
    }
}

/* ---- the end ------------------------------------------------------------- */

bool
seat_was_heard(const struct seat *s, int64_t since_ns)
{
    return s->joiner->conn && conn_get_last_heard(s->joiner->conn) > since_ns;
}

void
seat_send_kill(const struct seat *s, uint64_t process)
{
    struct msg_process m = name_process(s, process);
    struct buf body = BUF_INIT(16);

    msg_put_process(&body, &m);
    if (s->joiner->conn)
        conn_send_or_close(s->joiner->conn, MSG_KILL, &body);
    buf_release(&body);
}

void
seat_kill(struct seat *s)
{
    if (!s->is_killed)
        seat_send_kill(s, s->process);
    s->is_killed = true;
}

void
seat_revoke(struct seat *s)
{
    struct joiners *all = s->joiner->all;
    struct err err = ERR_INIT;
    char name[32];

    log_warn(all->co->c.log, "joiners",
             "%s is revoked, and so is its invitation", s->joiner->name);
    str_printf(name, sizeof name, ROSTER_JOINER "%u", s->joiner->number);
    json_decref(joiners_revoke(all, name, &err));
    if (err.code != ERR_OK)
        log_warn(all->co->c.log, "joiners", "%s: %s", name, err.text);
}

/* While a joiner is cut off, a loss is the fault of the network. */
void
seat_on_lost(struct seat *s, enum err_code code, const char *why)
{
    struct joiner *j = s->joiner;
    uint64_t most = coordinator_faults(j->all->co)->max_restarts;
    int64_t now = clock_now_ns();

    s->is_lost = s->is_killed = true;
    s->rest_end_ns = now + REST_NS;
    if (!j->conn)
        return;
    j->n_failures = now - j->failed_ns > FORGET_NS ? 1 : j->n_failures + 1;
    j->failed_ns = now;
    if (code == ERR_CONFIG || code == ERR_PROTO)
        err_set(&j->verdict, code, "%s", why);
    else if (s->slot->is_hopeless)
        err_set(&j->verdict, ERR_FAIL, "%s", why);
    else if (j->n_failures > most * j->n_seats)
        err_set(&j->verdict, ERR_FAIL, "workers have failed %u times, last: %s",
                j->n_failures, why);
}

void
seat_end(struct seat *s, enum err_code code, const char *how)
{
    struct worker_slot *w = s->slot;
    const struct coordinator_joiners *c = w->coordinator->c.joiners;

    c->on_exit(c->ctx, w->rank, s->life, code, how);
    if (w->coordinator->placement->servers)
        w->coordinator->placement->servers->bar(w, s->life);
    s->is_retired = !s->is_lost;
    s->former = w;
    s->slot = NULL;
    w->seat = NULL;
}
