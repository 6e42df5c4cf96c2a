/* SPDX-License-Identifier: Apache-2.0 */
/* Predictions have the digits that printf gives, in every form. */
#include "apply/predict/print.h"
#include "apply/predict/samples.h"
#include "base/rng.h"
#include "tap.h"

#include <math.h>

/* Is `want` printed for a sample whose only class has this probability? */
static bool
prints(enum print_form form, float probability, const char *want)
{
    struct model_signature m = {
        .n_outputs = 1, .are_classes = true, .are_logits = true};
    struct sample s = {.file = (char[]){"t"}, .kind = PLACE_LINE, .place = 10};
    struct printer p;
    bool same = printer_init(&p, &m, form, 1, NULL) == 0 &&
                printer_answer(&p, &s, &probability, NULL) == 0 &&
                strstr(p.text.data, want);

    if (!same)
        printf("# expected %s", want);
    printer_release(&p);
    return same;
}

static bool
agrees(float v)
{
    char text[80], csv[80], json[80];

    snprintf(text, sizeof text, "t:10: 0 %.2f%%\n", 100 * (double)v);
    snprintf(csv, sizeof csv, "\"t\",10,\"0\",%.6g,\n", (double)v);
    snprintf(
        json, sizeof json,
        "{\"file\":\"t\",\"line\":10,\"class\":0,\"probability\":%.9g%s}\n",
        (double)v, v == 0 || v == 1 ? ".0" : "");
    return prints(PRINT_TEXT, v, text) && prints(PRINT_CSV, v, csv) &&
           prints(PRINT_JSON, v, json);
}

int
main(void)
{
    struct rng rng;
    bool all = true;

    for (int i = 0; all && i <= 1024; i++)
        all = agrees((float)i / 1024);
    ok(all, "0, 1 and ties are rounded as printf does");
    ok(agrees(0.1f) && agrees(nextafterf(0.1f, 0)) &&
           agrees(nextafterf(1, 0)) && agrees(1e-30f),
       "so are numbers next to powers of ten");
    rng_init(&rng, tap_seed(1));
    all = true;
    for (int i = 0; all && i < 10000; i++)
        all = agrees((float)rng_below(&rng, 1000000000) / 1e9f);
    ok(all, "so are random probabilities");
    ok(prints(PRINT_JSON, NAN, ":null}\n"), "JSON has null for NaN");
    return done();
}
