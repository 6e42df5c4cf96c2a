/* SPDX-License-Identifier: Apache-2.0 */
/* No field of a frozen header has moved or changed its size, no constant its
 * value: what was built against it finds everything where it was. */
#include "layout.h"

#include "../unit/tap.h"

static void
compare(const char *version, const struct layout *then,
        const struct layout *now)
{
    for (; then->name; then++, now++) {
        bool is_kept = then->size == LAYOUT_MAY_GROW
                           ? then->offset <= now->offset
                           : then->offset == now->offset;

        if (!ok(is_kept && then->size == now->size, "%s is as in ABI %s",
                then->name, version))
            printf("# was %zu (size %zu), is %zu (size %zu)\n", then->offset,
                   then->size, now->offset, now->size);
    }
}

int
main(void)
{
    compare("1.0", layout_1_0, layout_now);
    compare("1.1", added_1_1, added_1_1_now);
    compare("1.2", added_1_2, added_1_2_now);
    compare("1.3", added_1_3, added_1_3_now);
    compare("1.4", added_1_4, added_1_4_now);
    compare("1.5", added_1_5, added_1_5_now);
    compare("1.6", added_1_6, added_1_6_now);
    compare("1.0", client_layout_1_0, client_layout_now);
    compare("1.1", client_added_1_1, client_added_1_1_now);
    compare("1.2", client_added_1_2, client_added_1_2_now);
    compare("1.3", client_added_1_3, client_added_1_3_now);
    compare("1.4", client_added_1_4, client_added_1_4_now);
    compare("1.5", client_added_1_5, client_added_1_5_now);
    compare("1.6", client_added_1_6, client_added_1_6_now);
    compare("1.7", client_added_1_7, client_added_1_7_now);
    compare("1.9", client_added_1_9, client_added_1_9_now);
    compare("1.10", client_added_1_10, client_added_1_10_now);
    compare("1.11", client_added_1_11, client_added_1_11_now);
    compare("1.12", client_added_1_12, client_added_1_12_now);
    compare("1.13", client_added_1_13, client_added_1_13_now);
    compare("1.14", client_added_1_14, client_added_1_14_now);
    return done();
}
