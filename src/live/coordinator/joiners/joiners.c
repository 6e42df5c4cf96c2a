/* SPDX-License-Identifier: Apache-2.0 */
#include "base/clock.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/str.h"
#include "core/job/for_joiner.h"
#include "live/coordinator/joiners/joiners_impl.h"
#include "live/coordinator/waits/list.h"
#include "net/io/auth.h"
#include "net/io/conn_wait.h"

#include <math.h>

#define TICK_MS    50
#define SILENCE_NS (15 * NS_PER_S) /* after which a joiner is cut off */

int64_t
joiners_get_time(void)
{
    return clock_real_ns() / NS_PER_S;
}

int
joiners_save(const struct joiners *all, struct err *err)
{
    return roster_save(all->roster, all->co->c.run, err);
}

/* ---- what is due --------------------------------------------------------- */

static bool
is_done(const struct joiner *j)
{
    for (uint32_t i = 0; i < j->n_seats; i++)
        if (!j->seat[i].is_retired)
            return false;
    return true;
}

/* A worker that has not connected yet may never have been started. */
static void
check_seat(struct seat *s)
{
    if (s->slot && s->is_killed)
        seat_end(s, ERR_WORKERS, "it was given up");
    else if (s->slot && !s->joiner->conn && s->slot->state == SLOT_EXPECTED)
        seat_end(s, ERR_WORKERS, "its joiner is cut off");
}

static void
check_joiner(struct joiner *j, int64_t now)
{
    const struct coordinator *co = j->all->co;

    if (j->conn && deadline_get_elapsed(co, conn_get_last_heard(j->conn), now) >
                       SILENCE_NS) {
        joiner_detach(j, false);
        joiner_report(j, "cut");
    }
    for (uint32_t i = 0; i < j->n_seats; i++)
        check_seat(&j->seat[i]);
    if (j->verdict.code != ERR_OK) {
        log_warn(co->c.log, "joiners", "%s is sent away", j->name);
        joiner_dismiss(j, &j->verdict, "sent away");
    } else if (j->conn && is_done(j) &&
               co->state.phase == COORDINATOR_TRAINING) {
        joiner_dismiss(j, NULL, "done");
    }
}

static void
free_absent(struct joiners *all)
{
    for (struct joiner **at = &all->first, *j; (j = *at);)
        if (j->conn || joiner_count_workers(j) > 0) {
            at = &j->next;
        } else {
            *at = j->next;
            mem_free(j);
        }
}

/* A joiner learns nothing about the hosts and scripts of other workers. */
static void
tell_wait(struct joiner *j, int64_t now)
{
    const struct coordinator *co = j->all->co;
    struct msg_wait m = {.kind = MSG_WAIT_LINE};
    struct chosen_wait c = {0};
    char time[32];

    for (uint32_t i = 0; i < j->n_seats; i++)
        if (j->seat[i].slot)
            waits_list_rank(co, j->seat[i].slot->rank, waits_choose, &c);
    if (c.n > 0) {
        str_printf(m.text, sizeof m.text, "%s", c.wait.text);
    } else if (waits_hold_up_run(co)) {
        waits_list(co, waits_choose, &c);
        str_printf(m.text, sizeof m.text,
                   "waiting %s for another machine of the run",
                   str_duration(time, c.wait.seconds));
    }
    if (c.n == 0 || !waits_is_line_due(&c.wait, now - j->told_ns))
        return;
    j->told_ns = now;
    conn_tell_wait(j->conn, &m);
}

static void
on_tick(uv_timer_t *t)
{
    struct joiners *all = t->data;
    int64_t now = clock_now_ns();
    bool beats = now - all->beat_ns >= NS_PER_S;

    coordinator_notice_sleep(all->co, now);
    if (beats) {
        all->beat_ns = now;
        all->n_barred = 0;
        callers_close(all, true);
    }
    for (struct joiner *j = all->first; j; j = j->next)
        check_joiner(j, now);
    for (struct joiner *j = all->first; j; j = j->next) {
        if (j->conn && beats) {
            conn_beat(j->conn);
            tell_wait(j, now);
        }
        if (j->conn && !conn_is_closing(j->conn))
            seats_fill(j, now);
    }
    free_absent(all);
}

/* ---- requests ------------------------------------------------------------ */

static void
refuse_request(struct err *err)
{
    err_set(err, ERR_USAGE,
            "this run takes no joiners: start or resume it with --invite FILE");
}

json_t *
joiners_invite(struct joiners *all, double seconds, uint32_t uses,
               struct err *err)
{
    double now = (double)clock_real_ns() / (double)NS_PER_S;
    int64_t expires = seconds > 0 ? (int64_t)ceil(now + seconds) : 0;
    char line[INVITATION_CAP], name[32];
    struct invitation v;
    json_t *answer = NULL;

    if (!all) {
        refuse_request(err);
        return NULL;
    }
    if (roster_invite(all->roster, expires, uses, &v, err) == 0 &&
        joiners_save(all, err) == 0) {
        invitation_format(line, &v);
        str_printf(name, sizeof name, ROSTER_INVITATION "%u", v.number);
        answer = json_pack("{s:b, s:s, s:s}", "ok", 1, "name", name,
                           "invitation", line);
    }
    auth_wipe(line, sizeof line);
    auth_wipe(&v, sizeof v);
    return answer;
}

/* Puts the revoked joiners out, and returns their names. */
static json_t *
put_out(struct joiners *all, uint32_t invitation)
{
    json_t *names = json_array();

    for (uint32_t i = 0; i < all->roster->n_joiners; i++) {
        const struct roster_joiner *known = &all->roster->joiner[i];
        struct joiner *j = joiner_find(all, known->number);
        struct err why = ERR_INIT;
        char name[WIRE_HOST_CAP];

        if (!known->is_revoked || known->invitation != invitation)
            continue;
        joiner_format_name(name, known);
        (void)json_array_append_new(names, json_text(name));
        err_set(&why, ERR_PROTO, ROSTER_JOINER "%u is revoked", known->number);
        if (j)
            joiner_dismiss(j, &why, "revoked");
    }
    return names;
}

json_t *
joiners_revoke(struct joiners *all, const char *name, struct err *err)
{
    uint32_t invitation;
    json_t *names;

    if (!all) {
        refuse_request(err);
        return NULL;
    }
    if (roster_revoke(all->roster, name, &invitation, err) != 0)
        return NULL;
    names = put_out(all, invitation);
    if (joiners_save(all, err) == 0)
        return json_pack("{s:b, s:o, s:o}", "ok", 1, "invitation",
                         json_sprintf(ROSTER_INVITATION "%u", invitation),
                         "joiners", names);
    json_decref(names);
    err_wrap(err, "it is revoked, but a resumed run would not know");
    return NULL;
}

static json_t *
describe_invitation(const struct roster_invitation *v, uint32_t number)
{
    int64_t now = joiners_get_time();
    const char *obstacle = roster_get_obstacle(v, now);

    return json_pack(
        "{s:o, s:s, s:I, s:o, s:o}", "name",
        json_sprintf(ROSTER_INVITATION "%u", number), "state",
        obstacle ? obstacle : "valid", "used", (json_int_t)v->used, "uses",
        v->uses ? json_integer(v->uses) : json_null(), "expires_in",
        v->expires > now ? json_integer(v->expires - now) : json_null());
}

static json_t *
describe_joiner(const struct joiners *all, const struct roster_joiner *known)
{
    const struct joiner *j = joiner_find(all, known->number);
    const char *state = known->is_revoked ? "revoked"
                        : !j              ? "absent"
                        : j->conn         ? "connected"
                                          : "cut";
    char name[WIRE_HOST_CAP];

    joiner_format_name(name, known);
    return json_pack("{s:o, s:s, s:o, s:s?, s:I, s:I}", "name", json_text(name),
                     "state", state, "invitation",
                     json_sprintf(ROSTER_INVITATION "%u", known->invitation),
                     "address", j ? j->address : NULL, "seats",
                     (json_int_t)(j ? j->n_seats : 0), "workers",
                     (json_int_t)(j ? joiner_count_workers(j) : 0));
}

int
joiners_put_status(const struct joiners *all, json_t *to)
{
    const struct roster *r = all->roster;
    int x = json_object_set_new(to, "invitations", json_array()) |
            json_object_set_new(to, "joiners", json_array());

    for (uint32_t i = 0; i < r->n_invitations; i++)
        x |= json_array_append_new(
            json_object_get(to, "invitations"),
            describe_invitation(&r->invitation[i], i + 1));
    for (uint32_t i = 0; i < r->n_joiners; i++)
        x |= json_array_append_new(json_object_get(to, "joiners"),
                                   describe_joiner(all, &r->joiner[i]));
    return x;
}

/* ---- life ---------------------------------------------------------------- */

void
coordinator_release_joiners(struct coordinator *co, bool is_interrupted)
{
    struct err why = ERR_INIT;

    if (!co->joiners)
        return;
    if (is_interrupted)
        err_set(&why, ERR_SYS, "the run is interrupted");
    else if (co->state.failure.code) /* its text may name private files */
        err_set(&why, ERR_FAIL, "the run has failed with exit status %d",
                (int)co->state.failure.code);
    uv_timer_stop(&co->joiners->tick);
    callers_close(co->joiners, false);
    for (struct joiner *j = co->joiners->first; j; j = j->next)
        if (j->conn && why.code != ERR_OK)
            conn_send_error(j->conn, &why);
        else if (j->conn)
            (void)conn_send_type(j->conn, MSG_STOP);
}

bool
coordinator_has_joiners(const struct coordinator *co)
{
    const struct joiner *j = co->joiners ? co->joiners->first : NULL;

    while (j && !j->conn)
        j = j->next;
    return j != NULL;
}

static void
destroy(struct joiners *all)
{
    for (struct joiner *j = all->first, *next; j; j = next) {
        next = j->next;
        mem_free(j);
    }
    buf_release(&all->job);
    mem_free(all);
}

static void
on_tick_closed(uv_handle_t *tick)
{
    destroy(tick->data);
}

void
joiners_close(struct joiners *all)
{
    if (!all)
        return;
    callers_close(all, false);
    for (struct joiner *j = all->first; j; j = j->next)
        joiner_detach(j, false);
    uv_close((uv_handle_t *)&all->tick, on_tick_closed);
}

struct joiners *
joiners_new(struct coordinator *co, struct err *err)
{
    const struct coordinator_joiners *c = co->c.joiners;
    struct joiners *all = mem_alloc(1, sizeof *all);

    if (!all) {
        err_nomem(err);
        return NULL;
    }
    all->co = co;
    all->roster = c->roster;
    all->job.max = JSON_MAX_BYTES;
    if (rng_secret(&all->session, sizeof all->session) != 0) {
        err_errno(err, "random numbers for the joiners");
    } else if (for_joiner_describe(co->c.job, &all->job, err) == 0) {
        all->session |= 1;
        uv_timer_init(co->loop, &all->tick);
        all->tick.data = all;
        uv_timer_start(&all->tick, on_tick, TICK_MS, TICK_MS);
        return all;
    }
    destroy(all);
    return NULL;
}
