/* SPDX-License-Identifier: Apache-2.0 */
#include "net/io/link.h"

#include "base/err.h"
#include "base/number.h"
#include "base/str.h"

#include <string.h>
#include <strings.h>

#define NS_PER_MS    1e6
#define NS_PER_S     1e9
#define BUCKET       (10 * LINK_SEGMENT)
#define FAST_BEHIND  (3 * LINK_SEGMENT) /* three duplicate ACKs */
#define MIN_RTO_NS   INT64_C(200000000)
#define MAX_LOSSES   4 /* of one segment */
#define MAX_DELAY_MS 2000
#define MIN_RATE     1e3 /* bytes/s: a segment in 1.5 s */
#define MAX_RATE     1.25e11
#define MAX_LOSS     50 /* percent */

/* ---- text ---------------------------------------------------------------- */

/* Percent, with or without the sign. */
static bool
read_percent(const char *text, double *v)
{
    size_t n = strlen(text);

    return number_real(text, n - (n > 0 && text[n - 1] == '%'), NUMBER_BARE, v,
                       NULL);
}

/* Bytes per second. */
static bool
read_rate(const char *text, double *v)
{
    static const struct {
        const char *name;
        double bytes_per_s;
    } units[] = {{"kbit/s", 125}, {"mbit/s", 125e3}, {"gbit/s", 125e6},
                 {"kbit", 125},   {"mbit", 125e3},   {"gbit", 125e6},
                 {"kbps", 125},   {"mbps", 125e3},   {"gbps", 125e6},
                 {"", 125e3}};
    size_t n = strlen(text), i = 0, len;

    while ((len = strlen(units[i].name)) > n ||
           strcasecmp(text + n - len, units[i].name) != 0)
        i++;
    if (!number_real(text, n - len, NUMBER_BARE, v, NULL))
        return false;
    *v *= units[i].bytes_per_s;
    return true;
}

static int
read_key(struct link_spec *to, const char *key, const char *value,
         struct err *err)
{
    double v = 0;

    if (!strcmp(key, "delay")) {
        if (!number_real(value, strlen(value), NUMBER_MS, &v, NULL) ||
            !(v >= 0 && v <= MAX_DELAY_MS))
            return err_set(err, ERR_USAGE,
                           "delay=%.40s: expected 0 to %d milliseconds", value,
                           MAX_DELAY_MS);
        to->delay_ns = (int64_t)(v * NS_PER_MS);
        return 0;
    }
    if (!strcmp(key, "rate")) {
        if (!read_rate(value, &v) || !(v >= MIN_RATE && v <= MAX_RATE))
            return err_set(err, ERR_USAGE,
                           "rate=%.40s: expected 8kbit to 1000gbit, for "
                           "example 100mbit",
                           value);
        to->bytes_per_s = v;
        return 0;
    }
    if (!strcmp(key, "loss")) {
        if (!read_percent(value, &v) || !(v >= 0 && v <= MAX_LOSS))
            return err_set(err, ERR_USAGE,
                           "loss=%.40s: expected 0 to %d percent", value,
                           MAX_LOSS);
        to->loss = v / 100;
        return 0;
    }
    return err_set(err, ERR_USAGE,
                   "\"%.40s\": expected delay=MS, rate=MBIT or loss=PERCENT",
                   key);
}

int
link_parse(struct link_spec *to, const char *text, struct err *err)
{
    *to = (struct link_spec){0};
    if (!strcmp(text, "none"))
        return 0;
    for (;;) {
        size_t n = strcspn(text, ",");
        char one[64], *eq;

        if (!str_printf(one, sizeof one, "%.*s", (int)(n < 64 ? n : 64), text))
            return err_set(err, ERR_USAGE, "\"%.40s\" is too long", text);
        eq = strchr(one, '=');
        if (!eq)
            return err_set(err, ERR_USAGE,
                           "\"%s\": expected delay=MS, rate=MBIT, loss=PERCENT "
                           "or none",
                           one);
        *eq = '\0';
        if (read_key(to, one, eq + 1, err) != 0)
            return -1;
        if (!text[n])
            return 0;
        text += n + 1;
    }
}

bool
link_is_none(const struct link_spec *s)
{
    return !s->delay_ns && !(s->bytes_per_s > 0) && !(s->loss > 0);
}

/* ---- time ---------------------------------------------------------------- */

void
link_init(struct link *l, const struct link_spec *s, uint64_t seed,
          uint64_t stream)
{
    *l = (struct link){.spec = *s};
    rng_init_key(&l->rng, seed, RNG_LINK, stream, 0);
}

/* Takes n bytes from the bucket and returns when they leave.  The bucket holds
 * what `depth` of time refills, so its level is stored as the time at which it
 * would be full. */
static int64_t
get_departure(struct link *l, size_t n, int64_t now_ns)
{
    double per_byte = NS_PER_S / l->spec.bytes_per_s;
    int64_t depth = (int64_t)((double)BUCKET * per_byte);

    if (l->full_ns < now_ns)
        l->full_ns = now_ns;
    l->full_ns += (int64_t)((double)n * per_byte);
    return l->full_ns - depth > now_ns ? l->full_ns - depth : now_ns;
}

/* Returns how much later a segment arrives because of losses. */
static int64_t
get_loss_delay(struct link *l, size_t behind)
{
    int64_t trip = 2 * l->spec.delay_ns, rto = MIN_RTO_NS + trip, late = 0;

    for (int i = 0; i < MAX_LOSSES && rng_unit(&l->rng) < l->spec.loss; i++) {
        if (i == 0 && behind >= FAST_BEHIND) {
            late += trip;
        } else {
            late += rto;
            rto *= 2;
        }
    }
    return late;
}

int64_t
link_pass(struct link *l, size_t n, size_t behind, int64_t now_ns)
{
    int64_t t = now_ns;

    if (l->spec.bytes_per_s > 0)
        t = get_departure(l, n, now_ns);
    t += l->spec.delay_ns;
    if (l->spec.loss > 0)
        t += get_loss_delay(l, behind);
    if (t < l->last_ns)
        t = l->last_ns;
    l->last_ns = t;
    return t;
}
