/* SPDX-License-Identifier: Apache-2.0 */
/* A folder that stands for the root of a machine.  A test makes it with
 * mkdtemp, and removes it at its end. */
#ifndef EBSP_MADE_UP_ROOT_H
#define EBSP_MADE_UP_ROOT_H

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static char root[] = "/tmp/ebsp-machine-XXXXXX";

/* ROOT/DIR/NAME holds the text. */
static void
put(const char *dir, const char *name, const char *text)
{
    char *folder = mem_printf("%s%s", root, dir);
    char *path = mem_printf("%s/%s", folder, name);
    struct err err = ERR_INIT;

    if (fs_mkdir(folder, true, &err) != 0 ||
        fs_write(path, text, strlen(text), &err) != 0) {
        printf("Bail out! %s\n", err.text);
        exit(1);
    }
    mem_free(path);
    mem_free(folder);
}

static void
start_over(void)
{
    fs_remove(root, NULL);
    fs_mkdir(root, false, NULL);
}

#endif
