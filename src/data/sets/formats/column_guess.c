/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/formats/column_guess.h"

#include "base/mem.h"
#include "data/sets/formats/columns.h"
#include "data/table/date.h"

#include <ctype.h>
#include <math.h>
#include <string.h>
#include <strings.h>

#define FEW_BAD 3 /* bad cells allowed in a column of numbers */
/* A column with more different words than this is taken for names or the like
 * and ignored, if most of its rows differ. */
#define MANY_WORDS   50
#define MIN_ROWS     5  /* fewest rows to take a column for identifiers */
#define MIN_DISTINCT 20 /* fewer numbers are often all different by chance */
#define MIN_MEASURED 10 /* fewer different numbers may be grades or sizes */
#define MONTH_DAYS   28 /* that every month has */
#define FEW_TEXTS    5  /* different remarks among measurements */
/* How many numbers of a column are compared with each other. */
#define COMPARED_WHOLE     2000
#define COMPARED_FRACTIONS 64

/* ---- cells --------------------------------------------------------------- */

static int
add_word(struct words *to, const struct table_cell *c, struct err *err)
{
    return words_add(to, c->s, c->n, err) < 0 ? -1 : 0;
}

/* Whole numbers may be codes, and so may 008.45. */
static uint32_t
count_compared(const struct column_cells *c)
{
    return !c->has_fractions ||
                   (c->has_leading_zeros && c->rules >= DATA_RULES_FOURTH)
               ? COMPARED_WHOLE
               : COMPARED_FRACTIONS;
}

static int
add_number(struct column_cells *to, const struct table_cell *c, double v,
           uint32_t row, struct err *err)
{
    if (to->n == 1) {
        to->first = v - row;
        to->counts = to->first == 0 || to->first == 1;
    }
    to->counts &= v == to->first + row;
    if (to->n_of[VALUE_NUMBER]++ == 0)
        to->last = to->least = to->greatest = v;
    to->n_rising += v > to->last;
    to->n_falling += v < to->last;
    to->last = v;
    to->least = fmin(to->least, v);
    to->greatest = fmax(to->greatest, v);
    to->n_dotted_months += date_is_dotted_month(c);
    to->has_fractions |= v != floor(v);
    to->has_leading_zeros |=
        c->n > 1 && c->s[0] == '0' && isdigit((unsigned char)c->s[1]);
    if (to->is_label && add_word(&to->words, c, err) != 0)
        return -1;
    if (to->n_compared >= count_compared(to))
        return 0;
    to->n_compared++;
    return add_word(&to->numbers, c, err);
}

static void
add_period(struct column_cells *to, const struct table_cell *c)
{
    const char *end = c->s + c->n;
    double v;

    to->n_seasons += date_is_season(c);
    if (!date_read_period(c, &v))
        return;
    to->n_of[VALUE_YMD]++;
    if (isalpha((unsigned char)*c->s) && end[-3] == '-') {
        int number = 10 * (end[-2] - '0') + (end[-1] - '0');

        if (number >= 1 && number <= 31)
            to->days |= UINT32_C(1) << number;
    }
}

static int
add_text(struct column_cells *to, const struct table_cell *c, uint32_t line,
         struct err *err)
{
    bool is_date[VALUE_TYPES] = {false};
    size_t n_before = to->words.n;
    double v;

    to->counts = false;
    for (int type = VALUE_YMD; type < VALUE_TYPES; type++) {
        is_date[type] = date_read(c, (enum value_type)type, &v);
        to->n_of[type] += is_date[type];
    }
    if (to->rules > DATA_RULES_FIRST)
        add_period(to, c);
    to->n_two_dates += is_date[VALUE_DMY] && is_date[VALUE_MDY];
    if (is_date[VALUE_DMY] && is_date[VALUE_MDY] && !to->doubtful)
        to->doubtful = line;
    if (add_word(&to->words, c, err) != 0)
        return -1;
    if (to->words.n > n_before) {
        to->n_texts++;
        to->n_bounds += value_is_bound(c);
    }
    return 0;
}

int
column_cells_add(struct column_cells *to, const struct table_cell *c,
                 char decimal, uint32_t row, uint32_t line, struct err *err)
{
    double v;

    if (value_is_absent(c, false))
        return 0;
    to->is_infinite |= value_is_infinite(c);
    if (value_is_absent(c, true)) /* a word, if it is a column of words */
        return add_word(&to->words, c, err);
    to->n++;
    return value_read(c, VALUE_NUMBER, decimal, &v)
               ? add_number(to, c, v, row, err)
               : add_text(to, c, line, err);
}

void
column_cells_release(struct column_cells *c)
{
    words_release(&c->words);
    words_release(&c->numbers);
}

/* Estimates how many different numbers the column has.  If those that were
 * compared were mostly different, the others are taken to be so as well. */
static size_t
count_numbers(const struct column_cells *c)
{
    return 2 * c->numbers.n > c->n_compared
               ? c->numbers.n * c->n_of[VALUE_NUMBER] / c->n_compared
               : c->numbers.n;
}

static bool
are_many(const struct column_cells *c, size_t n_different)
{
    return (n_different >= c->n && c->n >= MIN_ROWS) ||
           (n_different > MANY_WORDS && 2 * n_different > c->n);
}

/* ---- names --------------------------------------------------------------- */

/* True if the name ends with one of these words, as "patient_id", "Patient ID"
 * and "PatientId" end with "id", and "paid" does not. */
static bool
ends_with_word(const char *name, const char *const *words)
{
    const unsigned char *s = (const unsigned char *)name;
    size_t end = strlen(name), at;

    while (end > 0 && strchr(". ", s[end - 1]))
        end--;
    for (at = end; at > 0 && (isalpha(s[at - 1]) || s[at - 1] > 127); at--)
        if (at < end && isupper(s[at]) && islower(s[at - 1]))
            break;
    for (; *words; words++)
        if (strlen(*words) == end - at &&
            !strncasecmp(name + at, *words, end - at))
            return true;
    return false;
}

static bool
names_id(const char *name)
{
    static const char *const words[] = {"id", "uid", "userid", "rowid", NULL};

    return ends_with_word(name, words) || !strncasecmp(name, "id_", 3) ||
           !strncasecmp(name, "id ", 3);
}

/* These words also end the names of quantities, such as "Reynolds number". */
static const char *const index_words[] = {"index",  "idx",    "nr",  "no",
                                          "number", "nummer", "key", "row",
                                          "serial", NULL};

/* pandas writes no name above its index, and calls it "Unnamed: 0" when it
 * reads it again. */
static bool
names_index(const char *name)
{
    for (const char *const *word = index_words; *word; word++)
        if (!strcasecmp(name, *word))
            return true;
    return !strncmp(name, "Unnamed: ", 9) || !strcmp(name, "#") || !*name;
}

/* "Lines of code" are a quantity. */
static bool
names_code(const char *name)
{
    static const char *const words[] = {"code",     "zip",        "zipcode",
                                        "postcode", "postalcode", "plz",
                                        "fips",     NULL};

    return ends_with_word(name, words) && !strcasestr(name, "lines");
}

/* ---- codes and identifiers ----------------------------------------------- */

static struct column_guess
ignore(const char *why)
{
    return (struct column_guess){.set = SET_IGNORE, .why = why};
}

static struct column_guess
doubt(int set, const char *text, const char *instead)
{
    return (struct column_guess){.set = set, .doubt = text, .instead = instead};
}

/* True if the numbers lie so close together that measurements would repeat. */
static bool
are_dense(const struct column_cells *c)
{
    double n = c->n_compared;

    return n * n > 10 * (c->greatest - c->least);
}

static bool
are_equally_long(const struct column_cells *c)
{
    return c->least > 0 && floor(log10(c->least)) == floor(log10(c->greatest));
}

/* True if n different values are few enough to be words. */
static bool
are_few(const struct column_cells *c, size_t n)
{
    return !are_many(c, n) && n <= MAX_WORDS / 2;
}

/* For numbers that look like codes, of which n are different. */
static struct column_guess
guess_codes(const struct column_cells *c, size_t n)
{
    if (!are_few(c, n))
        return doubt(VALUE_NUMBER,
                     "seems to hold codes, but so many that they count as "
                     "quantities; to leave them out",
                     "ignore");
    if (n > 2)
        return doubt(SET_WORDS,
                     "seems to hold codes, which count as words; if they are "
                     "quantities",
                     "number");
    return (struct column_guess){.set = VALUE_NUMBER};
}

/* Diagnoses and the classes of libraries have codes such as 008.45. */
static struct column_guess
guess_fractions(const struct column_cells *c, const char *name)
{
    size_t n = count_numbers(c);

    if (c->least < 0 || !(c->has_leading_zeros || names_code(name)))
        return (struct column_guess){.set = VALUE_NUMBER};
    if (c->is_label && (!are_few(c, n) || n <= 2))
        return doubt(VALUE_NUMBER,
                     "seems to hold codes, but is predicted as a quantity; if "
                     "they are classes",
                     "words");
    return guess_codes(c, n);
}

static struct column_guess
guess_whole(const struct column_cells *c, const char *name)
{
    size_t n = count_numbers(c);
    bool repeats = c->numbers.n < c->n_compared;
    bool is_unique = !repeats && n >= MIN_DISTINCT;
    bool is_code = c->has_leading_zeros || names_code(name);
    bool may_be_index = ends_with_word(name, index_words);

    if (c->is_label)
        return (struct column_guess){
            .set = c->has_leading_zeros && 3 * n <= c->n ? SET_WORDS
                                                         : VALUE_NUMBER};
    if ((names_id(name) && (!are_few(c, n) || (!repeats && n >= MIN_ROWS))) ||
        (is_unique && (is_code || names_index(name))) ||
        (is_unique && may_be_index && (are_dense(c) || are_equally_long(c))))
        return ignore("identifies the rows");
    if (is_unique && (c->least == 0 || c->least == 1) &&
        c->greatest - c->least + 1 == (double)n)
        return ignore("numbers the rows");
    if (is_unique &&
        (may_be_index || are_dense(c) || c->n_rising == 0 || c->n_falling == 0))
        return doubt(VALUE_NUMBER,
                     "has another whole number in each row, and is learned "
                     "from; if it is an identifier",
                     "ignore");
    if (names_id(name) && n > 2)
        return doubt(SET_WORDS,
                     "seems to hold identifiers that repeat, which count as "
                     "words; if new rows will have others",
                     "ignore");
    return is_code ? guess_codes(c, n)
                   : (struct column_guess){.set = VALUE_NUMBER};
}

/* ---- any column ---------------------------------------------------------- */

static bool
are_most(const struct column_cells *c, uint32_t n)
{
    return 2 * n > c->n && (c->n - n <= FEW_BAD || c->n - n <= c->n / 10);
}

/* True for measurements among which "<0.5" or "pending" stands, however often.
 * As words they would lose their order, so the user has to decide. */
static bool
has_remarks(const struct column_cells *c)
{
    size_t n = count_numbers(c);

    return n >= MIN_MEASURED && (c->n_bounds == c->n_texts ||
                                 (c->n_texts - c->n_bounds <= FEW_TEXTS &&
                                  (c->has_fractions || n > MANY_WORDS)));
}

/* Seasons up to "2011-12" look like months.  So do days such as "Dec-24", but
 * a column of months seldom spans as many years as a month has days. */
static bool
are_false_months(const struct column_cells *c)
{
    return (are_most(c, c->n_seasons) && c->n_texts > 1) ||
           __builtin_popcount(c->days) >= MONTH_DAYS;
}

static int
guess_type(const struct column_cells *c)
{
    const uint32_t *n = c->n_of;

    if (c->has_leading_zeros && are_most(c, c->n_dotted_months) &&
        c->rules >= DATA_RULES_THIRD)
        return VALUE_YMD;
    if (are_most(c, n[VALUE_NUMBER]))
        return VALUE_NUMBER;
    if (are_false_months(c))
        return SET_WORDS;
    if (are_most(c, n[VALUE_TIME]))
        return VALUE_TIME;
    if (are_most(c, n[VALUE_YMD]))
        return VALUE_YMD;
    if (are_most(c, n[VALUE_DMY]) && n[VALUE_DMY] > n[VALUE_MDY])
        return VALUE_DMY;
    if (are_most(c, n[VALUE_MDY]) && n[VALUE_MDY] > n[VALUE_DMY])
        return VALUE_MDY;
    if (c->n_two_dates > 0 && are_most(c, c->n_two_dates))
        return SET_NOTHING;
    return c->rules > DATA_RULES_FIRST && has_remarks(c) ? VALUE_NUMBER
                                                         : SET_WORDS;
}

struct column_guess
column_guess(const struct column_cells *c, const char *name)
{
    int set = guess_type(c);
    size_t n_words =
        c->words.n + (c->rules == DATA_RULES_FIRST ? c->n_of[VALUE_NUMBER]
                                                   : count_numbers(c));

    if (!c->is_label && c->n == 0)
        return ignore("empty");
    if (!c->is_label && c->counts && c->n >= MIN_ROWS)
        return ignore("counts the rows");
    if (!c->is_label && set == SET_WORDS && are_many(c, n_words))
        return ignore(n_words >= c->n ? "another text in each row"
                                      : "too many different texts");
    if (set == VALUE_NUMBER && !c->has_fractions && c->rules > DATA_RULES_FIRST)
        return guess_whole(c, name);
    if (set == VALUE_NUMBER && c->rules >= DATA_RULES_FOURTH)
        return guess_fractions(c, name);
    return (struct column_guess){.set = set};
}

const char *
column_guess_na(const struct column_cells *c)
{
    static const char *const forms[] = {"NA", "Na", "na"};

    for (size_t k = 0; k < ARRAY_LEN(forms) && c->rules > DATA_RULES_FIRST;
         k++) {
        size_t n = 0;

        for (size_t i = 0; i < c->words.n; i++) {
            const unsigned char *s = (const unsigned char *)c->words.text[i];

            n += c->words.length[i] == 2 && isalpha(s[0]) && isalpha(s[1]) &&
                 !isupper(s[0]) == (k == 2) && !isupper(s[1]) == (k > 0);
        }
        if (2 * n > c->words.n)
            return forms[k];
    }
    return NULL;
}
