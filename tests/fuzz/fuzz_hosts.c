/* SPDX-License-Identifier: Apache-2.0 */
/* Host files: whatever is in them, what comes out can be given to ssh. */
#include "base/err.h"
#include "base/mem.h"
#include "hosts/launch/hosts.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const unsigned char *data, size_t n);

static void
check_host(const struct hosts *h, size_t i)
{
    const struct host *host = &h->v[i];
    char address[HOST_MAX_NAME + 1];

    if (hosts_check_name(host->name, NULL) != 0 || host->name[0] == '-' ||
        host->slots < 1 || host->max_slots < host->slots)
        abort();
    if (json_integer_value(json_object_get(h->index, host->name)) !=
        (json_int_t)i) /* none is there twice */
        abort();
    host_address(address, host->name);
    if (!*address || *address == '-' || strpbrk(address, "@[] ;$`\n"))
        abort();
}

/* All slots can be dealt out, and no more. */
static void
check(const struct hosts *h)
{
    uint32_t n = 0, *at = mem_alloc(h->n_max_slots, sizeof *at);

    for (size_t i = 0; i < h->n; i++) {
        check_host(h, i);
        n += h->v[i].slots;
    }
    if (n != h->n_slots || n > HOSTS_MAX_SLOTS || h->n_max_slots < n)
        abort();
    if (at && hosts_deal(h, h->n_max_slots, at, NULL) == 0)
        for (uint32_t i = 0; i < h->n_max_slots; i++)
            if (at[i] >= h->n)
                abort();
    if (hosts_deal(h, h->n_max_slots + 1, at, NULL) == 0)
        abort();
    mem_free(at);
}

int
LLVMFuzzerTestOneInput(const unsigned char *data, size_t n)
{
    struct hosts file = HOSTS_INIT, list = HOSTS_INIT;
    char *text = mem_alloc(n + 1, 1);
    struct err err = ERR_INIT;

    if (!text)
        return 0;
    memcpy(text, data, n);
    (void)hosts_parse_text(&file, "hosts", text, n, &err);
    check(&file);
    err_clear(&err);
    (void)hosts_parse_list(&list, text, &err);
    check(&list);
    hosts_release(&file);
    hosts_release(&list);
    mem_free(text);
    return 0;
}
