/* SPDX-License-Identifier: Apache-2.0 */
/* Names the GPUs on which the programs really compute.  Only the coordinator
 * can see that two have the same, such as those of two joiners on one machine.
 */
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/program/program.h"

#include <string.h>

static const struct worker_slot *
find_owner(const struct coordinator *co, uint64_t card)
{
    for (uint32_t i = 0; card != 0 && i < co->n_slots; i++) {
        const struct worker_slot *w = &co->slot[i];

        for (size_t k = 0; k < w->program->n_cards; k++)
            if (w->program->card[k] == card && w->conn)
                return w;
    }
    return NULL;
}

void
program_note_card(struct worker_slot *w, const struct msg_report *m)
{
    const struct worker_slot *owner = find_owner(w->coordinator, m->samples);
    struct log *log = w->coordinator->c.log;
    struct slot_program *p = w->program;
    char name[WIRE_TEXT_CAP];

    if (p->n_cards == ARRAY_LEN(p->card))
        return;
    p->card[p->n_cards++] = m->samples;
    str_escape(name, sizeof name, m->text, strlen(m->text));
    log_line(log, LOG_NOTE, "program", "worker %u (%s) computes on %s", w->rank,
             w->host, name);
    if (owner && owner != w)
        log_warn(log, "program",
                 "workers %u (%s) and %u (%s) share one card, %s: %s",
                 owner->rank, owner->host, w->rank, w->host, name,
                 w->coordinator->c.job->program.is_ddp
                     ? "let the script choose its device by LOCAL_RANK"
                     : "give each its own with --gpu-groups, and let the "
                       "script set no list of visible devices");
}
