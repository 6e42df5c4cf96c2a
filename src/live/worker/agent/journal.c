/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/agent/journal.h"

#include "base/mem.h"
#include "live/worker/agent/agent.h"
#include "live/worker/worker_impl.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

struct kept_write {
    struct kept_write *next;
    struct msg_journal m;
    uint8_t bytes[];
};

static void
send_message(const struct agent *a, const struct msg_journal *m)
{
    struct buf body = BUF_INIT(FRAME_MAX_BODY);

    msg_put_journal(&body, m);
    agent_send(a, MSG_JOURNAL, &body);
    buf_release(&body);
}

static void
answer_read(struct agent_journal *j, const void *bytes, size_t n)
{
    const struct packet_journal p = {{PACKET_READ_JOURNAL, sizeof p},
                                     j->read.offset};

    if (!j->is_reading)
        return;
    /* Fails only if the program no longer waits for it. */
    (void)packet_send(j->fd, &p.head, bytes, n, NULL, 0);
    close(j->fd);
    j->is_reading = false;
}

void
agent_journal_end_read(struct agent_journal *j)
{
    answer_read(j, NULL, 0);
}

static int
begin_read(struct agent *a, const struct msg_journal *m, struct err *err)
{
    struct agent_journal *j = &a->journal;
    uint64_t serial = j->read.serial + 1;

    if (a->packet_fd < 0 || fcntl(a->packet_fd, F_SETFL, O_NONBLOCK) != 0)
        return agent_fail_unexpected(PACKET_READ_JOURNAL, err);
    agent_journal_end_read(j);
    j->read = *m;
    j->read.serial = serial;
    j->is_reading = true;
    j->fd = a->packet_fd;
    a->packet_fd = -1;
    if (a->w->up.has_given_up)
        agent_journal_end_read(j);
    else
        send_message(a, &j->read);
    return 0;
}

static int
begin_write(struct agent *a, const struct msg_journal *m, struct err *err)
{
    struct agent_journal *j = &a->journal;
    struct kept_write *k = mem_alloc(1, sizeof *k + m->n);

    if (!k)
        return err_nomem(err);
    k->m = *m;
    k->m.serial = ++j->n_writes;
    k->m.bytes = memcpy(k->bytes, m->bytes, m->n);
    *(j->oldest ? &j->newest->next : &j->oldest) = k;
    j->newest = k;
    send_message(a, &k->m);
    return 0;
}

int
agent_journal_on_packet(struct agent *a, size_t n, struct err *err)
{
    struct msg_journal m;

    if (packet_in_journal(&m, a->packet, n, err) != 0)
        return -1;
    return m.verb == MSG_JOURNAL_READ ? begin_read(a, &m, err)
                                      : begin_write(a, &m, err);
}

static void
forget_writes(struct agent_journal *j, uint64_t last)
{
    while (j->oldest && j->oldest->m.serial <= last) {
        struct kept_write *k = j->oldest;

        j->oldest = k->next;
        mem_free(k);
    }
}

int
agent_on_journal(struct worker *w, const struct frame_head *h, const void *body,
                 struct err *err)
{
    struct agent *a = w->model->engine_state;
    struct msg_journal m;

    if (msg_get_journal(&m, body, h->body_len, err) != 0)
        return -1;
    if (m.verb == MSG_JOURNAL_TAKEN)
        forget_writes(&a->journal, m.serial);
    else if (m.verb != MSG_JOURNAL_BYTES)
        return worker_refuse(h, err);
    else if (m.serial == a->journal.read.serial)
        answer_read(&a->journal, m.bytes, m.n);
    return 0;
}

void
agent_journal_repeat(const struct agent *a)
{
    for (const struct kept_write *k = a->journal.oldest; k; k = k->next)
        send_message(a, &k->m);
    if (a->journal.is_reading)
        send_message(a, &a->journal.read);
}

void
agent_journal_release(struct agent_journal *j)
{
    agent_journal_end_read(j);
    forget_writes(j, UINT64_MAX);
}
