/* SPDX-License-Identifier: Apache-2.0 */
/* Stores what the lead writes into the journal, and lets every program read it.
 * A file that cannot be written or read only shortens the journal. */
#include "base/buf.h"
#include "base/mem.h"
#include "live/coordinator/program/program.h"

#include <ebsp/client.h>

/* An agent keeps its writes until they are confirmed.  That is done for a long
 * one, and once for so many short ones. */
#define SHORT_BYTES      4096
#define SHORT_PER_ANSWER 256

static void
warn_once(struct coordinator *co, const struct err *why)
{
    if (!co->program->journal.has_failed)
        log_warn(co->c.log, "run",
                 "%s; the run goes on, but a script that joins later may miss "
                 "values of the steps before it",
                 why->text);
    co->program->journal.has_failed = true;
}

static void
answer(const struct worker_slot *w, const struct msg_journal *m)
{
    struct buf body = BUF_INIT(FRAME_MAX_BODY);

    msg_put_journal(&body, m);
    conn_send_or_close(w->conn, MSG_JOURNAL, &body);
    buf_release(&body);
}

/* After a lost connection the agent repeats writes.  An old one must not cut
 * off what has followed it. */
static void
take_write(struct worker_slot *w, const struct msg_journal *m, bool leads)
{
    struct run_program *p = w->coordinator->program;
    struct err err = ERR_INIT;

    if (leads && !p->repeats_training && m->serial > w->program->last_write) {
        p->journal.writer = w;
        if (journal_write(&p->journal.file, m->offset, m->bytes, m->n, &err) !=
            0)
            warn_once(w->coordinator, &err);
    }
    if (m->serial > w->program->last_write)
        w->program->last_write = m->serial;
    if (m->n > SHORT_BYTES || m->serial % SHORT_PER_ANSWER == 0)
        answer(w, &(struct msg_journal){.verb = MSG_JOURNAL_TAKEN,
                                        .serial = m->serial});
}

static int
take_read(const struct worker_slot *w, const struct msg_journal *asked,
          struct err *err)
{
    struct coordinator *co = w->coordinator;
    uint8_t *bytes = mem_alloc(WIRE_MAX_JOURNAL, 1);
    struct err why = ERR_INIT;
    size_t n = WIRE_MAX_JOURNAL;

    if (!bytes)
        return err_nomem(err);
    if (journal_read(&co->program->journal.file, asked->offset, bytes, &n,
                     &why) != 0)
        warn_once(co, &why);
    answer(w, &(struct msg_journal){MSG_JOURNAL_BYTES, asked->serial,
                                    asked->offset, (uint32_t)n, bytes});
    mem_free(bytes);
    return 0;
}

bool
program_may_use_journal(const struct worker_slot *w)
{
    return w->program->is_accepted || w->program->has_trained;
}

/* An agent has one read at a time, so its answers never pile up. */
static bool
is_flooding(const struct worker_slot *w)
{
    return conn_get_queued(w->conn) >
           2 * transfer_max_bulk(w->model) + EBSP_JOURNAL_LIMIT;
}

int
program_take_journal(struct worker_slot *w, const struct frame_head *h,
                     const void *body, bool leads, struct err *err)
{
    struct msg_journal m;

    if (msg_get_journal(&m, body, h->body_len, err) != 0)
        return -1;
    if (m.verb == MSG_JOURNAL_READ && !is_flooding(w))
        return take_read(w, &m, err);
    if (m.verb != MSG_JOURNAL_WRITE)
        return slot_fail_unexpected(h, err);
    take_write(w, &m, leads);
    return 0;
}

int
program_on_journal(struct worker_slot *w, const struct frame_head *h,
                   const void *body, struct err *err)
{
    return program_take_journal(w, h, body, program_is_lead(w), err);
}
