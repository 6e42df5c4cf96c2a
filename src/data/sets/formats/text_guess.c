/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/formats/text_guess.h"

#include "base/buf.h"
#include "base/fs.h"
#include "base/mem.h"
#include "data/sets/archive.h"
#include "data/sets/formats/photo_walk.h"
#include "data/sets/formats/text_records.h"
#include "data/table/charset.h"
#include "data/table/foreign.h"

#include <ctype.h>
#include <string.h>

#define HEAD       ((size_t)64 << 10) /* bytes that are looked at */
#define MAX_FILES  255                /* that are looked at */
#define MIN_SPACES 3                  /* of a sentence */

/* Photos may each have a file of labels beside them.  An even stride could meet
 * only those, so a large prime scatters the sample (Knuth's multiplicative
 * hash). */
static bool
has_few_photos(const char *folder)
{
    struct text_files f = {0};
    size_t n_photos = 0, n_others = 0;

    if (text_files_list(&f, folder, DATA_RULES_NEWEST, NULL) == 0)
        for (size_t i = 0; i < f.n && i < MAX_FILES; i++) {
            const struct text_file *one = &f.file[i * 2654435761U % f.n];

            if (one->stray)
                continue;
            if (photo_walk_is_photo(one->path, one->name, DATA_RULES_NEWEST))
                n_photos++;
            else
                n_others++;
        }
    text_files_release(&f);
    return n_others > 4 * n_photos;
}

static bool
has_many_digits(const char *text)
{
    size_t n_digits = 0, n = 0;

    for (const unsigned char *p = (const unsigned char *)text; *p; p++) {
        n_digits += isdigit(*p) != 0;
        n += !isspace(*p);
    }
    return n > 0 && 4 * n_digits >= n;
}

/* True if most lines have the separator as often as the line before. */
static bool
has_columns(const char *text, char separator)
{
    size_t n_lines = 0, n_alike = 0, before = 0, count = 0;
    bool is_quoted = false;

    for (const char *p = text; *p; p++) {
        is_quoted ^= *p == '"';
        count += !is_quoted && *p == separator;
        if (is_quoted || strchr("\r\n", *p) || !strchr("\r\n", p[1]))
            continue;
        n_alike += count > 0 && count == before;
        n_lines++;
        before = count;
        count = 0;
    }
    return n_alike > 0 && 4 * n_alike >= 3 * (n_lines - 1);
}

static bool
is_table(const char *text)
{
    for (const char *separator = "\t,;|"; *separator; separator++)
        if (has_columns(text, *separator))
            return true;
    return has_many_digits(text);
}

/* JSON that has only numbers and single words is a table. */
static bool
has_sentence(const char *json)
{
    bool is_in_string = false;
    size_t n_spaces = 0;

    for (const char *p = json; *p && n_spaces < MIN_SPACES; p++) {
        if (*p == '\\' && p[1]) {
            p++;
        } else if (*p == '"') {
            is_in_string = !is_in_string;
            n_spaces = 0;
        } else {
            n_spaces += is_in_string && *p == ' ';
        }
    }
    return n_spaces == MIN_SPACES || strstr(json, "\"text\"") ||
           strstr(json, "\"role\"");
}

static bool
begins_as_text(const char *head, size_t n, const char *encoding,
               const char *path)
{
    const struct foreign *f = foreign_find(head, n);
    struct buf text = BUF_INIT(4 * HEAD);
    struct charset charset = {.name = encoding};
    size_t used;
    bool is;

    if ((f && !foreign_is_text(f)) || charset_is_binary(&charset, head, n))
        return false;
    (void)charset_decode(&charset, head, n, n < HEAD, &used, &text);
    if (text.len == 0)
        is = n == used; /* it is empty, and not undecodable */
    else if (text_has_records(text.data, text.len))
        is = has_sentence(text.data);
    else if (text_is_named_json(path, false))
        is = text_is_named_json(path, true) || has_sentence(text.data);
    else
        is = !is_table(text.data);
    charset_release(&charset);
    buf_release(&text);
    return is;
}

bool
text_guess(const char *path, const char *encoding)
{
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    struct input *in;
    char *head;
    size_t n;
    bool is;

    if (fs_is_dir(path))
        return has_few_photos(path);
    if (strcasestr(name, ".csv") || strcasestr(name, ".tsv"))
        return false;
    in = input_open(path, INPUT_GZIP, NULL);
    head = mem_alloc(HEAD, 1);
    is = in && head && input_read_some(in, head, HEAD, &n, NULL) == 0 &&
         begins_as_text(head, n, encoding, path);
    input_close(in);
    mem_free(head);
    return is;
}

bool
text_guess_lines(const char *path)
{
    struct input *in = input_open(path, INPUT_GZIP, NULL);
    char *piece = mem_alloc(HEAD, 1), last = 0, next = 0;
    bool is_in_first = true;
    size_t n = HEAD;

    while (in && piece && !next && n > 0 &&
           input_read_some(in, piece, HEAD, &n, NULL) == 0)
        for (size_t i = 0; i < n && !next; i++) {
            is_in_first &= piece[i] != '\n';
            if (!isspace((unsigned char)piece[i]))
                *(is_in_first ? &last : &next) = piece[i];
        }
    input_close(in);
    mem_free(piece);
    return last == '}' && next == '{';
}
