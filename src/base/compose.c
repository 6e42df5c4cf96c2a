/* SPDX-License-Identifier: Apache-2.0 */
#include "base/compose.h"

#include "base/fs.h"
#include "base/mem.h"

#include <string.h>
#include <uninorm.h>
#include <unistr.h>

/* Compositions above U+FFFF are left out, because stored data sets were hashed
 * without them.  That is also where newer versions of Unicode add theirs. */
#define LAST_COMPOSED 0xffff

/* ---- text ---------------------------------------------------------------- */

/* This is not u8_normalize, which also sorts marks and replaces characters such
 * as the ohm sign: that would change the hashes of stored data sets, and the
 * names of classes and columns in stored models. */
char *
compose_text(const char *text)
{
    const uint8_t *from = (const uint8_t *)text, *end = from + strlen(text);
    uint8_t *composed = mem_alloc(strlen(text) + 1, 1), *to = composed;
    uint8_t *last = NULL; /* the previous character, if it was valid UTF-8 */
    ucs4_t previous = 0;

    while (composed && from < end) {
        ucs4_t c = 0, both;
        int n = u8_mbtoucr(&c, from, (size_t)(end - from));

        if (n < 0) {
            *to++ = *from++;
            last = NULL;
            continue;
        }
        from += n;
        both = last && n > 1 ? uc_composition(previous, c) : 0;
        if (both != 0 && both <= LAST_COMPOSED) {
            c = both;
            to = last;
        }
        last = to;
        previous = c;
        to += u8_uctomb(to, c, 4); /* never more bytes than were read */
    }
    return (char *)composed;
}

/* Looks at the first byte of each character.  The lead byte 0xe3 is common in
 * Japanese, so there the two voicing marks are told from the letters. */
bool
compose_is_needed(const char *text, size_t n)
{
    const unsigned char *p = (const unsigned char *)text, *end = p + n;

    for (; p < end; p++)
        if (*p >= 0xcc && *p <= 0xe3 &&
            (*p < 0xce || *p == 0xd9 || *p == 0xe0 || *p == 0xe1 ||
             (*p == 0xe3 && end - p > 2 && p[1] == 0x82 && p[2] >= 0x99)))
            return true;
    return false;
}

/* ---- files --------------------------------------------------------------- */

/* Returns the path of the folder's entry that looks like `name`, or NULL. */
static char *
find_name(const char *folder, const char *name)
{
    char *wanted = compose_text(name), **names = NULL, *found = NULL;
    size_t n = 0;

    if (wanted && fs_list(folder, &names, &n, NULL) == 0)
        for (size_t i = 0; i < n && !found; i++) {
            char *composed = compose_text(names[i]);

            if (composed && strcmp(composed, wanted) == 0)
                found = fs_join(folder, names[i]);
            mem_free(composed);
        }
    fs_names_free(names, n);
    mem_free(wanted);
    return found;
}

char *
compose_find(const char *path)
{
    const char *name = strrchr(path, '/');
    char *parent, *folder, *found;

    if (fs_exists(path))
        return mem_strdup(path);
    if (!name || !name[1])
        return name ? NULL : find_name(".", path);
    parent = mem_printf("%.*s", name > path ? (int)(name - path) : 1, path);
    folder = parent ? compose_find(parent) : NULL;
    found = folder ? find_name(folder, name + 1) : NULL;
    mem_free(folder);
    mem_free(parent);
    return found;
}
