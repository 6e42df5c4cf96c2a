/* SPDX-License-Identifier: Apache-2.0 */
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/routes/survey_impl.h"

#include <string.h>

#define MAX_DELAY_NS (3 * NS_PER_S) /* of the start */

/* ---- hosts and heads ----------------------------------------------------- */

static struct survey_host *
find_or_add_host(struct survey *s, const struct worker_slot *w)
{
    struct survey_host **at = &s->home.next, *h;
    bool is_joiner = w->seat != NULL;

    for (; *at; at = &(*at)->next)
        if ((*at)->is_joiner == is_joiner && !strcmp((*at)->name, w->host))
            return *at;
    h = *at = mem_alloc(1, sizeof *h);
    if (!h)
        return NULL;
    str_printf(h->name, sizeof h->name, "%s", w->host);
    h->is_joiner = is_joiner;
    return h;
}

/* A host behind a tunnel connects from the loopback, so only the starter can
 * know its address. */
static void
allow_listening(struct survey *s, const struct worker_slot *w)
{
    const struct coordinator_starter *starter = s->co->c.starter;
    struct survey_host *h = survey_get_host(s, w);

    if (!h || h->is_joiner)
        return;
    if (coordinator_is_on_loopback(s->co, w->conn) &&
        !(starter->find_bypass &&
          starter->find_bypass(s->co->c.starter_ctx, w->rank, h->bypass,
                               sizeof h->bypass)))
        return;
    if (!h->bit && s->n_listeners < SURVEY_MAX_LISTENERS)
        h->bit = UINT64_C(1) << s->n_listeners++;
}

enum survey_role
survey_get_role(const struct worker_slot *w)
{
    if (!survey_may_report(w) || !w->conn || w->has_link)
        return SURVEY_APART;
    if (lockstep_is_member(w))
        return SURVEY_MEMBER;
    return w->state == SLOT_STOPPING ? SURVEY_APART : SURVEY_CANDIDATE;
}

static void
choose_heads(struct survey *s)
{
    EACH_HOST (h, s)
        h->head = NULL;
    EACH_SLOT (w, s->co) {
        const struct survey_worker *x = &s->worker[w->rank];

        if (x->role != SURVEY_APART &&
            (!x->host->head || x->role > s->worker[x->host->head->rank].role))
            x->host->head = w;
    }
    EACH_HOST (h, s)
        h->has_rested |= h->head && lockstep_is_resting(h->head);
}

static void
forget_worker(struct survey *s, const struct worker_slot *w)
{
    struct survey_worker *x = &s->worker[w->rank];

    if (!x->host)
        return;
    survey_drop_links(s, w);
    if (x->is_measuring)
        survey_end_measurement(s, &s->home, x->host, NULL);
    if (x->host->head == w)
        x->host->head = NULL;
    mem_free(x->link);
    *x = (struct survey_worker){0};
    s->has_new_roles = true;
}

/* The first workers connect in any order, and each may be its host's head. */
static bool
can_choose_heads(const struct coordinator *co)
{
    if (co->state.phase != COORDINATOR_STARTING)
        return co->state.phase == COORDINATOR_TRAINING;
    EACH_SLOT (w, co)
        if (w->state == SLOT_EXPECTED && !w->is_vacant)
            return false;
    return true;
}

void
survey_refresh(struct survey *s)
{
    EACH_SLOT (w, s->co) {
        enum survey_role role = survey_get_role(w);

        if (!w->conn)
            forget_worker(s, w);
        s->has_new_roles |= role != s->worker[w->rank].role;
        s->worker[w->rank].role = role;
    }
    if (!s->has_new_roles || !can_choose_heads(s->co))
        return;
    s->has_new_roles = false;
    s->may_measure = true;
    choose_heads(s);
    survey_connect(s);
}

void
survey_proceed(struct survey *s)
{
    survey_refresh(s);
    survey_measure(s);
    if (s->delayed_ns)
        coordinator_begin_if_complete(s->co);
    coordinator_settle(s->co);
}

/* ---- what the sums ask --------------------------------------------------- */

bool
survey_is_connecting(struct coordinator *co)
{
    if (!co->survey || co->state.phase >= COORDINATOR_ENDING)
        return false;
    survey_refresh(co->survey);
    return co->survey->n_awaited > 0;
}

uint64_t
survey_get_version(const struct coordinator *co)
{
    uint64_t version = co->survey ? co->survey->version : 0;

    return version + co->n_emulations + co->n_links_metered;
}

uint64_t
survey_count_breaks(const struct coordinator *co)
{
    return co->survey ? co->survey->n_breaks : 0;
}

/* ---- the entries of the placement ---------------------------------------- */

static struct survey *
survey_new(struct coordinator *co)
{
    struct survey *s = mem_alloc(1, sizeof *s);

    if (!s || !(s->worker = mem_alloc(co->n_slots, sizeof *s->worker))) {
        mem_free(s);
        return NULL;
    }
    s->co = co;
    str_printf(s->home.name, sizeof s->home.name, "local");
    return s;
}

/* The survey begins with the first worker of another machine.  A worker for
 * which it lacks memory reaches only the coordinator. */
void
survey_on_attach(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    bool is_here =
        !w->seat && co->c.starter->is_here(co->c.starter_ctx, w->rank);
    struct survey *s;

    if (!co->survey && !is_here)
        co->survey = survey_new(co);
    s = co->survey;
    if (!s)
        return;
    forget_worker(s, w);
    if (!is_here)
        s->worker[w->rank].host = find_or_add_host(s, w);
    allow_listening(s, w);
    survey_refresh(s);
}

bool
survey_may_report(const struct worker_slot *w)
{
    const struct survey *s = w->coordinator->survey;

    return s && survey_get_host(s, w);
}

bool
survey_delays_start(struct coordinator *co)
{
    struct survey *s = co->survey;

    if (!s)
        return false;
    if (s->delayed_ns == 0) {
        s->delayed_ns = clock_now_ns();
        s->may_measure = true;
    }
    survey_refresh(s);
    survey_measure(s);
    return (s->n_awaited > 0 || s->n_measuring > 0) &&
           clock_now_ns() - s->delayed_ns < MAX_DELAY_NS;
}

void
survey_on_tick(struct coordinator *co, int64_t now_ns)
{
    struct survey *s = co->survey;

    if (!s || co->state.phase >= COORDINATOR_ENDING)
        return;
    survey_refresh(s);
    survey_check_links(s, now_ns);
    survey_check_measurements(s, now_ns);
    survey_proceed(s);
}

void
survey_release(struct coordinator *co)
{
    struct survey *s = co->survey;

    if (!s)
        return;
    for (struct survey_link *l = s->links, *next; l; l = next) {
        next = l->next;
        mem_free(l);
    }
    for (struct survey_host *h = s->home.next, *next; h; h = next) {
        next = h->next;
        mem_free(h);
    }
    for (uint32_t i = 0; i < co->n_slots; i++)
        mem_free(s->worker[i].link);
    mem_free(s->worker);
    mem_free(s);
    co->survey = NULL;
}
