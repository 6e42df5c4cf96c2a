/* SPDX-License-Identifier: Apache-2.0 */
/* A column has the numbers of one key in one kind of event.  For each number
 * there are several guesses, and the column takes the one that has lately been
 * closest.  So only the noise of the measurements takes room. */
#include "core/rundir/pack/model.h"

#include "base/mem.h"
#include "core/rundir/pack/coder.h"

#include <string.h>

/* Names and ranks beyond these numbers share a place, which only costs room. */
#define SLOTS  1024
#define PROBES 8
#define RANKS  256

#define LONGEST_ROW 200 /* of lines of one kind, as far as they are counted */
#define LENGTH_BITS 7   /* hold the length of a number in bits, 0 to 64 */
#define PLACES_BITS 6
#define TOP_BITS    3 /* behind a number's leading 1; the others are noise */

#define CACHE_BITS 8

enum guess {
    GUESS_ZERO,
    GUESS_COLUMN,      /* the last number of the column */
    GUESS_COLUMN_RANK, /* and the last one with the line's rank */
    GUESS_KEY,         /* the same for the key in any kind of event */
    GUESS_KEY_RANK,
    GUESS_SINCE_PUSH,    /* the time since the rank's push, as in "held" */
    GUESS_SINCE_RELEASE, /* and since its release, most of which it computes */
    GUESS_HELD,          /* for how long the rank was held then */
    GUESS_MOVING,        /* the sum of the line's times for push and pull */
    GUESS_REST,          /* the time since the release less the line's work */
    GUESSES
};

struct history {
    struct pack_number last, of_rank[RANKS];
};

struct column {
    uint32_t error[GUESSES]; /* fading sum of the bits by which each missed */
    struct odds is_guess, is_cached, is_coarse, is_below;
    struct odds slot[1 << CACHE_BITS], places[1 << PLACES_BITS];
    struct odds length[1 << LENGTH_BITS], top[64][1 << TOP_BITS];
};

struct line {
    const char *at, *end; /* the shape behind the last number */
    uint32_t kind;        /* hash of the shape up to its second comma */
    uint32_t row;         /* lines of that kind directly before it */
    const char *key;      /* the last key so far, from its opening quote on */
    uint32_t name;        /* hash of that key */
    uint32_t index;       /* numbers behind that key, or in the inner array */
    uint64_t t, working, moving;
    uint8_t rank;
    bool is_push, is_release;
};

struct pack_model {
    struct coder *coder;
    struct line line;
    struct {
        uint64_t pushed, released, held;
    } rank[RANKS];
    struct pack_number cache[1 << CACHE_BITS];
    /* Each table has the hashes of its entries' names; 0: the slot is free. */
    uint32_t history_names[SLOTS], column_names[SLOTS], shape_names[SLOTS];
    struct history history[SLOTS];
    struct column column[SLOTS];
    struct odds shape[SLOTS][256];
};

struct pack_model *
pack_model_new(struct coder *coder)
{
    struct pack_model *m = mem_alloc(1, sizeof *m);

    if (m)
        m->coder = coder;
    return m;
}

static uint32_t
mix(uint32_t hash, uint32_t value)
{
    hash = (hash + value + 1) * 0x9e3779b1u;
    return hash ^ hash >> 15;
}

static uint32_t
find_slot(uint32_t names[SLOTS], uint32_t name)
{
    for (uint32_t i = 0; i < PROBES; i++) {
        uint32_t slot = (name + i) % SLOTS;

        if (names[slot] == 0)
            names[slot] = name;
        if (names[slot] == name)
            return slot;
    }
    return name % SLOTS;
}

/* ---- the line ------------------------------------------------------------ */

static bool
begins_with(const char *p, const char *end, const char *text)
{
    size_t n = strlen(text);

    return (size_t)(end - p) >= n && memcmp(p, text, n) == 0;
}

/* After as many pushes as there are workers, an add is likely. */
uint8_t
pack_model_code_shape(struct pack_model *m, uint8_t index)
{
    uint32_t slot = find_slot(m->shape_names, mix(m->line.kind, m->line.row));

    return (uint8_t)coder_code_symbol(m->coder, m->shape[slot], 8, index);
}

void
pack_model_begin_line(struct pack_model *m, const char *shape, size_t n)
{
    const char *end = shape + n;
    struct line *l = &m->line;
    uint32_t kind = 0, commas = 0;

    for (const char *p = shape; p < end && (commas += *p == ',') < 2; p++)
        kind = mix(kind, (uint8_t)*p);
    *l = (struct line){
        .at = shape,
        .end = end,
        .kind = kind,
        .row = kind == l->kind ? l->row + (l->row < LONGEST_ROW) : 0,
        .key = end,
        .is_push = begins_with(shape, end, "{\"t\":0,\"event\":\"push\""),
        .is_release = begins_with(shape, end, "{\"t\":0,\"event\":\"release")};
}

/* Moves behind the next number of the shape, and returns a hash that names its
 * place in the line. */
static uint32_t
pass_number(struct line *l)
{
    for (; *l->at != '0'; l->at++) {
        if (*l->at == '{' || *l->at == ',') {
            if (l->at[1] == '"') {
                l->key = l->at + 1;
                l->name = l->index = 0;
            }
        } else if (*l->at == '[') {
            l->index = 0;
        } else if (l->index == 0 && *l->at >= '_') {
            l->name = mix(l->name, (uint8_t)*l->at);
        }
    }
    l->at++;
    return mix(l->name, l->index++);
}

/* Notes the numbers from which other times of the stream follow. */
static void
note_meaning(struct pack_model *m, uint64_t digits)
{
    struct line *l = &m->line;

    if (begins_with(l->key, l->end, "\"t\"")) {
        l->t = digits;
    } else if (begins_with(l->key, l->end, "\"rank\"")) {
        l->rank = (uint8_t)(digits % RANKS);
        if (l->is_push)
            m->rank[l->rank].pushed = l->t;
        if (l->is_release)
            m->rank[l->rank].released = l->t;
    } else if (begins_with(l->key, l->end, "\"held\"")) {
        m->rank[l->rank].held = digits;
    } else if (begins_with(l->key, l->end, "\"data\"") ||
               begins_with(l->key, l->end, "\"compute\"")) {
        l->working += digits;
    } else if (begins_with(l->key, l->end, "\"push") ||
               begins_with(l->key, l->end, "\"pull")) {
        l->moving += digits;
    }
}

/* ---- a number ------------------------------------------------------------ */

static unsigned
count_bits(uint64_t v)
{
    return v ? 64 - (unsigned)__builtin_clzll(v) : 0;
}

static uint64_t
get_distance(uint64_t a, uint64_t b)
{
    return a > b ? a - b : b - a;
}

static bool
is_equal(struct pack_number a, struct pack_number b)
{
    return a.digits == b.digits && a.places == b.places;
}

/* An Elias gamma code whose length and first bits adapt to the column. */
static uint64_t
code_distance(struct coder *coder, struct column *c, uint64_t v)
{
    unsigned n =
        coder_code_symbol(coder, c->length, LENGTH_BITS, count_bits(v));
    unsigned behind, n_top, n_noise;
    uint64_t top;

    if (n == 0 || n > 64) /* only a damaged block has more */
        return 0;
    behind = n - 1;
    n_top = behind < TOP_BITS ? behind : TOP_BITS;
    n_noise = behind - n_top;
    top = coder_code_symbol(coder, c->top[behind], n_top,
                            (uint32_t)(v >> n_noise));
    return UINT64_C(1) << behind | top << n_noise |
           coder_code_noise(coder, n_noise, v);
}

/* Times have nine places, of which a live run uses six. */
static uint64_t
code_digits(struct coder *coder, struct column *c, uint64_t guess,
            uint64_t digits)
{
    uint64_t unit =
        coder_code_bit(coder, &c->is_coarse, digits % 1000 == 0) ? 1000 : 1;
    uint64_t from = guess / unit, to = digits / unit;
    bool is_below = coder_code_bit(coder, &c->is_below, to < from);
    uint64_t distance = code_distance(coder, c, get_distance(from, to));

    return unit * (is_below ? from - distance : from + distance);
}

/* A double that is printed in full, such as a weight, often comes again. */
static bool
is_long(struct pack_number x)
{
    return x.digits >= UINT64_C(1000000000000000) && x.digits % 1000 != 0;
}

static uint32_t
get_cache_slot(struct pack_number x)
{
    return (uint32_t)(x.digits * UINT64_C(0x9e3779b97f4a7c15) >>
                      (64 - CACHE_BITS));
}

static struct pack_number
code_number(struct pack_model *m, struct column *c, struct pack_number guess,
            struct pack_number x)
{
    struct coder *coder = m->coder;
    uint32_t slot = get_cache_slot(x);

    if (coder_code_bit(coder, &c->is_guess, is_equal(x, guess)))
        return guess;
    if (coder_code_bit(coder, &c->is_cached,
                       is_long(x) && is_equal(x, m->cache[slot])))
        return m->cache[coder_code_symbol(coder, c->slot, CACHE_BITS, slot)];
    x.places =
        (uint8_t)coder_code_symbol(coder, c->places, PLACES_BITS, x.places);
    x.digits = code_digits(coder, c, guess.digits, x.digits);
    if (is_long(x))
        m->cache[get_cache_slot(x)] = x;
    return x;
}

static void
make_guesses(const struct pack_model *m, const struct history *column,
             const struct history *key, struct pack_number guess[GUESSES])
{
    const struct line *l = &m->line;
    uint64_t since_release = l->t - m->rank[l->rank].released;

    for (size_t i = 0; i < GUESSES; i++)
        guess[i] = (struct pack_number){.places = column->last.places};
    guess[GUESS_COLUMN] = column->last;
    guess[GUESS_COLUMN_RANK] = column->of_rank[l->rank];
    guess[GUESS_KEY] = key->last;
    guess[GUESS_KEY_RANK] = key->of_rank[l->rank];
    guess[GUESS_SINCE_PUSH].digits = l->t - m->rank[l->rank].pushed;
    guess[GUESS_SINCE_RELEASE].digits = since_release;
    guess[GUESS_HELD].digits = m->rank[l->rank].held;
    guess[GUESS_MOVING].digits = l->moving;
    guess[GUESS_REST].digits = since_release - l->working;
}

struct pack_number
pack_model_code_number(struct pack_model *m, struct pack_number x)
{
    struct line *l = &m->line;
    uint32_t place = pass_number(l), name = mix(place, l->kind);
    struct history *own = &m->history[find_slot(m->history_names, name)];
    struct history *key = &m->history[find_slot(m->history_names, place)];
    /* The first line of a row differs: there the time jumps, and ranks begin
     * again. */
    struct column *c =
        &m->column[find_slot(m->column_names, mix(name, l->row == 0))];
    struct pack_number guess[GUESSES];
    size_t best = 0;

    make_guesses(m, own, key, guess);
    for (size_t i = 1; i < GUESSES; i++)
        if (c->error[i] < c->error[best])
            best = i;
    x = code_number(m, c, guess[best], x);
    for (size_t i = 0; i < GUESSES; i++)
        c->error[i] +=
            64 * count_bits(get_distance(guess[i].digits, x.digits)) -
            c->error[i] / 64;
    own->last = own->of_rank[l->rank] = x;
    key->last = key->of_rank[l->rank] = x;
    note_meaning(m, x.digits);
    return x;
}
