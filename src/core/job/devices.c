/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/devices.h"

#include "base/err.h"
#include "base/json.h"
#include "base/str.h"

static int
read_word(char to[DEVICE_CAP], const struct jcur *root, const char *key,
          struct err *err)
{
    struct jcur at = jcur_key(root, key);
    struct err why = ERR_INIT;
    const char *word = NULL;

    if (jcur_str_or(root, key, &word, err) != 0)
        return -1;
    if (word && device_check_word(word, &why) != 0)
        return jcur_fail(&at, err, "%s", why.text);
    (void)str_printf(to, DEVICE_CAP, "%s", word ? word : "");
    return 0;
}

int
job_devices_read(struct job_devices *d, const struct jcur *root,
                 struct err *err)
{
    if (read_word(d->of_workers, root, "device", err) != 0 ||
        read_word(d->of_evaluations, root, "eval_device", err) != 0)
        return -1;
    return jcur_bool_or(root, "bfloat16", &d->has_bfloat16, err);
}
