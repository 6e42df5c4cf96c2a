/* SPDX-License-Identifier: Apache-2.0 */
#include "base/json/mistake.h"

#include <ctype.h>
#include <string.h>

/* Is this character all of the token that Jansson has refused? */
static bool
is_token(const json_error_t *e, char c)
{
    const char *near = strstr(e->text, " near '");

    return near && near[7] == c && !strcmp(near + 8, "'");
}

static bool
follows_comma(const char *text, size_t at)
{
    while (at > 0 && isspace((unsigned char)text[at - 1]))
        at--;
    return at > 0 && text[at - 1] == ',';
}

const char *
json_name_mistake(const json_error_t *e, const char *text, size_t n)
{
    size_t end = (size_t)e->position;
    char c;

    if (end == 0 || end > n || !is_token(e, text[end - 1]))
        return e->text;
    c = text[end - 1];
    if (c == '#' ||
        (c == '/' && end < n && (text[end] == '/' || text[end] == '*')))
        return "JSON allows no comments; remove this one";
    if ((c == '}' || c == ']') && follows_comma(text, end - 1))
        return "JSON allows no trailing comma; remove the one before this "
               "bracket";
    return e->text;
}
