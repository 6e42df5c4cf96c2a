/* SPDX-License-Identifier: Apache-2.0 */
#include "data/formats/photo_split.h"

#include "base/mem.h"

#include <ctype.h>
#include <stdbool.h>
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

enum photo_split
photo_split_find(const char *name)
{
    for (const char *at = name; *at && *at != '/'; at++) {
        if (at > name && !is_border(at))
            continue;
        for (size_t i = 0; i < ARRAY_LEN(words); i++) {
            size_t n = strlen(words[i].word);

            if (!strncasecmp(at, words[i].word, n) && ends_word(at + n))
                return words[i].split;
        }
    }
    return PHOTO_SPLITS;
}
