/* SPDX-License-Identifier: Apache-2.0 */
/* Finds an invitation in a text that has been through mail or chat.  Such
 * programs wrap, quote and encode it, and people write around it. */
#include "hosts/invite/invitation.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"

#include <ctype.h>
#include <string.h>

/* Stands for a gap that may part two words, or may have cut one. */
#define BREAK      '\n'
#define MAX_BREAKS 8 /* in front of the secret */

/* ---- links --------------------------------------------------------------- */

/* The address of a run looks like that of a web page, so it may have become a
 * link: ADDRESS<URL> in mail, <URL|ADDRESS> in Slack, [ADDRESS](URL) in
 * Markdown, or just a URL.  This leaves the address, with blanks for the rest.
 */
static void
remove_links(char *text)
{
    for (char *p = text; (p = strstr(p, "http")); p++) {
        char *from = p, *end = p + strlen("http");
        char *open;

        end += *end == 's';
        if (strncmp(end, "://", 3) != 0)
            continue;
        end += 3;
        if (p > text && p[-1] == '<') {
            end += strcspn(end, "|> ");
        } else if (p - text >= 2 && !strncmp(p - 2, "](", 2)) {
            from = p - 2;
            end += strcspn(end, ") ");
            for (open = from; open > text && !isspace((unsigned char)open[-1]);)
                open--;
            if (*open == '[')
                *open = ' ';
        }
        memset(from, ' ', (size_t)(end - from));
    }
}

/* ---- gaps ---------------------------------------------------------------- */

static bool
is_of_word(char c)
{
    return isascii((unsigned char)c) &&
           (isalnum((unsigned char)c) || strchr(".:%-_[]", c));
}

/* Returns the length of a blank or a line end of HTML, JSON or
 * quoted-printable, or 0. */
static size_t
measure_escape(const char *text)
{
    static const char *const escapes[] = {"&nbsp;", "&gt;", "<br>",  "<wbr>",
                                          "\\n",    "=20",  "=C2=A0"};

    for (size_t i = 0; i < ARRAY_LEN(escapes); i++)
        if (strncmp(text, escapes[i], strlen(escapes[i])) == 0)
            return strlen(escapes[i]);
    return 0;
}

/* Leaves words, with one blank or BREAK between them.  A byte beyond ASCII may
 * belong to a no-break space, or to a character without any width. */
static void
simplify(char *text)
{
    char *to = text, gap = '\0';

    for (size_t n; *text; text += n ? n : 1) {
        n = measure_escape(text);
        if (n > 0 || *text == '\n' || *text == '\r' ||
            !isascii((unsigned char)*text)) {
            gap = BREAK;
        } else if (!is_of_word(*text)) {
            gap = gap ? gap : ' ';
        } else {
            if (gap)
                *to++ = gap;
            *to++ = *text;
            gap = '\0';
        }
    }
    *to = '\0';
}

/* ---- words --------------------------------------------------------------- */

/* Returns what follows if the text begins with the magic word, else NULL. */
static const char *
skip_magic(const char *text)
{
    for (const char *m = INVITATION_MAGIC; *m; m++) {
        bool has_break = *text == BREAK;

        text += has_break;
        if (tolower((unsigned char)*text) == *m)
            text++;
        else if (!has_break || *m != '-') /* a hyphen of Unicode is a break */
            return NULL;
    }
    return *text == ' ' || *text == BREAK ? text + 1 : NULL;
}

struct reader {
    const char *at;
    unsigned parting; /* a bit for each further break; 1: it parts two words */
};

static bool
read_word(struct reader *r, char *to, size_t cap)
{
    size_t n = 0;

    for (; *r->at && *r->at != ' ' && n + 1 < cap; r->at++) {
        bool parts = r->parting & 1;

        if (*r->at != BREAK) {
            to[n++] = *r->at;
            continue;
        }
        r->parting >>= 1;
        if (parts)
            break;
    }
    to[n] = '\0';
    if (*r->at != ' ' && *r->at != BREAK)
        return false;
    r->at++;
    return true;
}

/* The length of the secret is known, so any gap in it has cut it. */
static bool
read_secret(const char *text, uint8_t *secret)
{
    char hex[JOIN_KEY_HEX_CAP] = "";
    bool is_read;

    for (size_t n = 0; *text && n + 1 < sizeof hex; text++)
        if (*text != ' ' && *text != BREAK)
            hex[n++] = *text;
    is_read =
        !isalnum((unsigned char)*text) && join_key_from_hex(secret, hex) == 0;
    explicit_bzero(hex, sizeof hex);
    return is_read;
}

static bool
read_words(struct invitation *to, struct reader r)
{
    char word[ENDPOINT_CAP];
    uint64_t number = 0;
    bool is_read =
        read_word(&r, word, sizeof word) && !strcmp(word, INVITATION_FORMAT) &&
        read_word(&r, word, sizeof word) && endpoint_parse(&to->at, word) &&
        to->at.port != 0 && read_word(&r, word, sizeof word) &&
        str_u64(word, &number) && number > 0 && number <= UINT32_MAX &&
        read_secret(r.at, to->secret);

    to->number = (uint32_t)number;
    explicit_bzero(word, sizeof word); /* a wrong guess reads the secret */
    return is_read;
}

/* Tries the meanings of the breaks, first those in which they have cut words: a
 * part of a port would pass for a whole one. */
static bool
read_behind_magic(struct invitation *to, const char *text)
{
    for (unsigned parting = 0; parting < 1u << MAX_BREAKS; parting++)
        if (read_words(to, (struct reader){text, parting}))
            return true;
    return false;
}

static int
refuse(const char *behind_magic, struct err *err)
{
    size_t n = behind_magic ? strspn(behind_magic, "0123456789") : 0;

    if (!behind_magic)
        return err_set(err, ERR_CONFIG,
                       "expected an invitation, a line that begins with "
                       "\"" INVITATION_MAGIC "\"");
    if (n > 0 && (n != strlen(INVITATION_FORMAT) ||
                  strncmp(behind_magic, INVITATION_FORMAT, n) != 0))
        return err_set(err, ERR_CONFIG,
                       "the invitation is from another version of ebsp; this "
                       "is %s",
                       join_version());
    return err_set(err, ERR_CONFIG,
                   "the invitation is damaged: copy all of its one line");
}

int
invitation_parse(struct invitation *to, const char *bytes, size_t n,
                 struct err *err)
{
    char text[INVITATION_MAX_TEXT + 1] = "";
    const char *last = NULL;
    bool is_found = false;
    size_t len = 0;
    int r;

    for (size_t i = 0; i < n && i < INVITATION_MAX_TEXT; i++)
        if (bytes[i]) /* without zeros, UTF-16 is ASCII */
            text[len++] = bytes[i];
    remove_links(text);
    simplify(text);
    for (const char *p = text; *p && !is_found; p++) {
        const char *rest = skip_magic(p);

        last = rest ? rest : last;
        is_found = rest && read_behind_magic(to, rest);
    }
    r = is_found ? 0 : refuse(last, err);
    explicit_bzero(text, len);
    return r;
}
