/* SPDX-License-Identifier: Apache-2.0 */
/* The stream of an ssh session, over pipes that lose their last bytes. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/rng.h"
#include "hosts/launch/session/stream.h"
#include "tap.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#define TOTAL (3 * STREAM_WINDOW + 12345) /* bytes in each direction */

struct side {
    struct stream *s;
    uint64_t n_written, n_taken;
    bool is_wrong; /* it has taken a byte that was not written there */
};

static struct side side[2];
static struct rng rng;
static int64_t now;

static uint8_t
byte_at(uint64_t position)
{
    return (uint8_t)(position * 2654435761u >> 13);
}

/* What the old pipes still hold is lost. */
static void
connect_anew(void)
{
    int there[2], back[2];

    if (pipe2(there, O_CLOEXEC) != 0 || pipe2(back, O_CLOEXEC) != 0)
        abort();
    stream_connect(side[0].s, back[0], there[1], now);
    stream_connect(side[1].s, there[0], back[1], now);
}

static void
begin(void)
{
    for (int i = 0; i < 2; i++) {
        stream_free(side[i].s);
        side[i] = (struct side){.s = stream_new(NULL)};
    }
    connect_anew();
}

static void
write_some(struct side *x, uint64_t most)
{
    static uint8_t bytes[1 << 17];
    uint64_t n = 0;

    for (; n < most && n < sizeof bytes && n < stream_get_room(x->s) &&
           x->n_written < TOTAL;
         n++)
        bytes[n] = byte_at(x->n_written++);
    stream_write(x->s, bytes, n);
    if (x->n_written == TOTAL)
        stream_close(x->s, 77);
}

static void
take_some(struct side *x, uint64_t most)
{
    const uint8_t *bytes;
    size_t n = stream_peek(x->s, &bytes);

    n = n < most ? n : most;
    for (size_t i = 0; i < n; i++)
        x->is_wrong |= bytes[i] != byte_at(x->n_taken++);
    stream_take(x->s, n);
}

static void
exchange(int n_times)
{
    for (int i = 0; i < 2 * n_times; i++) {
        stream_send(side[i % 2].s, now);
        stream_receive(side[1 - i % 2].s, now);
    }
}

static bool
is_closed(const struct side *x)
{
    uint32_t code;

    return stream_was_closed(x->s, &code) && code == 77;
}

static void
every_byte_arrives_once(void)
{
    int n_cuts = 0;

    begin();
    for (int i = 0; i < 1000000 && !(is_closed(side) && is_closed(side + 1));
         i++) {
        struct side *x = &side[rng_below(&rng, 2)];
        uint64_t deed = rng_below(&rng, 101), most = rng_below(&rng, 100000);

        now += NS_PER_S / 100;
        if (deed == 100) {
            connect_anew();
            n_cuts++;
        } else if (deed % 4 == 0) {
            write_some(x, most);
        } else if (deed % 4 == 1) {
            take_some(x, most);
        } else if (deed % 4 == 2) {
            stream_send(x->s, now);
        } else {
            stream_receive(x->s, now);
        }
    }
    ok(n_cuts > 10, "%d connections were lost", n_cuts);
    is_int(stream_get_room(side[0].s), 0, "a closed stream takes no more");
    for (int i = 0; i < 2; i++)
        ok(is_closed(&side[i]) && side[i].n_taken == TOTAL && !side[i].is_wrong,
           "side %d has taken every byte once, and then the code", i);
}

static void
an_abort_passes_a_stopped_reader(void)
{
    begin();
    while (stream_get_room(side[0].s) > 0)
        write_some(&side[0], STREAM_WINDOW);
    exchange(200);
    ok(stream_is_connected(side[1].s) && stream_get_room(side[0].s) == 0,
       "a reader that takes nothing holds the writer up");
    stream_abort(side[0].s);
    exchange(1);
    ok(stream_was_aborted(side[1].s), "but it hears of an abort");
}

static void
heartbeats_show_a_steady_connection(void)
{
    begin();
    for (int i = 0; i < 5; i++) {
        now += NS_PER_S;
        exchange(1);
    }
    is_int(stream_get_uptime(side[0].s, now), 5 * NS_PER_S,
           "an idle connection stays up");
    now += 3 * NS_PER_S;
    is_int(stream_get_uptime(side[0].s, now), -1, "a silent one does not");
    exchange(1);
    is_int(stream_get_uptime(side[0].s, now), 0, "and then it begins anew");
}

static void
wrong_packets_are_refused(void)
{
    static const struct {
        size_t at;
        const char *what;
    } faults[] = {{0, "unknown flags"},
                  {8, "more bytes than there is room for"},
                  {9, "a gap"},
                  {17, "more bytes taken than written"}};

    for (size_t i = 0; i < ARRAY_LEN(faults); i++) {
        uint8_t head[STREAM_HEAD] = {0};

        begin();
        head[faults[i].at] = 4;
        ok(!stream_accept(side[0].s, head, sizeof head), "%s is refused",
           faults[i].what);
    }
}

int
main(void)
{
    (void)signal(SIGPIPE, SIG_IGN);
    rng_init(&rng, tap_seed(1));
    every_byte_arrives_once();
    an_abort_passes_a_stopped_reader();
    heartbeats_show_a_steady_connection();
    wrong_packets_are_refused();
    stream_free(side[0].s);
    stream_free(side[1].s);
    return done();
}
