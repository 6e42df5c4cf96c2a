/* SPDX-License-Identifier: Apache-2.0 */
/* Numbers as people type them. */
#include "base/number.h"

#include "base/err.h"
#include "base/rng.h"
#include "tap.h"

#include <inttypes.h>
#include <locale.h>
#include <math.h>

/* "value", or "no" and why. */
static const char *
real(const char *text, enum number_unit unit)
{
    static char shown[200];
    const char *why;
    double v;

    if (number_real(text, strlen(text), unit, &v, &why))
        snprintf(shown, sizeof shown, "%.17g", v);
    else
        snprintf(shown, sizeof shown, "no%s", why);
    return shown;
}

static const char *
whole(const char *text)
{
    static char shown[200];
    const char *why;
    int64_t v;

    if (number_i64(text, strlen(text), &v, &why))
        snprintf(shown, sizeof shown, "%" PRId64, v);
    else
        snprintf(shown, sizeof shown, "no%s", why);
    return shown;
}

#define COMMA "no: ambiguous comma: write it like 1000 or like 1.0"
#define POINT "no: ambiguous point: write it like 1000 or like 1"
#define UNIT  "no: no unit that is known here"

static void
reals(void)
{
    static const struct {
        const char *text, *is;
    } t[] = {
        {".5", "0.5"},
        {"5.", "5"},
        {"+1", "1"},
        {"-1.5", "-1.5"},
        {"1e-3", "0.001"},
        {"2.5E+2", "250"},
        {"007", "7"},
        {"0x1F", "31"},
        {" 5 ", "5"},
        {"0", "0"},
        {"-0.0", "-0"},
        {"1_000", "1000"},
        {"1.5k", "1500"},
        {"2 M", "2000000"},
        /* decimal commas */
        {"0,5", "0.5"},
        {",5", "0.5"},
        {"100,5", "100.5"},
        {"0,500", "0.5"},
        {"1234,567", "1234.567"},
        {"1.234,5", "1234.5"},
        {"1 234,567", "1234.567"},
        {"1,5e3", "1500"},
        /* marks between thousands */
        {"1,234.5", "1234.5"},
        {"1,234,567", "1234567"},
        {"1.234.567", "1234567"},
        {"1'234'567.5", "1234567.5"},
        {"1\xe2\x80\xaf"
         "000",
         "1000"},
        {"1\xc2\xa0"
         "000\xc2\xa0",
         "1000"},
        /* dashes of word processors */
        {"\xe2\x88\x92"
         "1",
         "-1"},
        {"1e\xe2\x80\x93"
         "3",
         "0.001"},
        /* what it cannot be */
        {"1,000", COMMA},
        {"12,345", COMMA},
        {"1,000e3", COMMA},
        {"inf", "no: it must be finite"},
        {"-Infinity", "no: it must be finite"},
        {"1e999", "no: it must be finite"},
        {"nan", "no"},
        {"", "no"},
        {" ", "no"},
        {".", "no"},
        {"-", "no"},
        {"5,", "no"},
        {"--1", "no"},
        {"1-2", UNIT},
        {"1e", UNIT},
        {"5 apples", UNIT},
        {"50%", UNIT},
        {"1,2,3", "no"},
        {"1,23,456", "no"},
        {"1.2.3", "no"},
        {"0,123,456", "no"},
        {"1,234.5,6", "no"},
        {"1 00", "no"},
        {"1__0", "no"},
        {"_1", "no"},
        {"1_", "no"},
        {"0x", UNIT},
        {"0x1g", "no"},
        {"abc", "no"},
    };

    for (size_t i = 0; i < sizeof t / sizeof *t; i++)
        is_str(real(t[i].text, NUMBER_PLAIN), t[i].is, t[i].text);
}

static void
with_units(void)
{
    is_str(real("90%", NUMBER_SHARE), "0.90000000000000002", "90%");
    is_str(real("0,5 %", NUMBER_SHARE), "0.0050000000000000001", "0,5 %");
    is_str(real("90", NUMBER_SECONDS), "90", "90 seconds");
    is_str(real("1.5h", NUMBER_SECONDS), "5400", "1.5h");
    is_str(real("2m", NUMBER_SECONDS), "120", "2m");
    is_str(real("200 ms", NUMBER_SECONDS), "0.20000000000000001", "200 ms");
    is_str(real("2M", NUMBER_SECONDS), UNIT, "millions of seconds");
    is_str(real("20", NUMBER_MS), "20", "20 milliseconds");
    is_str(real("20ms", NUMBER_MS), "20", "20ms");
    is_str(real("1.5s", NUMBER_MS), "1500", "1.5s");
}

static void
wholes(void)
{
    uint64_t v = 0;

    is_str(whole("64"), "64", "64");
    is_str(whole("4.0"), "4", "4.0");
    is_str(whole("1e3"), "1000", "1e3");
    is_str(whole("1.5k"), "1500", "1.5k");
    is_str(whole("10000e-2"), "100", "10000e-2");
    is_str(whole("1,000,000"), "1000000", "1,000,000");
    is_str(whole("-9223372036854775808"), "-9223372036854775808", "the least");
    is_str(whole("9223372036854775807"), "9223372036854775807", "the most");
    is_str(whole("9223372036854775808"), "no", "one more");
    is_str(whole("4.5"), "no", "4.5");
    is_str(whole("1e-3"), "no", "1e-3");
    is_str(whole("1,000"), COMMA, "1,000");
    is_str(whole("1.000"), POINT, "1.000");
    is_str(whole("1e99999999999"), "no", "a large exponent");
    ok(number_u64("18446744073709551615", 20, &v, NULL) && v == UINT64_MAX,
       "64 bits");
    ok(!number_u64("18446744073709551616", 20, &v, NULL), "and no more");
    ok(!number_u64("-1", 2, &v, NULL), "no sign where there is none");
    ok(number_u64("-0", 2, &v, NULL) && v == 0, "but for zero");
}

static const char *
range_error(const char *text, enum number_unit unit, double min, double max)
{
    static struct err err;
    double v;

    err = (struct err)ERR_INIT;
    return number_get_real(text, unit, min, max, &v, &err) == 0 ? "" : err.text;
}

static void
ranges(void)
{
    struct err err = ERR_INIT;
    uint64_t v;
    double d;

    is_int(number_get_count("1,000", 1, 64, &v, &err), -1, "a count in doubt");
    is_str(err.text,
           "expected 1 to 64, got \"1,000\": ambiguous comma: write it like "
           "1000 or like 1.0",
           "says what and why");
    is_str(range_error("90", NUMBER_PLAIN, 0, 1), "expected 0 to 1, got \"90\"",
           "90 is no share");
    ok(number_get_real("90%", NUMBER_PLAIN, 0, 1, &d, NULL) == 0 && d == 0.9,
       "but 90%% is");
    is_str(range_error("x", NUMBER_SECONDS, 1, INFINITY),
           "expected a number of seconds of at least 1, got \"x\"", "seconds");
    is_str(range_error("0", NUMBER_MS, 1, 5),
           "expected 1 to 5 milliseconds, got \"0\"", "milliseconds");
}

/* What programs print is read bit for bit, and so is the same with a comma. */
static void
same_bits(void)
{
    struct rng rng;
    int n_points = 0, n_commas = 0, n_thousands = 0;

    rng_init(&rng, tap_seed(1));
    for (int k = 0; k < 5000; k++) {
        double want =
            rng_normal(&rng) * pow(10, (double)rng_below(&rng, 40) - 20);
        uint64_t whole = rng_u64(&rng) >> rng_below(&rng, 44), v = 0;
        char text[64], grouped[64], digits[32], *point;
        size_t len = 0, n;
        const char *why;
        double got = 0;

        /* half of them as short as people write them */
        snprintf(text, sizeof text, "%.*g", k % 2 ? 17 : 7, want);
        want = strtod(text, NULL);
        n_points += number_real(text, strlen(text), NUMBER_PLAIN, &got, NULL) &&
                    got == want;
        point = strchr(text, '.');
        if (point)
            *point = ',';
        /* 1,234 is refused */
        n_commas += number_real(text, strlen(text), NUMBER_PLAIN, &got, &why)
                        ? got == want
                        : *why != '\0';
        n = (size_t)snprintf(digits, sizeof digits, "%" PRIu64, whole);
        for (size_t i = 0; i < n; i++) {
            if (i > 0 && (n - i) % 3 == 0)
                grouped[len++] = '\'';
            grouped[len++] = digits[i];
        }
        n_thousands += number_u64(grouped, len, &v, NULL) && v == whole;
    }
    is_int(n_points, 5000, "with a point");
    is_int(n_commas, 5000, "with a comma");
    is_int(n_thousands, 5000, "with marks between thousands");
}

int
main(void)
{
    reals();
    with_units();
    wholes();
    ranges();
    same_bits();
    if (setlocale(LC_ALL, "de_DE.UTF-8"))
        is_str(real("0.5", NUMBER_PLAIN), "0,5", "in another locale");
    else
        skip("no German locale is installed");
    return done();
}
