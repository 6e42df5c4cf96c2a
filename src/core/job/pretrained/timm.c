/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/pretrained/timm.h"

#include "base/mem.h"

#include <string.h>

/* The jobs have the names of timm's architectures. */
static const char *const jobs[] = {"resnet18", "resnet50", NULL};
static const char *const models[] = {"hf:timm/resnet18.a1_in1k",
                                     "hf:timm/resnet50.a1_in1k"};

bool
timm_is_model(const struct pretrained *p)
{
    return json_object_get(p->config.root, "architecture") != NULL;
}

const char *
timm_find_job(const struct pretrained *p, struct err *err)
{
    const struct jcur config = jcur_root(&p->config);
    int i = 0;

    return jcur_enum_or(&config, "architecture", jobs, &i, err) == 0 ? jobs[i]
                                                                     : NULL;
}

const char *
timm_find_model(const char *job)
{
    for (size_t i = 0; i < ARRAY_LEN(models); i++)
        if (!strcmp(job, jobs[i]))
            return models[i];
    return NULL;
}

/* Older files have the two keys at the top. */
json_t *
timm_read_normalize(const struct pretrained *p)
{
    const json_t *inner = json_object_get(p->config.root, "pretrained_cfg");
    const json_t *of = inner ? inner : p->config.root;

    return json_pack("{s:O, s:O}", "mean", json_object_get(of, "mean"), "std",
                     json_object_get(of, "std"));
}
