/* SPDX-License-Identifier: Apache-2.0 */
/* What a worker emulates: from its start, and after each EMULATE of the
 * coordinator. */
#include "live/worker/worker_impl.h"

#include "base/mem.h"
#include "base/rng.h"
#include "net/io/link.h"

/* A seed decides which segments are lost; each process loses different ones. */
static int
set_link(struct worker *w, struct conn *c, const struct link_spec *s,
         struct err *err)
{
    const struct join *j = &w->join;

    return conn_set_link(c, s, rng_hash(j->seed, j->rank, j->life), err);
}

int
worker_set_link(struct worker *w, struct conn *c, struct err *err)
{
    struct link_spec s = {0};

    if (!w->join.net && !conn_has_link(c))
        return 0;
    if (w->join.net && link_parse(&s, w->join.net, err) != 0)
        return -1;
    return set_link(w, c, &s, err);
}

static int
replace(char **to, const char *text, uint32_t n, struct err *err)
{
    char *new = n ? mem_printf("%.*s", (int)n, text) : NULL;

    if (n && !new)
        return err_nomem(err);
    mem_free(*to);
    *to = new;
    return 0;
}

/* The new settings replace those of the join, where the engine reads them. */
int
worker_on_emulate(struct worker *w, const struct frame_head *h,
                  const void *body, struct err *err)
{
    struct join *j = &w->join;
    struct link_spec s = {0};
    struct msg_emulate m;

    if (msg_get_emulate(&m, body, h->body_len, err) != 0 ||
        replace(&j->slow, m.slow, m.slow_len, err) != 0 ||
        replace(&j->net, m.net, m.net_len, err) != 0)
        return -1;
    j->pace_ms = m.pace_ms;
    if (j->net && link_parse(&s, j->net, err) != 0)
        return -1;
    if (w->engine->emulate(w, err) != 0)
        return -1;
    w->n_emulations++;
    return set_link(w, w->up.conn, &s, err);
}
