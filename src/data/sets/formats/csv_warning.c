/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/formats/csv_warning.h"

#include "base/buf.h"
#include "base/mem.h"
#include "base/os/shell.h"
#include "base/str.h"
#include "data/table/words.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define MAX_OF_KIND 4

void
csv_warn(struct csv_warnings *w, enum warning_kind kind, const char *fmt, ...)
{
    char text[STR_SHOWN] = "there are more columns like these";
    char shown[STR_SHOWN];
    size_t n_before = w->n[kind]++;
    va_list ap;

    if (n_before > MAX_OF_KIND)
        return;
    va_start(ap, fmt);
    if (n_before < MAX_OF_KIND)
        (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    (void)json_array_append_new(w->list, json_text(str_show(shown, text)));
}

static const char *
write_option(char to[OPTION_CHARS], const char *key, const char *value)
{
    char word[OPTION_CHARS], text[OPTION_CHARS], *quoted;

    (void)str_printf(word, sizeof word, "data.%s=%s", key, value);
    quoted = str_quote(word);
    (void)str_printf(text, sizeof text, "--set %s", quoted ? quoted : word);
    mem_free(quoted);
    return str_escape(to, OPTION_CHARS, text, strlen(text));
}

const char *
csv_missing_option(char to[OPTION_CHARS], const struct words *known,
                   const char *word)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    json_t *list = json_array();
    /* --set takes a value that begins like this for JSON. */
    bool is_plain = known->n == 0 && !strchr("[{\"", *word);

    for (size_t i = 0; i < known->n; i++)
        (void)json_array_append_new(list, json_text(known->text[i]));
    (void)json_array_append_new(list, json_text(word));
    if (!is_plain && list && json_dump(list, 0, &text, NULL) == 0)
        word = text.data;
    write_option(to, "missing", word);
    json_decref(list);
    buf_release(&text);
    return to;
}

const char *
csv_column_option(char to[OPTION_CHARS], const char *name, const char *value)
{
    char key[OPTION_CHARS];

    (void)str_printf(key, sizeof key, "columns.%s", name);
    return write_option(to, key, value);
}
