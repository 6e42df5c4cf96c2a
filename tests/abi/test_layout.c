/* SPDX-License-Identifier: Apache-2.0 */
/* No field of a frozen header has moved or changed its size, no constant its
 * value: what was built against it finds everything where it was. */
#include "layout.h"

#include "../unit/tap.h"

static void
compare(const struct layout *then, const struct layout *now)
{
    for (; then->name; then++, now++) {
        if (!ok(then->offset == now->offset && then->size == now->size,
                "%s is as in ABI 1.0", then->name))
            printf("# was %zu (size %zu), is %zu (size %zu)\n", then->offset,
                   then->size, now->offset, now->size);
    }
}

int
main(void)
{
    compare(layout_1_0, layout_now);
    compare(client_layout_1_0, client_layout_now);
    return done();
}
