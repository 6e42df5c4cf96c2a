/* SPDX-License-Identifier: Apache-2.0 */
#include "data/fetch/url_name.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define MAX_BYTES 200

/* The byte that "%20" at p stands for; 0: none that a name may have. */
static char
coded_byte(const char *p)
{
    char digits[3] = "";
    unsigned long byte;

    if (*p != '%' || !isxdigit((unsigned char)p[1]) ||
        !isxdigit((unsigned char)p[2]))
        return 0;
    memcpy(digits, p + 1, 2);
    byte = strtoul(digits, NULL, 16);
    return byte < ' ' || byte == 0x7f || byte == '/' ? 0 : (char)byte;
}

/* What is not UTF-8 without its codes keeps them: no job could name it. */
static void
decode(char *name, const char *coded, size_t n)
{
    char *to = name;

    for (const char *p = coded; p < coded + n; to++) {
        char byte = coded_byte(p);

        *to = byte ? byte : *p;
        p += byte ? 3 : 1;
    }
    *to = '\0';
    if (text_check_utf8(name, strlen(name), "", NULL) != 0) {
        memcpy(name, coded, n);
        name[n] = '\0';
    }
}

char *
url_name(const char *url, struct err *err)
{
    const char *host = strstr(url, "://") + 3;
    size_t length = strcspn(host, "?#");
    const char *slash = memrchr(host, '/', length);
    size_t n = slash ? (size_t)(host + length - slash) - 1 : 0;
    char name[MAX_BYTES + 1] = "", *copy;

    if (n > 0 && n <= MAX_BYTES)
        decode(name, slash + 1, n);
    if (!*name || *name == '.') {
        err_set(err, ERR_USAGE,
                "\"%.300s\": expected an address with the name of a file", url);
        return NULL;
    }
    copy = mem_strdup(name);
    if (!copy)
        err_nomem(err);
    return copy;
}
