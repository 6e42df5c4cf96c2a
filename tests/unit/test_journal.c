/* SPDX-License-Identifier: Apache-2.0 */
/* The journal of a run: its file, its message and its packets. */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "core/rundir/journal.h"
#include "live/worker/agent/packet_in.h"
#include "net/wire/msg_program.h"
#include "tap.h"

#include <ebsp/client.h>

#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

static struct journal journal = {.run = "."};

static int
write_text(uint64_t offset, const char *text)
{
    return journal_write(&journal, offset, text, strlen(text), NULL);
}

static const char *
read_text(uint64_t offset)
{
    static char text[16];
    size_t n = sizeof text - 1;

    if (journal_read(&journal, offset, text, &n, NULL) != 0)
        return "failed";
    text[n] = '\0';
    return text;
}

static void
test_file(void)
{
    is_str(read_text(0), "", "a run without the file has an empty journal");
    ok(write_text(1, "a") == 0 && write_text(0, "") == 0 &&
           !fs_exists("journal"),
       "no file is made without a byte for it");
    (void)write_text(0, "abc");
    (void)write_text(3, "def");
    is_str(read_text(1), "bcdef", "a write appends");
    (void)write_text(2, "x");
    is_str(read_text(0), "abx", "it cuts off what follows its offset");
    (void)write_text(4, "y");
    journal_close(&journal);
    is_str(read_text(0), "abx", "one beyond the end is ignored");
    is_str(read_text(UINT64_MAX), "", "a read there gets nothing");
}

static void
test_limit(void)
{
    journal_close(&journal);
    ok(truncate("journal", EBSP_JOURNAL_LIMIT + 9) == 0, "a file is too long");
    (void)write_text(EBSP_JOURNAL_LIMIT - 2, "ab");
    (void)write_text(EBSP_JOURNAL_LIMIT - 1, "cd");
    (void)write_text(UINT64_MAX, "e");
    is_str(read_text(EBSP_JOURNAL_LIMIT - 2), "ab", "writes end at the limit");
}

/* The limit would also hit the output of the test, if that is a file. */
static void
test_full_disk(void)
{
    struct rlimit old;
    int r;

    (void)write_text(0, "abc");
    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &old);
    setrlimit(RLIMIT_FSIZE, &(struct rlimit){5, old.rlim_max});
    r = write_text(3, "defg");
    setrlimit(RLIMIT_FSIZE, &old);
    is_int(r, -1, "a write fails for lack of room");
    (void)write_text(7, "h");
    (void)write_text(3, "i");
    is_str(read_text(0), "abci", "it leaves neither a part nor a gap");
}

static void
test_other_files(void)
{
    journal_close(&journal);
    ok(rename("journal", "other") == 0 && symlink("other", "journal") == 0 &&
           write_text(0, "a") != 0,
       "a link is not followed");
    ok(unlink("journal") == 0 && mkfifo("journal", 0600) == 0 &&
           write_text(0, "a") != 0,
       "a pipe is refused");
    journal_sync(".");
}

static void
test_message(void)
{
    static const char bytes[] = "\3\2\0\0\0\0\0\0\0\1\1\0\0\0\0\0\0\2\0\0\0ab";
    struct msg_journal m = {MSG_JOURNAL_BYTES, 2, 257, 2, (const void *)"ab"};
    struct buf b = BUF_INIT(FRAME_MAX_BODY);

    msg_put_journal(&b, &m);
    ok(b.len == sizeof bytes - 1 && !memcmp(b.data, bytes, b.len),
       "JOURNAL has the bytes of the manual");
    ok(msg_get_journal(&m, b.data, b.len, NULL) == 0 && m.offset == 257 &&
           m.n == 2 && m.bytes[1] == 'b',
       "it is read back");
    ok(msg_get_journal(&m, b.data, b.len - 1, NULL) != 0, "a cut one is not");
    *b.data = MSG_JOURNAL_READ;
    ok(msg_get_journal(&m, b.data, b.len, NULL) != 0, "nor a read with bytes");
    buf_release(&b);
}

static void
test_packet(void)
{
    static struct {
        struct packet_journal p;
        char bytes[PACKET_MAX_JOURNAL + 1];
    } in = {.p = {{PACKET_WRITE_JOURNAL, sizeof in.p}, 5}};
    size_t most = sizeof in.p + PACKET_MAX_JOURNAL;
    struct msg_journal m;

    ok(packet_in_journal(&m, &in, most, NULL) == 0 && m.offset == 5 &&
           m.verb == MSG_JOURNAL_WRITE && m.n == PACKET_MAX_JOURNAL,
       "a packet becomes a message");
    ok(packet_in_journal(&m, &in, most + 1, NULL) != 0,
       "unless it is too long for that");
}

int
main(void)
{
    char dir[] = "/tmp/ebsp-journal-XXXXXX";

    if (!mkdtemp(dir) || chdir(dir) != 0)
        return 1;
    test_file();
    test_limit();
    test_full_disk();
    test_other_files();
    test_message();
    test_packet();
    (void)fs_remove(dir, NULL);
    return done();
}
