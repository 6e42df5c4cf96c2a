/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/invite/invitation.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FORMAT "1"
#define BLANKS " \t\r\n"
#define BOM    "\xef\xbb\xbf" /* editors on Windows begin a file with it */
#define ALNUM  "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

enum word { WORD_MAGIC, WORD_FORMAT, WORD_AT, WORD_NUMBER, WORD_SECRET, WORDS };

/* ---- addresses ----------------------------------------------------------- */

bool
endpoint_parse(struct endpoint *to, const char *text)
{
    bool has_brackets = *text == '[';
    const char *host = text + has_brackets;
    size_t n = strspn(host, has_brackets ? ALNUM ".:%" : ALNUM ".-_");
    const char *rest = host + n;
    uint64_t port = 0;

    if (n == 0 || n >= sizeof to->host ||
        (has_brackets && (*rest++ != ']' || !memchr(host, ':', n))))
        return false;
    if (*rest && (*rest != ':' || !str_u64(rest + 1, &port) || port == 0 ||
                  port > UINT16_MAX))
        return false;
    *to = (struct endpoint){.port = (uint16_t)port};
    memcpy(to->host, host, n);
    return true;
}

const char *
endpoint_format(char to[ENDPOINT_CAP], const struct endpoint *e)
{
    bool is_ipv6 = strchr(e->host, ':');

    snprintf(to, ENDPOINT_CAP, "%s%s%s:%u", is_ipv6 ? "[" : "", e->host,
             is_ipv6 ? "]" : "", (unsigned)e->port);
    return to;
}

/* ---- the line ------------------------------------------------------------ */

void
invitation_format(char to[INVITATION_CAP], const struct invitation *v)
{
    char at[ENDPOINT_CAP], hex[JOIN_KEY_HEX_CAP];

    join_key_to_hex(hex, v->secret);
    snprintf(to, INVITATION_CAP, INVITATION_MAGIC " " FORMAT " %s %u %s\n",
             endpoint_format(at, &v->at), (unsigned)v->number, hex);
    explicit_bzero(hex, sizeof hex);
}

static int
read_words(struct invitation *to, char *line, struct err *err)
{
    const char *word[WORDS + 1];
    char *rest = NULL;
    uint64_t number;

    for (size_t i = 0; i < ARRAY_LEN(word); i++)
        word[i] = strtok_r(i ? NULL : line, BLANKS, &rest);
    if (!word[WORD_MAGIC] || strcmp(word[WORD_MAGIC], INVITATION_MAGIC) != 0)
        return err_set(err, ERR_CONFIG,
                       "expected an invitation, a line that begins with "
                       "\"" INVITATION_MAGIC "\"");
    if (word[WORD_FORMAT] && strcmp(word[WORD_FORMAT], FORMAT) != 0)
        return err_set(err, ERR_CONFIG,
                       "the invitation is from another version of ebsp; this "
                       "is %s",
                       join_version());
    if (!word[WORD_SECRET] || word[WORDS] ||
        !endpoint_parse(&to->at, word[WORD_AT]) || to->at.port == 0 ||
        !str_u64(word[WORD_NUMBER], &number) || number == 0 ||
        number > UINT32_MAX ||
        join_key_from_hex(to->secret, word[WORD_SECRET]) != 0)
        return err_set(err, ERR_CONFIG,
                       "the invitation is damaged: copy all of its one line");
    to->number = (uint32_t)number;
    return 0;
}

int
invitation_parse(struct invitation *to, const char *text, size_t n,
                 struct err *err)
{
    char line[INVITATION_CAP] = "";
    int r;

    if (n > 0 && n < sizeof line && !memchr(text, '\0', n))
        memcpy(line, text, n);
    r = read_words(to, line + (strncmp(line, BOM, 3) == 0 ? 3 : 0), err);
    explicit_bzero(line, sizeof line);
    return r;
}

/* ---- files --------------------------------------------------------------- */

/* Reads byte by byte, because at a terminal nothing follows the line. */
static int
read_line(int fd, char line[INVITATION_CAP], size_t *n)
{
    bool has_word = false;

    for (*n = 0; *n < INVITATION_CAP;) {
        ssize_t got = read(fd, line + *n, 1);

        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0 || (has_word && line[*n] == '\n'))
            return got < 0 ? -1 : 0;
        has_word |= !strchr(BLANKS, line[(*n)++]);
    }
    return 0;
}

int
invitation_load(struct invitation *to, const char *path, struct err *err)
{
    bool is_stdin = strcmp(path, "-") == 0;
    const char *name = is_stdin ? "standard input" : path;
    int fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    char line[INVITATION_CAP];
    size_t n = 0;
    int r = 0;

    if (fd < 0 || read_line(fd, line, &n) != 0)
        r = err_errno(err, "%s", name);
    else if (invitation_parse(to, line, n, err) != 0)
        r = err_wrap(err, "%s", name);
    if (fd >= 0 && !is_stdin)
        close(fd);
    explicit_bzero(line, sizeof line);
    return r;
}

int
invitation_check_target(const char *path, struct err *err)
{
    struct invitation old;
    struct stat st;
    bool is_spare;

    if (stat(path, &st) != 0)
        return 0;
    is_spare = S_ISREG(st.st_mode) &&
               (st.st_size == 0 || invitation_load(&old, path, NULL) == 0);
    explicit_bzero(&old, sizeof old);
    return is_spare ? 0
                    : err_set(err, ERR_USAGE,
                              "%s exists and is no invitation: name another "
                              "file",
                              path);
}

int
invitation_save(const struct invitation *v, const char *path, struct err *err)
{
    char line[INVITATION_CAP];
    int r;

    invitation_format(line, v);
    r = fs_write_secret(path, line, strlen(line), err);
    explicit_bzero(line, sizeof line);
    return r;
}
