/* SPDX-License-Identifier: Apache-2.0 */
/* The regular expressions that cut a text into words; the only user of PCRE2.
 */
#ifndef EBSP_DATA_TEXT_PIPELINE_PATTERN_H
#define EBSP_DATA_TEXT_PIPELINE_PATTERN_H

#include <stddef.h>

struct err;
struct pattern;
struct pattern_search;

/* Compiles an expression of a tokenizer.json, which is written for Oniguruma.
 * ERR_CONFIG names a construct that may mean something else to PCRE2, or that
 * looks at the text before a match. */
struct pattern *pattern_new(const char *regex, struct err *err);
/* Matches the longest of these n > 0 texts. */
struct pattern *pattern_new_literals(const char *const *literal, size_t n,
                                     struct err *err);
void pattern_free(struct pattern *p);

/* The working memory of one thread, for any pattern; NULL: out of memory. */
struct pattern_search *pattern_search_new(void);
void pattern_search_free(struct pattern_search *s);

/* The bytes from `start` to `end` match.  If both are equal, nothing matches
 * that begins before them. */
struct pattern_match {
    size_t start, end;
};
/* Finds the first match in n bytes of valid UTF-8.  Unless `is_last`, the text
 * goes on, and the search stops where that could make a difference. */
int pattern_find(const struct pattern *p, struct pattern_search *s,
                 const char *text, size_t n, bool is_last,
                 struct pattern_match *match, struct err *err);

#endif
