/* SPDX-License-Identifier: Apache-2.0 */
/* How often each token is drawn. */
#include "apply/predict/sampler.h"
#include "base/err.h"
#include "tap.h"

#include <math.h>

#define TOKENS 5
#define DRAWS  20000

/* The standard error of a share is at most 0.0035. */
static void
draws(const char *name, struct sampling how, const double want[TOKENS])
{
    const float score[TOKENS] = {logf(0.1f), logf(0.4f), logf(0.05f),
                                 logf(0.25f), logf(0.2f)};
    double share[TOKENS] = {0};
    struct sampler s;
    int is_right = sampler_init(&s, &how, TOKENS, NULL) == 0;

    for (int i = 0; is_right && i < DRAWS; i++)
        share[sampler_draw(&s, score)] += 1.0 / DRAWS;
    for (int k = 0; k < TOKENS; k++)
        is_right &=
            want[k] == 0 ? share[k] == 0 : fabs(share[k] - want[k]) < 0.015;
    ok(is_right, "%s", name);
    sampler_release(&s);
}

int
main(void)
{
    draws("all tokens", (struct sampling){1, 0, 1, 1},
          (double[]){0.1, 0.4, 0.05, 0.25, 0.2});
    draws("temperature 0", (struct sampling){0, 0, 1, 1},
          (double[]){0, 1, 0, 0, 0});
    draws("temperature 0.5 squares the probabilities",
          (struct sampling){0.5, 0, 1, 1},
          (double[]){0.036, 0.582, 0.009, 0.227, 0.145});
    draws("top-k", (struct sampling){1, 2, 1, 1},
          (double[]){0, 0.615, 0, 0.385, 0});
    draws("top-k above their number", (struct sampling){1, 9, 1, 1},
          (double[]){0.1, 0.4, 0.05, 0.25, 0.2});
    draws("top-p", (struct sampling){1, 0, 0.7, 1},
          (double[]){0, 0.471, 0, 0.294, 0.235});
    draws("top-p of what top-k leaves", (struct sampling){1, 3, 0.7, 1},
          (double[]){0, 0.615, 0, 0.385, 0});
    return done();
}
