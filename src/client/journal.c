/* SPDX-License-Identifier: Apache-2.0 */
/* The journal of a run.  Each answer to a read comes on a socket of its own, so
 * that it meets no result of another call. */
#include "client/client_impl.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

int32_t
ebsp_write_journal(struct ebsp_run *run, uint64_t offset, const void *bytes,
                   uint64_t n)
{
    struct packet_journal p = {{PACKET_WRITE_JOURNAL, sizeof p}, offset};
    const char *from = n > 0 ? bytes : "";
    int32_t r;

    if (client_check(run))
        return EBSP_FAILED;
    if (!from)
        return client_fail("ebsp_write_journal needs a pointer to its bytes");
    if (offset > EBSP_JOURNAL_LIMIT || n > EBSP_JOURNAL_LIMIT - offset)
        return EBSP_OK;
    do {
        size_t piece = n < PACKET_MAX_JOURNAL ? (size_t)n : PACKET_MAX_JOURNAL;

        r = client_send(run, &p.head, from, piece);
        p.offset += piece;
        from += piece;
        n -= piece;
    } while (r == EBSP_OK && n > 0);
    return r;
}

void
client_end_reading(struct ebsp_run *run)
{
    if (run->journal.is_reading)
        close(run->journal.fd);
    run->journal.is_reading = false;
}

static int32_t
begin_reading(struct ebsp_run *run, uint64_t offset)
{
    const struct packet_journal p = {{PACKET_READ_JOURNAL, sizeof p}, offset};
    int32_t r = EBSP_OK;
    int pair[2];

    client_end_reading(run);
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
        return client_fail("socket for the journal: %s", strerror(errno));
    run->journal.is_reading = true;
    run->journal.fd = pair[0];
    run->journal.offset = offset;
    if (packet_send(run->fd, &p.head, NULL, 0, &pair[1], 1) != 0)
        r = client_fail_send();
    close(pair[1]);
    return r;
}

int32_t
ebsp_read_journal(struct ebsp_run *run, uint64_t offset, struct ebsp_bytes *got,
                  int64_t timeout_ms)
{
    struct packet_arrays in;
    struct packet_journal p;
    int32_t r = EBSP_OK;
    size_t n = 0;

    if (client_check(run))
        return EBSP_FAILED;
    if (!got)
        return client_fail("ebsp_read_journal needs a struct ebsp_bytes");
    *got = (struct ebsp_bytes){0};
    if (!run->journal.is_reading || run->journal.offset != offset)
        r = begin_reading(run, offset);
    if (r == EBSP_OK)
        r = client_receive(run->journal.fd, PACKET_READ_JOURNAL, timeout_ms,
                           run->scratch, &n, NULL);
    if (r != EBSP_AGAIN)
        client_end_reading(run);
    if (r != EBSP_OK)
        return r;
    in = packet_read(&p, sizeof p, run->scratch, n);
    *got = (struct ebsp_bytes){in.bytes, in.n};
    return EBSP_OK;
}
