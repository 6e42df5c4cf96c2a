/* SPDX-License-Identifier: Apache-2.0 */
/* Waits for the answer to a long request, and shows what the run does for it.
 */
#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/json.h"
#include "base/str.h"
#include "cmd/ctl/ctl.h"
#include "net/io/local.h"

#include <string.h>
#include <unistd.h>

#define LOOK_NS clock_limit(5 * NS_PER_S)

/* Prints the run's waits, and returns the sum of what they have done. */
static double
show_waits(const json_t *status)
{
    const json_t *waits = json_object_get(status, "waits");
    double done = 0;

    for (size_t i = 0; i < json_array_size(waits); i++) {
        const json_t *wait = json_array_get(waits, i);
        const char *text = json_get_text(wait, "text");
        double own = json_get_number(wait, "done");
        char shown[512];

        if (!(own > 0))
            continue;
        str_escape(shown, sizeof shown, text, strlen(text));
        fprintf(stderr, "%s\n", shown);
        done += own;
    }
    return done;
}

/* A run that has removed its socket only fetches files before it answers. */
static bool
has_advanced(const char *socket, double *done)
{
    static const char request[] = "{\"do\":\"status\"}";
    int64_t deadline_ns = clock_now_ns() + LOOK_NS;
    int fd = local_connect(socket, deadline_ns, NULL);
    struct buf answer = BUF_INIT(CTL_MAX_ANSWER);
    struct json_doc doc = {0};
    double before = *done;

    if (fd < 0)
        return access(socket, F_OK) != 0;
    if (local_ask(fd, request, sizeof request - 1, deadline_ns, &answer,
                  NULL) == 0 &&
        json_doc_parse(&doc, "answer", answer.data, answer.len, NULL) == 0)
        *done = show_waits(doc.root);
    close(fd);
    json_doc_release(&doc);
    buf_release(&answer);
    return *done != before;
}

int
ctl_follow(const char *socket, int fd, double idle_s, struct err *err)
{
    int64_t moved_ns = clock_now_ns();
    double done = 0;

    while (!local_has_answer(fd, clock_now_ns() + LOOK_NS))
        if (has_advanced(socket, &done))
            moved_ns = clock_now_ns();
        else if (clock_now_ns() - moved_ns >
                 clock_limit((int64_t)idle_s * NS_PER_S))
            return err_set(err, ERR_SYS,
                           "nothing has advanced for %g s; "
                           "see the log of the run",
                           idle_s);
    return 0;
}
