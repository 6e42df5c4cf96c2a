/* SPDX-License-Identifier: Apache-2.0 */
/* Reports how far each push was from its update. */
#include "base/buf.h"
#include "live/coordinator/coordinator_impl.h"

void
liars_describe_commit(const struct trained_model *m)
{
    struct buf list = BUF_INIT(JSON_MAX_BYTES);
    size_t n;
    const struct store_vote *v = store_get_votes(m->ledger.store, &n);

    for (size_t i = 0; i < n; i++)
        if (v[i].rank < JOB_MAX_WORKERS)
            buf_addf(&list, "%s[%u,%.4g]", list.len ? "," : "[", v[i].rank,
                     v[i].suspicion);
    if (list.len > 0) {
        buf_adds(&list, "]");
        events_json(m->c.events, "suspicion", list.bad ? "null" : list.data);
    }
    buf_release(&list);
}
