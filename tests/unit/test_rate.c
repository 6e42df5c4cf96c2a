/* SPDX-License-Identifier: Apache-2.0 */
/* Rates of counters that rise often and seldom, and their texts. */
#include "base/clock.h"
#include "base/rate.h"
#include "tap.h"

#include <math.h>

#define TICK_NS (NS_PER_S / 4)

struct counter {
    struct rate_meter meter;
    int64_t now_ns;
    uint64_t count;
    double least, most; /* of the rates during the last call of advance */
};

/* The counter rises by `step` at every `period`-th tick. */
static void
advance(struct counter *c, int ticks, int period, uint64_t step)
{
    c->least = c->most = NAN;
    for (int i = 1; i <= ticks; i++) {
        c->now_ns += TICK_NS;
        c->count += i % period == 0 ? step : 0;
        rate_meter_take(&c->meter, c->now_ns, c->count);
        c->least = fmin(c->least, rate_meter_get(&c->meter, c->now_ns));
        c->most = fmax(c->most, rate_meter_get(&c->meter, c->now_ns));
    }
}

static void
test_seldom(void)
{
    struct counter c = {.count = 100};

    rate_meter_take(&c.meter, c.now_ns, c.count);
    advance(&c, 240, 240, 30);
    ok(c.least == 0.5, "there is no rate before the first rise");
    advance(&c, 240 * 50, 240, 30);
    ok(c.least == 0.5 && c.most == 0.5, "a rise a minute has a steady rate");
}

static void
test_often(void)
{
    struct counter c = {.count = 0};

    advance(&c, 100, 1, 25);
    ok(c.least == 100 && c.most == 100, "so has a rise at every tick");
    advance(&c, RATE_RISES, 1, 50);
    ok(c.most == 200, "only the last rises count");
    advance(&c, RATE_RISES, 1, 0);
    ok(c.least > 0 && c.least <= 100, "the rate falls when the counter stops");
    advance(&c, RATE_RISES, 1, 0);
    ok(c.least == 0, "and ends at 0");
    c.count = 10;
    advance(&c, 3, 1, 5);
    ok(c.least == 20 && c.most == 20, "a counter that was set back is new");
}

static void
test_pause(void)
{
    struct rate_meter m = {0};

    rate_meter_take(&m, NS_PER_S, 0);
    rate_meter_take(&m, 2 * NS_PER_S, 10);
    rate_meter_pause(&m);
    ok(rate_meter_get(&m, 60 * NS_PER_S) == 10, "a pause keeps the rate");
    rate_meter_take(&m, 61 * NS_PER_S, 20);
    rate_meter_take(&m, 62 * NS_PER_S, 50);
    ok(rate_meter_get(&m, 62 * NS_PER_S) == 20, "and does not count later");
}

static void
test_window(void)
{
    struct rate_window w = {0};
    uint64_t count = 0;

    for (int64_t s = 1; s <= 30; s++) {
        count += s <= 20 ? 1000 : 10;
        rate_window_take(&w, s * NS_PER_S, count);
    }
    ok(rate_window_get(&w, 30 * NS_PER_S, count) == 10,
       "a window forgets an earlier speed");
}

static void
test_texts(void)
{
    static const struct {
        double rate;
        const char *text;
    } cases[] = {{0, "0"},     {0.0213, "0.021"},  {0.4, "0.40"}, {3.46, "3.5"},
                 {9.99, "10"}, {431100, "431.1k"}, {NAN, "-"}};
    char text[32];

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        is_str(rate_text(text, cases[i].rate), cases[i].text, cases[i].text);
    is_int(rate_decimals(62, 1), 1, "a column keeps its least decimals");
}

int
main(void)
{
    test_seldom();
    test_often();
    test_pause();
    test_window();
    test_texts();
    return done();
}
