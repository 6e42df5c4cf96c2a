/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/formats/photo_split.h"

#include "base/mem.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

static const struct {
    const char *word;
    enum photo_split split;
} words[] = {
    {"train", PHOTO_TRAIN},
    {"training", PHOTO_TRAIN},
    {"trainings", PHOTO_TRAIN},
    {"val", PHOTO_VALIDATION},
    {"valid", PHOTO_VALIDATION},
    {"validate", PHOTO_VALIDATION},
    {"validation", PHOTO_VALIDATION},
    {"dev", PHOTO_VALIDATION},
    {"eval", PHOTO_VALIDATION},
    {"evaluation", PHOTO_VALIDATION},
    {"test", PHOTO_TEST},
    {"testing", PHOTO_TEST},
    {"holdout", PHOTO_TEST},
};

/* Is there a border between two words before `at`, which is not the first
 * character? Capitals begin words, too. */
static bool
is_border(const char *at)
{
    unsigned char before = (unsigned char)at[-1], next = (unsigned char)*at;

    return !isalpha(before) || !isalpha(next) ||
           (islower(before) && isupper(next));
}

/* Some words follow without a border: "trainset", "testdata". */
static bool
ends_word(const char *at)
{
    static const char *const joined[] = {"set", "dat", "image", "img"};

    for (size_t i = 0; i < ARRAY_LEN(joined); i++)
        if (!strncasecmp(at, joined[i], strlen(joined[i])))
            return true;
    return is_border(at);
}

/* Returns the length of the word for a split that begins at `at`, or 0. */
static size_t
match_split(const char *name, const char *at, enum photo_split *split)
{
    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        size_t n = strlen(words[i].word);

        if ((at == name || is_border(at)) &&
            !strncasecmp(at, words[i].word, n) && ends_word(at + n)) {
            *split = words[i].split;
            return n;
        }
    }
    return 0;
}

enum photo_split
photo_split_find(const char *name)
{
    enum photo_split split = PHOTO_SPLITS;

    for (const char *at = name; *at && *at != '/'; at++)
        if (match_split(name, at, &split) > 0)
            break;
    return split;
}

/* Returns the length of a word such as "images" that begins at `at`, or 0. */
static size_t
match_filler(const char *at)
{
    static const char *const fillers[] = {"data",    "daten", "folder",
                                          "image",   "img",   "photo",
                                          "picture", "set",   "split"};

    for (size_t i = 0; i < ARRAY_LEN(fillers); i++) {
        size_t n = strlen(fillers[i]);

        if (!strncasecmp(at, fillers[i], n))
            return n + (at[n] == 's' && is_border(at + n + 1));
    }
    return 0;
}

/* Returns the next letter from `at` on that says more than the split, or the
 * end of the name. */
static const char *
find_telling(const char *name, const char *at)
{
    enum photo_split split;

    while (*at) {
        size_t n = match_split(name, at, &split);

        n = n > 0 ? n : match_filler(at);
        if (n == 0 && (isalpha((unsigned char)*at) || (*at & 0x80)))
            break;
        at += n > 0 ? n : 1;
    }
    return at;
}

bool
photo_split_are_alike(const char *train, const char *held_out)
{
    const char *a = find_telling(train, train);
    const char *b = find_telling(held_out, held_out);

    if (!*b)
        return true;
    while (*a && !strncasecmp(a, b, 1)) {
        a = find_telling(train, a + 1);
        b = find_telling(held_out, b + 1);
    }
    return !*a && !*b;
}
