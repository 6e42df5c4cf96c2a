/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/check/overdue.h"

#include "base/clock.h"
#include "base/os/ticker.h"
#include "hosts/launch/remote.h"

#define FIRST_NS clock_limit(TICKER_HOST_S *NS_PER_S)
#define NEXT_NS  clock_limit(TICKER_LINE_S *NS_PER_S)

void
overdue_tell(struct overdue *o, const struct remotes *all, const char *host,
             const char *why)
{
    const struct remote *r = remotes_find(all, host);
    int64_t now_ns = clock_now_ns();

    if (o->since_ns == 0)
        *o = (struct overdue){.since_ns = now_ns, .due_ns = now_ns + FIRST_NS};
    if (r && r->n_progress != o->n_progress) {
        o->n_progress = r->n_progress;
        if (r->n_progress >= TICKER_SHORT_S)
            o->due_ns = now_ns + FIRST_NS;
    }
    if (now_ns < o->due_ns)
        return;
    o->due_ns = now_ns + NEXT_NS;
    remotes_note(all, false, "waiting %.0f s for %s: %s",
                 clock_seconds(now_ns - o->since_ns), host, why);
}
