/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/chat_template.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/text.h"
#include "data/text/kind.h"

#include <string.h>

#define SUFFIX  ".jinja"
#define DEFAULT "chat_template" SUFFIX
#define FURTHER "additional_chat_templates" /* a folder */

/* Appends a file to the list; the template's name has n bytes. */
static int
add_file(json_t *list, const char *dir, const char *file, const char *name,
         size_t n, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char *path = fs_join(dir, file);
    int r = path ? text_read(path, &text, err) : err_nomem(err);

    if (r == 0)
        r = text_check_utf8(text.data, text.len, path, err);
    if (r == 0 &&
        json_array_append_new(list, json_pack("{s:s%, s:s}", "name", name, n,
                                              "template",
                                              text.len ? text.data : "")) != 0)
        r = err_nomem(err);
    buf_release(&text);
    mem_free(path);
    return r;
}

static int
add_further(json_t *list, const char *dir, struct err *err)
{
    char *path = fs_join(dir, FURTHER), **names = NULL;
    size_t n = 0;
    int r = path ? 0 : err_nomem(err);

    if (path && fs_is_dir(path))
        r = fs_list(path, &names, &n, err);
    for (size_t i = 0; r == 0 && i < n; i++) {
        const char *dot = strrchr(names[i], '.');

        if (dot && names[i][0] != '.' && !strcmp(dot, SUFFIX))
            r = add_file(list, path, names[i], names[i],
                         (size_t)(dot - names[i]), err);
    }
    fs_names_free(names, n);
    mem_free(path);
    return r;
}

int
chat_template_keep(const char *dir, json_t *setting, json_t *to,
                   struct err *err)
{
    const bool has_default = fs_has(dir, DEFAULT);
    json_t *list = json_array();
    int r = list ? 0 : err_nomem(err);

    if (r == 0 && has_default)
        r = add_file(list, dir, DEFAULT, "default", strlen("default"), err);
    if (r == 0)
        r = add_further(list, dir, err);
    if (has_default && json_array_size(list) == 1)
        setting = json_object_get(json_array_get(list, 0), "template");
    else if (json_array_size(list) > 0)
        setting = list;
    if (r == 0 && json_is_object(to) &&
        (json_is_string(setting) || json_is_array(setting)) &&
        json_object_set(to, TOKENIZER_CHAT, setting) != 0)
        r = err_nomem(err);
    json_decref(list);
    return r;
}
