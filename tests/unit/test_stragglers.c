/* SPDX-License-Identifier: Apache-2.0 */
/* Which recorded runs count as having waited for random stragglers. */
#include "study/experiment/stragglers.h"
#include "tap.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define WORKERS 4
#define IN_TURN                                                                \
    "0:steps(50,10,10,10);1:steps(10,50,10,10);2:steps(10,10,50,10);"          \
    "3:steps(10,10,10,50)"

static const struct scene {
    const char *name, *speeds;
    unsigned rounds;
    const char *keys;
    double waited, expected;
} scenes[] = {
    {"each is late in turn", IN_TURN, 100, "", 0.7, 0.6},
    {"the measured waiting is the limit", IN_TURN, 100, "", 0.3, 0.3},
    {"the run has hardly waited", IN_TURN, 100, "", 0.1, 0},
    {"the run is short", IN_TURN, 30, "", 0.7, 0},
    {"a step has several mini-batches", IN_TURN, 100, ",\"steps\":2", 0.7, 0},
    {"one is always slow", "all:lognormal(10,0.05);0:90", 100, "", 0.7, 0},
    {"one is slow for long periods", "all:10;0:periodic(10,3,6000,0.5)", 800,
     "", 0.7, 0},
    {"all are late together", "all:steps(10,10,90)", 100, "", 0.7, 0},
    {"iterations are tiny", "all:lognormal(0.1,1)", 100, "", 0.7, 0},
};

/* Returns the waiting that is found, 0 for none, or NAN after a failure. */
static double
find_waiting(const struct scene *s)
{
    char path[] = "stragglers-XXXXXX";
    int fd = mkstemp(path);
    FILE *to = fd >= 0 ? fdopen(fd, "w") : NULL;
    int64_t now[WORKERS] = {0};
    struct speeds speeds;
    struct stragglers late;
    double found = NAN;

    if (!to)
        return NAN;
    if (speeds_parse(&speeds, WORKERS, s->speeds, 1, NULL) == 0) {
        for (unsigned k = 0; k < s->rounds * WORKERS; k++) {
            unsigned rank = k % WORKERS;
            int64_t ns = speed_next(&speeds.worker[rank], now[rank]);

            now[rank] += ns;
            fprintf(to,
                    "{\"t\":%u,\"event\":\"push\",\"rank\":%u,\"iteration\":%u,"
                    "\"data\":0,\"compute\":%f%s}\n",
                    k, rank, k / WORKERS + 1, (double)ns / 1e9, s->keys);
        }
        speeds_release(&speeds);
        found = 0;
    }
    fclose(to);
    if (stragglers_find(&late, path, s->waited)) {
        found = late.waiting;
        profile_release(&late.profile);
    }
    unlink(path);
    return found;
}

int
main(void)
{
    for (size_t i = 0; i < sizeof scenes / sizeof *scenes; i++) {
        double found = find_waiting(&scenes[i]);

        ok(fabs(found - scenes[i].expected) < 0.001, "%s: %.3f", scenes[i].name,
           found);
    }
    return done();
}
