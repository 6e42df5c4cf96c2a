/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a table. */
#include "fuzz_data.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char path[FUZZ_PATH], json[128];
    int fd = fuzz_file(path, data, size);

    snprintf(json, sizeof json,
             "{\"type\": \"csv\", \"path\": \"%s\", \"rules\": %d}", path,
             size % 4 ? 4 : 1);
    fuzz_open(json);
    close(fd);
    return 0;
}
