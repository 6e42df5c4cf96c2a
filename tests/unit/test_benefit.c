/* SPDX-License-Identifier: Apache-2.0 */
/* The reason that the last lines give for a worker that has computed little. */
#include "tap.h"

#include "base/err.h"
#include "base/json.h"
#include "base/str.h"
#include "cmd/session_benefit.h"

#define IS_LATE "because it has taken part for only"
#define IS_SLOW "because a sample has taken it"

struct worker {
    int steps, samples;
    double computing_s, present_s;
};

/* Worker 0 makes 100 steps in 100 s, and needs 0.05 s for a sample. */
static bool
says(const char *reason, struct worker w)
{
    struct err err = ERR_INIT;
    struct json_doc doc;
    struct benefit b;
    char summary[512], said[512] = "";
    FILE *to = fmemopen(said, sizeof said, "w");

    str_printf(summary, sizeof summary,
               "{\"per_worker\": [{\"rank\": 0, \"iterations\": 100, "
               "\"samples\": 1000, \"seconds\": {\"compute\": 50}, "
               "\"present_seconds\": 100}, {\"rank\": 1, \"iterations\": %d, "
               "\"samples\": %d, \"seconds\": {\"compute\": %g}, "
               "\"present_seconds\": %g}]}",
               w.steps, w.samples, w.computing_s, w.present_s);
    if (!to || json_doc_parse(&doc, "summary", summary, strlen(summary), &err))
        abort();
    b = benefit_find(&doc);
    benefit_print(to, &b, "the run");
    fclose(to);
    json_doc_release(&doc);
    return strstr(said, reason);
}

int
main(void)
{
    ok(says("the training was over", (struct worker){}),
       "a worker has never entered");
    ok(says(IS_LATE " 10s of 1m40s", (struct worker){10, 50, 2.5, 10}),
       "one has entered for the last steps");
    ok(says(IS_LATE, (struct worker){3, 15, 60, 70}),
       "its few steps were very long, and took most of the time");
    ok(!says(IS_LATE, (struct worker){3, 15, 1, 95}),
       "one that was there nearly all the time is not late");
    ok(says(IS_SLOW, (struct worker){70, 70, 35, 70}),
       "nor is a slow one that has made most steps");
    ok(says(IS_SLOW " 20 times", (struct worker){16, 80, 80, 80}),
       "where work is dealt, a slow one misses most steps in any case");
    return done();
}
