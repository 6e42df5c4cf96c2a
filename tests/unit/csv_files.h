/* SPDX-License-Identifier: Apache-2.0 */
/* Writes tables into a temporary folder, and opens them as data sets. */
#ifndef EBSP_TESTS_UNIT_CSV_FILES_H
#define EBSP_TESTS_UNIT_CSV_FILES_H

#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "data/sets/dataset.h"

#include <stdio.h>
#include <string.h>

static char dir[] = "/tmp/ebsp-test-XXXXXX";

static void
put(const char *name, const char *text)
{
    char *path = fs_join(dir, name);

    if (!path || fs_write(path, text, strlen(text), NULL) != 0)
        printf("Bail out! cannot write %s\n", name);
    mem_free(path);
}

/* Opens t.csv with these further keys, by default with the newest rules. */
static struct dataset *
open_set(const char *keys, struct err *err)
{
    char *json =
        mem_printf("{\"type\": \"csv\", \"path\": \"t.csv\"%s%s}", keys,
                   strstr(keys, "rules") ? "" : ", \"rules\": 6");
    struct json_doc doc;
    struct dataset *d = NULL;

    err_clear(err);
    if (json && json_doc_parse(&doc, "j", json, strlen(json), err) == 0) {
        struct jcur root = jcur_root(&doc);

        d = dataset_open(&root, dir, "", 7, err);
        json_doc_release(&doc);
    }
    mem_free(json);
    return d;
}

/* The error of opening t.csv with this text; the folder is left out. */
static const char *
error_of(const char *text, const char *keys)
{
    static char shown[sizeof(((struct err *)0)->text)];
    struct err err = ERR_INIT;
    char *at;

    put("t.csv", text);
    dataset_free(open_set(keys, &err));
    snprintf(shown, sizeof shown, "%s", err.text);
    while ((at = strstr(shown, dir)))
        memmove(at, at + sizeof dir, strlen(at + sizeof dir) + 1);
    return shown;
}

#endif
