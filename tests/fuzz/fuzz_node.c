/* SPDX-License-Identifier: Apache-2.0 */
/* The node of member 0 gets any plans and frames.  The input is a row of steps.
 * Each has four bytes: its kind, a number that is mostly a rank, the length of
 * its body and that of its bulk.  Body and bulk follow. */
#include "../unit/nodes/net.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/job/job.h"
#include "net/wire/msg_lockstep.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define N_RANKS   4
#define N_TENSORS 3
#define NARROW    120 /* from this number on, GIVE reads a narrow push */

enum { PLAN, BEGIN, PIECES, GIVE, AHEAD, END, DROP, WRITE, INHERIT, N_KINDS };

static const char text[] =
    "{\"command\": [\"x\"], \"compress\": \"topk:0.5\", \"compress_back\": "
    "\"sign\", \"loop\": {\"batches\": 1, \"samples\": 1, \"epochs\": 1, "
    "\"groups\": 0}, \"tensors\": [{\"name\": \"a\", \"shape\": [4]}, "
    "{\"name\": \"b\", \"shape\": [3]}, "
    "{\"name\": \"c\", \"shape\": [2], \"level\": true}]}";

struct step {
    uint8_t kind, number, n_body, n_bulk;
    const void *body, *bulk;
};

static struct job job;
static struct sum_vectors vectors;
static struct conn conns[N_RANKS];

static struct conn *
get_conn(void *ctx, uint32_t rank)
{
    (void)ctx;
    return rank > 0 && rank < N_RANKS ? &conns[rank] : NULL;
}

static void
on_failure(void *ctx, const struct err *why)
{
    (void)ctx, (void)why;
    abort(); /* a neighbour has ended this worker */
}

static void
make_vectors(void)
{
    static const uint8_t precision[N_TENSORS] = {1, 2, 0};
    size_t n;

    if (job_parse_any(&job, "job", ".", text, strlen(text), NULL) != 0)
        abort();
    n = job_get_segments(&job)->n_floats;
    vectors = (struct sum_vectors){
        .job = &job,
        .sums = mem_alloc(msg_get_second_vector(n) + n, sizeof(float)),
        .push = mem_alloc(n, sizeof(float)),
        .precision = precision};
}

static void
take_command(struct sum_node *n, const struct step *s)
{
    static struct msg_plan plan;
    struct msg_round round;

    sum_node_end(n, false);
    if (s->kind == PLAN && msg_get_plan(&plan, s->body, s->n_body, NULL) == 0)
        (void)sum_node_set_plan(n, &plan, NULL);
    if (s->kind == BEGIN &&
        msg_get_repeat(&round, s->body, s->n_body, NULL) == 0)
        (void)sum_node_begin(n, &round, NULL);
}

/* The node goes on after a refusal, as it does until on_closed. */
static void
take_pieces(struct sum_node *n, const struct step *s)
{
    struct frame_head h = {
        .type = MSG_PIECES, .body_len = s->n_body, .bulk_len = s->n_bulk};
    struct err err = ERR_INIT;
    void *bulk;

    if (sum_node_on_body(n, s->number, &h, &bulk, NULL) != 0)
        return;
    memcpy(bulk, s->bulk, s->n_bulk);
    if (sum_node_on_frame(n, s->number, &h, s->body, &err) != 0 &&
        err.code != ERR_PROTO)
        abort();
}

static void
take_step(struct sum_node *n, const struct step *s)
{
    struct sum_weights w = {
        .factor = 2, .weight = 1, .is_narrow = s->number >= NARROW};
    bool is_open = sum_node_get_status(n).is_open;

    if (s->kind <= BEGIN)
        take_command(n, s);
    else if (s->kind == PIECES)
        take_pieces(n, s);
    else if (s->kind == GIVE && is_open)
        sum_node_give(n, s->number % N_TENSORS, UINT64_MAX, &w);
    else if (s->kind == AHEAD && is_open)
        sum_node_send_ahead(n, s->number % N_TENSORS);
    else if (s->kind == END)
        sum_node_end(n, s->number % 2);
    else if (s->kind == DROP)
        sum_node_drop_link(n, s->number);
    else if (s->kind == WRITE)
        (void)net_write(&conns[s->number % N_RANKS]);
    else if (s->kind == INHERIT)
        sum_node_inherit(n, s->number, vectors.push, vectors.sums);
    sum_node_advance(n);
}

static bool
read_step(struct rd *r, struct step *s)
{
    s->kind = rd_u8(r) % N_KINDS;
    s->number = rd_u8(r);
    s->n_body = rd_u8(r);
    s->n_bulk = rd_u8(r);
    s->body = rd_skip(r, s->n_body);
    s->bulk = rd_skip(r, s->n_bulk);
    return !r->bad;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct sum_node_handlers h = {get_conn, NULL, on_failure};
    struct sum_node *n = sum_node_new(0, &h, NULL);
    struct step s;
    struct rd r;

    if (!vectors.job)
        make_vectors();
    if (!n || sum_node_open(n, &vectors, NULL) != 0)
        abort();
    for (rd_init(&r, data, size); read_step(&r, &s);)
        take_step(n, &s);
    sum_node_free(n);
    for (struct conn *c = conns; c < conns + N_RANKS; c++) {
        net_clear(c);
        c->is_closing = false;
    }
    return 0;
}
