/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/agent/early_sums.h"

#include "client/packet.h"

int
early_sums_init(struct early_sums *e, const struct segtab *t, int fd,
                struct err *err)
{
    *e = (struct early_sums){.fd = fd};
    return prefixes_init(&e->told, t, err);
}

void
early_sums_release(struct early_sums *e)
{
    prefixes_release(&e->told);
}

void
early_sums_clear(struct early_sums *e)
{
    prefixes_clear(&e->told);
    e->is_asked = false;
}

uint32_t
early_sums_locate(struct early_sums *e, const struct route_status *s)
{
    static const struct packet_head head = {PACKET_SUMS, sizeof head};

    if (s->is_shared)
        return PACKET_FD_PUBLISHED;
    if (s->place.serial == 0)
        return PACKET_FD_PULLED;
    if (e->mapped != s->place.serial) /* fails only if the program has ended */
        (void)packet_send(e->fd, &head, NULL, 0, &s->place.fd, 1);
    e->mapped = s->place.serial;
    return PACKET_REGION_SUMS;
}

void
early_sums_tell(struct early_sums *e, const struct route_status *s)
{
    struct packet_parts p = {.head = {PACKET_PARTS, sizeof p}};
    struct packet_part part[PACKET_MAX_PARTS];
    size_t n = 0, i = 0;

    if (!e->is_asked || !s->early)
        return;
    while (n < PACKET_MAX_PARTS &&
           (i = prefixes_find_ahead(s->early, &e->told, i)) < e->told.t->n) {
        prefixes_raise(&e->told, i, s->early->count[i]);
        part[n++] = (struct packet_part){(uint32_t)i, 0, e->told.count[i]};
    }
    e->is_asked = n == 0;
    if (n == 0)
        return;
    p.region = early_sums_locate(e, s);
    /* Fails only if the program has ended. */
    (void)packet_send(e->fd, &p.head, part, n * sizeof *part, NULL, 0);
}
