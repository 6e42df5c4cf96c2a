/* SPDX-License-Identifier: Apache-2.0 */
/* The records with which a worker writes a checkpoint on its own: no name in
 * them leaves the folder for such checkpoints. */
#include "base/mem.h"
#include "core/checkpoint/rescue.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Each line is a record. */
int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_t *record = NULL;

    for (size_t at = 0, n; at < size; at += n + 1) {
        const uint8_t *end = memchr(data + at, '\n', size - at);
        char *folder;

        n = end ? (size_t)(end - data) - at : size - at;
        if (rescue_take_record(&record, data + at, n, NULL) != 0)
            continue;
        folder = rescue_get_folder(record, "");
        if (folder &&
            (!folder[1] || folder[1] == '.' || strchr(folder + 1, '/')))
            abort();
        mem_free(folder);
    }
    json_decref(record);
    return 0;
}
