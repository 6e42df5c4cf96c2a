/* SPDX-License-Identifier: Apache-2.0 */
#include "base/os/device.h"

#include "base/err.h"
#include "base/str.h"

#include <string.h>

int
device_check_word(const char *word, struct err *err)
{
    const char *end = word + strspn(word, "abcdefghijklmnopqrstuvwxyz_");
    size_t n_digits = *end == ':' ? strspn(end + 1, "0123456789") : 0;
    char shown[80];

    if (end > word && !end[n_digits + (n_digits > 0)] &&
        strlen(word) < DEVICE_CAP && strncmp(word, "gpu", strlen("gpu")) != 0)
        return 0;
    return err_set(err, ERR_CONFIG,
                   "expected " DEVICE_NATIVE " or a device of PyTorch, such as "
                   "cuda, cuda:1, xpu or cpu, got \"%s\"",
                   str_escape(shown, sizeof shown, word, strlen(word)));
}

const char *
device_get_name(const char *word)
{
    return word && *word && strcmp(word, DEVICE_NATIVE) != 0 ? word : NULL;
}

bool
device_is_any_gpu(const char *word)
{
    return word && (!strcmp(word, "cuda") || !strcmp(word, "xpu"));
}

bool
device_is_accelerator(const char *word)
{
    return device_get_name(word) && strncmp(word, "cpu", strlen("cpu")) != 0;
}
