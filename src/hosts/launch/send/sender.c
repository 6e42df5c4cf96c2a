/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/send.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "hosts/launch/piped.h"
#include "hosts/launch/send/manifest.h"
#include "net/wire/join.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct sender {
    const char *dir;
    struct piped ssh;
    struct send_manifest m;
    struct buf block, wanted;
    size_t n_files, n_bytes; /* that were sent */
    struct err lost;         /* why the receiver takes nothing more */
};

static int
send_block(void *ctx, const void *bytes, size_t n)
{
    struct sender *s = ctx;

    s->n_bytes += n;
    return send_write_block(s->ssh.to, bytes, n, &s->lost);
}

/* Sends the file as it is now, which may be hours after it was listed. */
static int
send_file(struct sender *s, const struct send_file *f, struct err *err)
{
    char *path = mem_printf("%s/%s", s->dir, f->name);
    int r = path ? send_read_content(AT_FDCWD, path, send_block, s, err)
                 : err_nomem(err);

    s->n_files++;
    mem_free(path);
    return r == 0 ? send_block(s, "", 0) : -1;
}

static bool
is_wanted(const struct sender *s, size_t i)
{
    return s->wanted.data[i] == SEND_WANTED && !s->m.v[i].target;
}

static int
send_wanted(struct sender *s, struct err *err)
{
    struct ticker *ticker;
    uint64_t n_bytes = 0;
    int r = 0;

    for (size_t i = 0; i < s->m.n; i++)
        n_bytes += is_wanted(s, i) ? s->m.v[i].size : 0;
    ticker = piped_show_transfer("sending the folder", n_bytes, true);
    for (size_t i = 0; r == 0 && i < s->m.n; i++)
        if (is_wanted(s, i))
            r = send_file(s, &s->m.v[i], err);
    ticker_stop(ticker);
    return r;
}

static void
warn_of_kept(const struct sender *s, const char *there)
{
    struct send_names kept = {0};

    for (size_t i = 0; i < s->m.n; i++)
        if (s->wanted.data[i] == SEND_KEPT)
            send_names_add(&kept, s->m.v[i].name);
    if (kept.n > 0)
        dprintf(STDERR_FILENO,
                JOIN_WARNING
                "--send does not replace what was made or changed "
                "there: %s; remove a file from %s to have it sent\n",
                kept.text, there);
}

static int
send_all(struct sender *s, const char *there, struct err *err)
{
    if (send_read_block(STDIN_FILENO, &s->block, err) != 0 ||
        send_manifest_decode(&s->m, s->block.data, s->block.len, err) != 0 ||
        send_write_block(s->ssh.to, there, strlen(there), &s->lost) != 0 ||
        send_write_block(s->ssh.to, s->block.data, s->block.len, &s->lost) !=
            0 ||
        send_read_block(s->ssh.from, &s->wanted, &s->lost) != 0)
        return -1;
    if (s->wanted.len != s->m.n)
        return err_set(err, ERR_PROTO, "the host answers for %zu of %zu files",
                       s->wanted.len, s->m.n);
    warn_of_kept(s, there);
    return send_wanted(s, err);
}

int
send_run_sender(const char *dir, const char *there, const char *const *ssh,
                int *status, struct err *err)
{
    struct sender s = {.dir = dir,
                       .block = BUF_INIT(SEND_MAX_MANIFEST),
                       .wanted = BUF_INIT(SEND_MAX_FILES)};
    char size[32];
    int r = 0;

    if (piped_start(&s.ssh, ssh, false, err) != 0)
        return -1;
    if (piped_pass_lines(&s.ssh, JOIN_GREETING))
        r = send_all(&s, there, err);
    *status = piped_wait(&s.ssh);
    if (s.lost.code != ERR_OK)
        r = *status != 0 ? 0 : err_set(err, s.lost.code, "%s", s.lost.text);
    else if (r == 0 && *status == 0 && s.n_files > 0)
        dprintf(STDERR_FILENO, JOIN_NOTE "sent %zu file%s (%s) to %s\n",
                s.n_files, s.n_files == 1 ? "" : "s",
                str_bytes(size, (double)s.n_bytes), there);
    send_manifest_release(&s.m);
    buf_release(&s.block);
    buf_release(&s.wanted);
    return r;
}
