/* SPDX-License-Identifier: Apache-2.0 */
/* The survey of a coordinator that has nothing else, with scripted agents. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/routes/survey_impl.h"
#include "tap.h"

#include <math.h>

#define N         20
#define HOME_RATE 2e6
#define LINE_RATE 8e6 /* between sites */

/* A slot's address also stands for its connection. */
static struct worker_slot slot[N];
static struct slot_lockstep lockstep[N];
static uint32_t n_slots = 6;
static struct coordinator co;
static const char *hosts = "aabbct"; /* t is behind a tunnel */
static double rate[N] = {100e6, 100e6, 100e6, 100e6, 10e6, 98e6};
static const char *sites = "......"; /* a dot is in all of them */
static unsigned n_disturbed; /* further measurements that find LINE_RATE */
static unsigned deaf, mute;  /* bits of ranks: no call gets in; no report out */
static int64_t now_ns = NS_PER_S;
static uint64_t last_id[N][N];
static unsigned n_dials, n_checks, n_checks_in_pause;
static struct mail {
    struct worker_slot *to;
    uint16_t type;
    struct msg_link link;
    struct msg_gauge gauge;
} mail[4096];
static size_t n_sent, n_read;

int64_t __wrap_clock_now_ns(void);
void __wrap_coordinator_settle(struct coordinator *c);
const char *__wrap_conn_get_peer(const struct worker_slot *w);
void __wrap_conn_send_or_close(struct worker_slot *w, uint16_t type,
                               const struct buf *body);

int64_t
__wrap_clock_now_ns(void)
{
    return now_ns;
}

void
__wrap_coordinator_settle(struct coordinator *c)
{
    (void)survey_is_connecting(c);
}

const char *
__wrap_conn_get_peer(const struct worker_slot *w)
{
    return *w->host == 't' ? "127.0.0.1:1" : "192.0.2.1:1";
}

void
__wrap_conn_send_or_close(struct worker_slot *w, uint16_t type,
                          const struct buf *body)
{
    struct mail *m = &mail[n_sent++ % ARRAY_LEN(mail)];

    *m = (struct mail){.to = w, .type = type};
    if (type == MSG_LINK
            ? msg_get_link(&m->link, body->data, body->len, NULL)
            : msg_get_gauge(&m->gauge, body->data, body->len, NULL))
        abort();
}

static bool
are_apart(uint32_t a, uint32_t b)
{
    return sites[a] != sites[b] && sites[a] != '.' && sites[b] != '.';
}

static int
report(uint32_t from, uint32_t about, uint64_t id, uint32_t state)
{
    struct msg_linked m = {.state = state,
                           .id = id,
                           .rank = about,
                           .port = 1,
                           .path.rate = fmin(rate[from], rate[about % N])};
    struct buf body = BUF_INIT(256);
    int r = 0;

    if (state == MSG_LINKED_MEASURED &&
        (n_disturbed > 0 || are_apart(from, about))) {
        m.path.rate = LINE_RATE;
        n_disturbed -= n_disturbed > 0;
    }
    msg_put_linked(&body, &m);
    if (!(mute >> from & 1))
        r = survey_on_linked(
            &slot[from], &(struct frame_head){.body_len = (uint32_t)body.len},
            body.data, NULL);
    buf_release(&body);
    return r;
}

static int
obey(uint32_t rank, const struct msg_link *o)
{
    last_id[rank][o->rank] = o->id;
    n_dials += o->verb == MSG_LINK_DIAL;
    EACH_HOST (h, co.survey) {
        n_checks += h->is_checking;
        n_checks_in_pause += h->is_checking && survey_is_renewing(&co);
    }
    if (o->verb == MSG_LINK_CLOSE)
        return 0;
    if (o->verb == MSG_LINK_ACCEPT)
        return hosts[rank] == 't' ||
               report(rank, o->rank, o->id, MSG_LINKED_WAITING);
    if (o->verb == MSG_LINK_MEASURE)
        return report(rank, o->rank, o->id, MSG_LINKED_MEASURED);
    if (deaf >> o->rank & 1)
        return report(rank, o->rank, o->id, MSG_LINKED_CLOSED);
    return report(rank, o->rank, o->id, MSG_LINKED_OPEN) ||
           report(o->rank, rank, o->id, MSG_LINKED_OPEN);
}

static void
deliver(void)
{
    while (n_read < n_sent) {
        struct mail m = mail[n_read++ % ARRAY_LEN(mail)];
        struct frame_head echo = {.body_len = m.gauge.n_wanted};

        now_ns +=
            (int64_t)((m.gauge.n_wanted + m.gauge.n_filling) / HOME_RATE * 1e9);
        if (m.type == MSG_LINK ? obey(m.to->rank, &m.link)
                               : link_meter_on_echo(m.to, &echo, NULL, NULL))
            abort();
    }
}

static void
pass(int seconds)
{
    while (seconds-- > 0) {
        survey_on_tick(&co, now_ns += NS_PER_S);
        deliver();
    }
}

static bool
is_here(void *ctx, uint32_t rank)
{
    (void)ctx, (void)rank;
    return false;
}

static void
begin(unsigned deaf_ranks, unsigned mute_ranks)
{
    static const struct coordinator_starter starter = {.is_here = is_here};
    static struct policy_lib policy;
    static struct emulation emulation;

    survey_release(&co);
    memset(slot, 0, sizeof slot);
    memset(lockstep, 0, sizeof lockstep);
    co = (struct coordinator){.c = {.starter = &starter,
                                    .policy = &policy,
                                    .emulation = &emulation,
                                    .host = WIRE_LOOPBACK},
                              .placement = &programs_placement,
                              .slot = slot,
                              .n_slots = n_slots,
                              .state.phase = COORDINATOR_TRAINING};
    deaf = deaf_ranks;
    mute = mute_ranks;
    for (uint32_t i = 0; i < n_slots; i++) {
        slot[i].coordinator = &co;
        slot[i].rank = i;
        slot[i].lockstep = &lockstep[i];
        *slot[i].host = hosts[i];
    }
    EACH_SLOT (w, &co) {
        w->conn = (struct conn *)w;
        w->address = coordinator_get_address(&co, w->conn);
        w->lockstep->membership = MEMBER_ACTIVE;
        survey_on_attach(w);
    }
    deliver();
}

/* For each host but 0: its members, MB/s, and the earlier heads that it
 * reaches. */
static void
map_is(const char *want, const char *what)
{
    struct buf text = BUF_INIT(256);
    struct survey_map m;

    if (survey_describe(&co, &m, NULL) != 0)
        abort();
    for (uint32_t k = 1; k < m.net.n; k++) {
        buf_addf(&text, " ");
        EACH_MEMBER (w, &co)
            if (m.host_of[w->rank] == k)
                buf_addf(&text, "%u", w->rank);
        buf_addf(&text, "@%.0f%s", m.net.host[k].rate / 1e6,
                 m.is_measured[k] ? "" : "?");
        for (uint32_t j = 1; j < k; j++)
            if (m.net.reaches[k * m.net.n + j])
                buf_addf(&text, "-%u", m.head[j]);
    }
    is_str(text.data + 1, want, what);
    buf_release(&text);
    survey_map_release(&m);
}

static void
test_changes(void)
{
    const char *all = "01@100 23@100-0 4@10-0-2 5@100-0-2-4";
    uint64_t version;

    begin(0, 0);
    map_is(all, "a slow partner makes no host look slow");
    version = survey_get_version(&co);
    report(2, 0, last_id[2][0], MSG_LINKED_CLOSED);
    report(0, 2, last_id[2][0], MSG_LINKED_CLOSED);
    map_is("01@100 23@100 4@10-0-2 5@100-0-2-4", "two hosts lose each other");
    ok(survey_count_breaks(&co) == 1 && survey_get_version(&co) > version &&
           !survey_is_connecting(&co),
       "that is one break, and nobody waits");
    pass(3);
    map_is(all, "they connect again");
    lockstep[0].membership = MEMBER_OUTSIDE;
    ok(survey_is_connecting(&co), "the sums wait for a new head");
    deliver();
    map_is("1@100 23@100-1 4@10-1-2 5@100-1-2-4", "it has its host's rate");
    lockstep[0].membership = MEMBER_ACTIVE;
    ok(!survey_is_connecting(&co), "a head that returns has its connections");
    slot[2].has_link = true;
    pass(1);
    map_is("01@100 2@2? 3@100-0 4@10-0-3 5@100-0-3-4",
           "an emulated link sets a worker apart");
}

static void
test_firewalls(void)
{
    begin(1 << 0 | 1 << 1 | 1 << 4, 0);
    map_is("0@100 1@100 23@100-0 4@10-2 5@100-2", "one direction is enough");
    n_dials = 0;
    pass(1000);
    ok(n_dials >= 5 && n_dials <= 5 * 9, "the pauses grow: %u tries", n_dials);
    slot[0].conn = NULL;
    lockstep[0].membership = lockstep[2].membership = lockstep[3].membership =
        MEMBER_OUTSIDE;
    ok(!survey_is_connecting(&co), "a new head waits at no known firewall");
    deliver();
}

static void
test_bad_reports(void)
{
    begin(0, 1 << 5);
    ok(survey_is_connecting(&co) && !survey_find_open(co.survey, 0, 5),
       "the word of one end opens no connection");
    pass(7);
    ok(!survey_is_connecting(&co), "the wait for the other one ends");
    ok(report(0, n_slots, 1, MSG_LINKED_OPEN) != 0,
       "an unknown rank is refused");
    ok(report(2, 0, last_id[2][0], MSG_LINKED_MEASURED) != 0,
       "so is a rate that was not asked for");
    report(4, 0, last_id[2][0], MSG_LINKED_CLOSED);
    report(0, 0, last_id[2][0], MSG_LINKED_CLOSED);
    is_int(survey_count_breaks(&co), 0, "no report closes another connection");
}

/* True if the map has all cables, and exactly the paths between the sites are
 * narrow.  Each member has to be a host. */
static bool
is_map_right(void)
{
    struct survey_map m;
    bool is_right = survey_describe(&co, &m, NULL) == 0;

    for (uint32_t a = 0; is_right && a < n_slots; a++) {
        is_right = m.net.host[a + 1].rate == rate[a];
        for (uint32_t b = 0; b < a; b++)
            is_right &= sum_get_narrow(&m.net, a + 1, b + 1) ==
                        (are_apart(a, b) ? LINE_RATE : 0);
    }
    survey_map_release(&m);
    return is_right;
}

static void
test_sites(void)
{
    static const char *const layouts[] = {"aaabbb", "ababab", "abbbba",
                                          "aabbbb", "aaaabb", "abbaab",
                                          "aabbcc", "abcabc"};

    hosts = "abcdef";
    rate[4] = rate[5] = rate[0];
    for (size_t i = 0; i < ARRAY_LEN(layouts); i++) {
        sites = layouts[i];
        begin(0, 0);
        ok(is_map_right(), "the sites %s are found", sites);
    }
    sites = "......";
    n_disturbed = 4;
    n_checks = n_checks_in_pause = 0;
    begin(0, 0);
    ok(is_map_right(), "disturbed measurements make no path narrow");
    ok(n_checks > 0 && n_checks_in_pause == n_checks &&
           !survey_is_renewing(&co),
       "the sums pause while such paths are checked");
}

static void
renew(enum survey_scope scope)
{
    if (!survey_renew(&co, scope) || !survey_is_renewing(&co))
        abort();
    deliver();
}

static void
test_renewal(void)
{
    begin(0, 0);
    rate[2] = 20e6;
    sites = ".a..b.";
    renew(SURVEY_ALL);
    ok(is_map_right() && !survey_is_renewing(&co),
       "a cable and a path have become slower");
    lockstep[2].membership = MEMBER_RESTING;
    pass(1);
    ok(!survey_renew(&co, SURVEY_BACK_FROM_REST),
       "a resting host is left alone");
    lockstep[2].membership = MEMBER_ACTIVE;
    rate[2] = rate[0];
    pass(1);
    renew(SURVEY_BACK_FROM_REST);
    ok(is_map_right() && !survey_renew(&co, SURVEY_BACK_FROM_REST),
       "it is measured once when it returns");
    sites = "......";
    rate[2] *= 0.8;
    renew(SURVEY_ALL);
    rate[2] = rate[0];
    ok(is_map_right(), "a path recovers, and a disturbance lowers no rate");
    mute = ~0u;
    renew(SURVEY_ALL);
    pass(4);
    is_int(survey_get_pause_left(&co), 6 * NS_PER_S, "the rest of a pause");
    pass(7);
    ok(!survey_is_renewing(&co), "silent agents do not prolong the pause");
}

static void
test_many_hosts(void)
{
    static char layout[N];
    int n_missed = 0, n_left = 0;

    n_slots = N;
    hosts = "ABCDEFGHIJKLMNOPQRST";
    sites = layout;
    for (int i = 0; i < N; i++)
        rate[i] = rate[0];
    for (int i = 0; i < N; i++) {
        memset(layout, '.', N);
        layout[i] = 'a';
        layout[(3 * i + 1) % N] = 'b';
        begin(0, 0);
        n_missed += !is_map_right();
        renew(SURVEY_ALL);
        n_left += !is_map_right();
    }
    ok(n_missed > 0, "among many hosts the first survey misses narrow paths");
    is_int(n_left, 0, "after slow sums it finds each");
    sites = "aaaaaaaaaabbbbbbbbbb";
    renew(SURVEY_ALL);
    ok(is_map_right(), "and the line between two sites");
    survey_release(&co);
}

/* Returns how many of these steps get the verdict. */
static int
count_verdicts(struct drift *d, int n_steps, double lost, double forecast,
               enum drift_verdict verdict)
{
    struct drift_step step = {2e8, lost * 1e9, forecast * 1e9};
    int n = 0;

    while (n_steps-- > 0)
        n += drift_count_step(d, &step) == verdict;
    return n;
}

static void
test_drift(void)
{
    struct drift d = {0};

    is_int(count_verdicts(&d, 2, 9, 0.1, DRIFT_SUSPECTED), 2,
           "two slow sums cause no measurement");
    is_int(count_verdicts(&d, 99, 0.15, 0.1, DRIFT_NONE), 99,
           "nor do those near their forecast");
    is_int(count_verdicts(&d, 3, 1.5, 0.1, DRIFT_MEASURE), 1,
           "three slow ones cause one");
    is_int(count_verdicts(&d, 10000, 1.5, 0.1, DRIFT_NONE), 10000 - 6,
           "if that changes nothing, it becomes rare, and no policy waits");
    is_int(count_verdicts(&d, 1, 0.1, 0.1, DRIFT_NONE), 1,
           "a fast sum raises no doubt");
    is_int(count_verdicts(&d, 15, 9, 0.1, DRIFT_MEASURE), 1,
           "a new loss is measured sooner");
    is_int(count_verdicts(&d, 3, 9, 1, DRIFT_MEASURE), 1,
           "a measurement that finds a change restores the first patience");
    d = (struct drift){0};
    (void)count_verdicts(&d, 2, 9, 0.1, DRIFT_NONE);
    (void)count_verdicts(&d, 1, 0.1, 0.1, DRIFT_NONE);
    is_int(count_verdicts(&d, 2, 9, 0.1, DRIFT_MEASURE), 0,
           "a fast sum ends a row of slow ones");
    d = (struct drift){0};
    (void)count_verdicts(&d, 20, 0.01, 0.1, DRIFT_NONE);
    is_int(count_verdicts(&d, 8, 0.15, 0.1, DRIFT_MEASURE), 1,
           "the part of a sum that the steps hide counts, too");
    (void)count_verdicts(&d, 20, 0.01, 0.1, DRIFT_NONE);
    is_int(count_verdicts(&d, 15, 0.15, 0.1, DRIFT_MEASURE), 1,
           "a loss that a new plan has ended does not become usual");
}

/* Returns the number of steps until the rates expire, or 0 for very many. */
static int
count_until_expiry(struct expiry *e, double busy, double lost, double cable)
{
    struct drift_step step = {.busy_ns = busy * 1e9, .lost_ns = lost * 1e9};

    for (int n = 1; n < 100000; n++)
        if (expiry_count_step(e, &step, cable * 1e9))
            return n;
    return 0;
}

static void
test_expiry(void)
{
    struct expiry e = {0};

    is_int(count_until_expiry(&e, 1, 0.1, 1), 0,
           "rates last while the pass hides the exchange");
    is_int(count_until_expiry(&e, 1, 1, 0.01), 0,
           "and while the steps wait for something else");
    is_int(count_until_expiry(&e, 1, 1, 1), 60,
           "they expire after a minute of waiting for a link");
    is_int(count_until_expiry(&e, 1, 1, 1), 120, "and then after two");
    is_int(count_until_expiry(&e, 1, 1, 4), 8,
           "steps that are too fast for the rate shorten that");
}

int
main(void)
{
    test_changes();
    test_firewalls();
    test_bad_reports();
    test_sites();
    test_renewal();
    test_drift();
    test_expiry();
    survey_release(&co);
    map_is("0@125? 1@125? 2@125? 3@125? 4@125? 5@125?",
           "without a survey each member is a host");
    test_many_hosts();
    return done();
}
