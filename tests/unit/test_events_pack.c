/* SPDX-License-Identifier: Apache-2.0 */
/* Long event streams: their blocks, and packing while a reader follows. */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/rng.h"
#include "core/rundir/events.h"
#include "core/rundir/events_block.h"
#include "core/rundir/events_read.h"
#include "tap.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Returns the size of the block, or 0 if the text does not come back. */
static size_t
round_trip(const char *text, size_t n)
{
    struct buf block = BUF_INIT(EVENTS_BLOCK_MAX), back = block;
    struct events_block_sizes sizes;
    size_t size = 0;

    if (events_block_encode(text, n, &block, NULL) == 0 &&
        events_block_read_head((uint8_t *)block.data, &sizes, NULL) == 0 &&
        events_block_decode(&sizes, block.data + EVENTS_BLOCK_HEAD, &back,
                            NULL) == 0 &&
        back.len == n && memcmp(back.data, text, n) == 0)
        size = block.len;
    buf_release(&block);
    buf_release(&back);
    return size;
}

static void
any_text_comes_back(void)
{
    static const char odd[] =
        "0 00 007 0. .5 1.50 0.000 1.2.3 -1e-07 18446744073709551616 "
        "999999999999999999.9 99999999999999999.99 \0\1\2\3\377\n"
        "0.00000000000000000000000000000000000000000000000001 9";
    static const char letters[] = "0000199..,\n\1\3";
    char text[2000];

    ok(round_trip(odd, sizeof odd - 1), "odd numbers and bytes come back");
    for (size_t i = 0; i < sizeof text; i++)
        text[i] = letters[rng_hash(1, i, 0) % (sizeof letters - 1)];
    ok(round_trip(text, sizeof text), "and so do random ones");
}

static void
many_shapes_come_back(void)
{
    struct buf b = BUF_INIT(EVENTS_BLOCK_TEXT);

    for (unsigned i = 0; i < 6000; i++) {
        unsigned k = (unsigned)(rng_hash(4, i, 0) % 2000);

        buf_addf(&b, "{\"%c%c%c\":%u,\"rank\":%u}\n", 'a' + k % 20,
                 'a' + k / 20 % 20, 'a' + k / 400, k, i);
    }
    ok(round_trip(b.data, b.len), "more keys and ranks than have a place");
    buf_release(&b);
}

static void
a_changed_byte_is_noticed(void)
{
    static const char text[] = "{\"t\":1.25,\"loss\":0.12345678901234567}\n";
    struct buf block = BUF_INIT(EVENTS_BLOCK_MAX), back = block;
    struct events_block_sizes sizes;
    size_t misread = 0;

    events_block_encode(text, strlen(text), &block, NULL);
    events_block_read_head((uint8_t *)block.data, &sizes, NULL);
    for (size_t i = EVENTS_BLOCK_HEAD; i < block.len; i++) {
        block.data[i] ^= 1;
        buf_clear(&back);
        misread += events_block_decode(&sizes, block.data + EVENTS_BLOCK_HEAD,
                                       &back, NULL) == 0 &&
                   memcmp(back.data, text, strlen(text)) != 0;
        block.data[i] ^= 1;
    }
    ok(misread == 0, "a damaged block never gives another text");
    buf_release(&block);
    buf_release(&back);
}

#define WORKERS 8

/* Seconds in whole microseconds, from `least` to `least` + `spread`. */
static double
draw(struct rng *rng, double least, double spread)
{
    return round(1e6 * (least + spread * rng_unit(rng))) / 1e6;
}

/* Adds a step in lockstep over a network: the workers push in any order, after
 * 50 ms and up to 1 ms more each.  Returns the time at its end. */
static double
add_step(struct buf *b, struct rng *rng, unsigned step, double began)
{
    unsigned first = (unsigned)(rng_unit(rng) * WORKERS);
    double t = began + 0.05, pushed[WORKERS];

    for (unsigned i = 0; i < WORKERS; i++) {
        unsigned rank = (first + i) % WORKERS;
        double push = draw(rng, 0.004, 0.002), pull = draw(rng, 0.002, 0.001);

        pushed[rank] = t += draw(rng, 0, 0.001);
        buf_addf(b,
                 "{\"t\":%.9f,\"event\":\"push\",\"rank\":%u,\"iteration\":%u,"
                 "\"samples\":%u,\"loss\":%.5g,\"data\":%.9f,\"compute\":%.9f,"
                 "\"push\":%.9f,\"pull\":%.9f,\"transfer\":%.9f}\n",
                 t, rank, step, 3 + rank, rng_unit(rng),
                 draw(rng, 0.001, 0.0005), draw(rng, 0.04, 0.002), push, pull,
                 push + pull);
    }
    for (unsigned rank = 0; rank < WORKERS; rank++)
        buf_addf(b,
                 "{\"t\":%.9f,\"event\":\"add\",\"rank\":%u,\"iteration\":%u,"
                 "\"weight\":%.17g}\n",
                 t, rank, step, (3 + rank) / 52.0);
    for (unsigned rank = 0; rank < WORKERS; rank++)
        buf_addf(b,
                 "{\"t\":%.9f,\"event\":\"release\",\"rank\":%u,"
                 "\"iteration\":%u,\"held\":%.9f}\n",
                 t, rank, step + 1, t - pushed[rank]);
    return t;
}

/* The noise that is drawn for a step amounts to 68 bytes. */
static void
a_step_takes_little_more_than_its_noise(void)
{
    struct buf b = BUF_INIT(EVENTS_BLOCK_TEXT);
    const unsigned steps = 1000;
    struct rng rng;
    double t = 0;
    size_t size;

    rng_init(&rng, 1);
    for (unsigned i = 0; i < steps; i++)
        t = add_step(&b, &rng, i, t);
    size = round_trip(b.data, b.len);
    ok(size > 0 && size < 80 * steps, "a step of eight workers: %zu bytes",
       size / steps);
    buf_release(&b);
}

static void
write_event(struct events *e, int64_t i)
{
    events_begin(e, i * 1000000000, "checkpoint");
    events_end(e);
    events_flush(e);
}

/* Reads on while the times count up from *next. */
static void
read_on(struct events_reader *r, int64_t *next, struct err *err)
{
    struct event e;

    while (events_reader_next(r, &e, err) == 1 && e.t_s == (double)*next)
        ++*next;
}

static int64_t
count_events(const char *path, struct err *err)
{
    struct events_reader r;
    int64_t n = 0;

    if (events_reader_open(&r, path, err) == 0)
        read_on(&r, &n, err);
    events_reader_close(&r);
    return n;
}

/* Writes until the stream has been packed twice more, while `r` follows. */
static int64_t
write_and_follow(const char *path, struct events_reader *r, int64_t n)
{
    struct events *e = events_open(path, true, 0, NULL);
    struct err err = ERR_INIT;
    int64_t seen = n;

    for (int packings = 0; packings < 2 && seen == n;) {
        int64_t packed = r->lines.packed.text;

        write_event(e, n++);
        read_on(r, &seen, &err);
        packings += r->lines.packed.text > packed;
    }
    ok(seen == n, "a reader follows the packing %s", err.text);
    ok(!events_open(path, true, 0, NULL), "the new file is locked");
    is_int(events_close(e, NULL), 0, "the stream closes");
    return n;
}

static void
a_long_stream_is_packed(const char *path, const char *pack)
{
    struct events_reader r, late;
    struct err err = ERR_INIT;
    int64_t n, seen = 0;
    uint64_t size;
    struct event e;

    fs_write(path, "", 0, NULL);
    events_reader_open(&r, path, NULL);
    events_reader_open(&late, path, NULL);
    n = write_and_follow(path, &r, 0);
    /* A run that is killed while it packs leaves a part of a block. */
    fs_size(pack, &size, NULL);
    ok(truncate(pack, (off_t)size + 5) == 0, "a second session");
    n = write_and_follow(path, &r, n);
    is_int(count_events(path, &err), n, "a new reader gets all events");
    read_on(&late, &seen, &err);
    is_int(seen, n, "so does one that has missed all packings");
    ok(events_lines_seek(&r.lines, 1, &err) == 0 &&
           events_reader_next(&r, &e, &err) == 1 && e.t_s == 1,
       "a reader seeks into the pack");
    events_reader_close(&r);
    events_reader_close(&late);

    ok(truncate(pack, (off_t)size - 1) == 0 && count_events(path, &err) < n,
       "a pack that is cut off");
    ok(strstr(err.text, "events.pack: it ends too early"), "%s", err.text);
    err_clear(&err);
    fs_remove(pack, NULL);
    is_int(count_events(path, &err), 0, "a pack that is missing");
    ok(strstr(err.text, "its earlier events are in"), "%s", err.text);
}

static void
a_failed_packing_loses_nothing(const char *path, const char *pack)
{
    struct events *e;

    fs_remove(path, NULL);
    fs_mkdir(pack, false, NULL);
    e = events_open(path, false, 0, NULL);
    for (int64_t i = 0; i < 500; i++)
        write_event(e, i);
    ok(events_close(e, NULL) == 0 && count_events(path, NULL) == 500,
       "events stay where they are if the pack cannot be written");
}

/* A reader that begins at the stream's end looks at the byte before it. */
static void
the_last_events_are_not_packed(const char *path, const char *pack)
{
    int n_packed = 0;

    for (int i = 0; i < 100; i++) {
        struct events *e;

        fs_remove(path, NULL);
        fs_remove(pack, NULL);
        e = events_open(path, false, 0, NULL);
        for (int k = 0; k < 100; k++) {
            events_begin(e, 0, "checkpoint");
            events_end(e);
        }
        (void)events_close(e, NULL);
        n_packed += access(pack, F_OK) == 0;
    }
    ok(n_packed == 0, "the end of a run begins no packing: %d", n_packed);
}

int
main(void)
{
    char run[] = "/tmp/test-pack-XXXXXX", *path, *pack;

    if (!mkdtemp(run))
        abort();
    path = fs_join(run, "events.jsonl");
    pack = fs_join(run, "events.pack");
    setenv("EBSP_TEST_PACK", "2000", 1);
    any_text_comes_back();
    many_shapes_come_back();
    a_changed_byte_is_noticed();
    a_step_takes_little_more_than_its_noise();
    a_long_stream_is_packed(path, pack);
    a_failed_packing_loses_nothing(path, pack);
    the_last_events_are_not_packed(path, pack);
    (void)fs_remove(run, NULL);
    mem_free(path);
    mem_free(pack);
    return done();
}
