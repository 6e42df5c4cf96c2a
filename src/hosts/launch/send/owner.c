/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/owner.h"

#include "base/buf.h"
#include "base/fs.h"
#include "base/rd.h"
#include "base/rng.h"
#include "hosts/launch/proc.h"
#include "hosts/launch/send/send.h"
#include "net/wire/frame.h"

#include <string.h>
#include <unistd.h>

#define MAX_BYTES 256 /* of an owner, and of a file with an identifier */

static uint64_t
hash_with_file(const char *text, const char *path)
{
    struct buf b = BUF_INIT(MAX_BYTES);
    uint64_t hash;

    buf_adds(&b, text);
    (void)fs_read(path, &b, NULL);
    hash = wire_hash(b.data, b.len);
    buf_release(&b);
    return hash;
}

struct send_owner
send_owner_describe(pid_t pid)
{
    struct send_owner o = {.pid = (uint32_t)pid};
    char space[32] = "";

    (void)gethostname(o.host, sizeof o.host - 1);
    (void)!readlink("/proc/self/ns/pid", space, sizeof space - 1);
    o.machine = hash_with_file(o.host, "/etc/machine-id");
    o.pids = hash_with_file(space, "/proc/sys/kernel/random/boot_id");
    (void)proc_get_start(pid, &o.start);
    return o;
}

uint64_t
send_owner_get_id(const struct send_owner *o)
{
    return rng_hash(o->pids, o->start, o->pid);
}

void
send_owner_encode(const struct send_owner *o, struct buf *to)
{
    buf_u64(to, o->machine);
    buf_u64(to, o->pids);
    buf_u64(to, o->start);
    buf_u32(to, o->pid);
    buf_str(to, o->host);
}

void
send_owner_decode(struct send_owner *o, struct rd *r)
{
    o->machine = rd_u64(r);
    o->pids = rd_u64(r);
    o->start = rd_u64(r);
    o->pid = rd_u32(r);
    rd_str(r, o->host, sizeof o->host);
}

enum send_life
send_owner_ask(const struct send_owner *o, int in, int out)
{
    struct buf b = BUF_INIT(MAX_BYTES);
    enum send_life life = SEND_UNKNOWN;

    send_owner_encode(o, &b);
    if (!b.bad && send_write_block(out, b.data, b.len, NULL) == 0 &&
        send_read_block(in, &b, NULL) == 0 && b.len == 1 &&
        (uint8_t)*b.data <= SEND_ENDED)
        life = (enum send_life)b.data[0];
    buf_release(&b);
    return life;
}

/* If this machine had another kernel or namespace, it was restarted since. */
static enum send_life
judge(const struct send_owner *o)
{
    struct send_owner own = send_owner_describe(getpid());
    uint64_t start;

    if (o->pids != own.pids)
        return o->machine == own.machine ? SEND_ENDED : SEND_UNKNOWN;
    return proc_get_start((pid_t)o->pid, &start) && start == o->start
               ? SEND_ALIVE
               : SEND_ENDED;
}

int
send_owner_answer_all(int from, int to, struct err *err)
{
    struct buf b = BUF_INIT(MAX_BYTES);
    int x = 0;

    while (x == 0 && (x = send_read_block(from, &b, err)) == 0 && b.len > 0) {
        struct send_owner o;
        struct rd r;

        rd_init(&r, b.data, b.len);
        send_owner_decode(&o, &r);
        x = send_write_block(to, &(uint8_t){(uint8_t)judge(&o)}, 1, err);
    }
    buf_release(&b);
    return x;
}
