/* SPDX-License-Identifier: Apache-2.0 */
/* A message is the key of the codec (u64), then the encoded difference. */
#include "net/codec/copy.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "net/codec/impl.h"

#define KEY sizeof(uint64_t) /* bytes */

struct copy_sender {
    size_t first, n;
    struct copy *copies; /* all that have references, the newest first */
    uint64_t last_id;
    float *difference;
    uint32_t *room; /* [n_room], as in struct codec_memory */
    size_t n_room;
};

/* ---- both ends ---- */

size_t
copy_bound(const struct codec *c, size_t first, size_t n)
{
    return KEY + codec_bound(c, first, n);
}

static int
reserve(uint8_t **message, size_t *cap, size_t n_bytes, struct err *err)
{
    uint8_t *more;

    if (*message && n_bytes <= *cap)
        return 0;
    more = mem_alloc(n_bytes, 1);
    if (!more)
        return err_nomem(err);
    mem_free(*message);
    *message = more;
    *cap = n_bytes;
    return 0;
}

static int
apply(const struct codec *c, size_t first, size_t n, const uint8_t *message,
      size_t n_bytes, float *decoded, float *copy, struct err *err)
{
    struct part_range p;
    uint64_t key;

    if (n_bytes < KEY)
        return err_set(err, ERR_PROTO, "a difference of %zu bytes", n_bytes);
    memcpy(&key, message, KEY);
    if (codec_decode(c, key, first, n, message + KEY, n_bytes - KEY, decoded,
                     err) != 0)
        return -1;
    for (size_t i = 0; codec_next_range(c, &i, first, first + n, &p);) {
        size_t at = p.at - first;

        if (p.exact)
            memcpy(copy + at, decoded + at, p.n * sizeof *copy);
        else
            vec_add(copy + at, decoded + at, p.n);
    }
    return 0;
}

/* ---- the sender ---- */

struct copy_sender *
copy_sender_new(size_t first, size_t n, struct err *err)
{
    struct copy_sender *s = mem_alloc(1, sizeof *s);

    if (s)
        *s = (struct copy_sender){.first = first, .n = n};
    else
        err_nomem(err);
    return s;
}

void
copy_sender_free(struct copy_sender *s)
{
    if (!s)
        return;
    if (s->copies)
        s->copies->link = NULL;
    mem_free(s->difference);
    mem_free(s->room);
    mem_free(s);
}

struct copy *
copy_ref(struct copy *c)
{
    c->refs++;
    return c;
}

void
copy_unref(struct copy *c)
{
    if (!c || --c->refs > 0)
        return;
    if (c->link)
        *c->link = c->next;
    if (c->next)
        c->next->link = c->link;
    mem_free(c->v);
    mem_free(c->message);
    mem_free(c);
}

static struct copy *
find(const struct copy_sender *s, uint64_t parent, const struct codec *c,
     uint64_t version)
{
    struct copy *x = s->copies;

    while (x && (x->parent != parent || x->codec != c || x->version != version))
        x = x->next;
    return x;
}

/* Returns a reference to a copy that may be overwritten: `old`, if nobody else
 * needs it. */
static struct copy *
claim(struct copy_sender *s, struct copy *old, struct err *err)
{
    struct copy *x;

    if (old && old->refs == 1)
        return copy_ref(old);
    x = mem_alloc(1, sizeof *x);
    if (!x || vec_need(&x->v, s->n, err) != 0) {
        mem_free(x);
        err_nomem(err);
        return NULL;
    }
    x->next = s->copies;
    x->link = &s->copies;
    if (x->next)
        x->next->link = &x->next;
    s->copies = x;
    return copy_ref(x);
}

static int
reserve_room(struct copy_sender *s, size_t n, struct err *err)
{
    if (n <= s->n_room)
        return 0;
    mem_free(s->room);
    s->room = mem_alloc(n, sizeof *s->room);
    s->n_room = s->room ? n : 0;
    return s->room ? 0 : err_nomem(err);
}

/* Makes x the successor of `old`, which may be the same. */
static int
encode(struct copy_sender *s, const struct copy *old, struct copy *x,
       const struct codec *c, uint64_t key, const float *v, struct err *err)
{
    struct codec_memory memory = {.is_difference = true};
    struct part_range p;

    if (vec_need(&s->difference, s->n, err) != 0 ||
        reserve_room(s, codec_count_room(c), err) != 0 ||
        reserve(&x->message, &x->cap, copy_bound(c, s->first, s->n), err) != 0)
        return -1;
    for (size_t i = 0;
         codec_next_range(c, &i, s->first, s->first + s->n, &p);) {
        size_t at = p.at - s->first;

        if (p.exact)
            memcpy(s->difference + at, v + at, p.n * sizeof *v);
        else
            vec_sub(s->difference + at, v + at, old->v + at, p.n);
    }
    memory.room = s->room;
    memcpy(x->message, &key, KEY);
    x->n_bytes = KEY + codec_encode(c, &memory, key, s->first, s->n,
                                    s->difference, x->message + KEY);
    if (x != old)
        memcpy(x->v, old->v, s->n * sizeof *v);
    return apply(c, s->first, s->n, x->message, x->n_bytes, s->difference, x->v,
                 err);
}

static struct copy *
make(struct copy_sender *s, struct copy *old, const struct codec *c,
     uint64_t version, const float *v, struct err *err)
{
    struct copy *x = claim(s, old, err);

    if (!x)
        return NULL;
    if (!c) {
        memcpy(x->v, v, s->n * sizeof *v);
        x->n_bytes = 0;
    } else if (encode(s, old, x, c, version, v, err) != 0) {
        copy_unref(x);
        return NULL;
    }
    x->parent = c ? old->id : 0;
    x->id = ++s->last_id;
    x->version = version;
    x->codec = c;
    return x;
}

int
copy_send(struct copy_sender *s, struct copy **copy, const struct codec *c,
          uint64_t version, const float *v, struct err *err)
{
    struct copy *old = *copy, *x;

    if (!old)
        c = NULL;
    x = find(s, c ? old->id : 0, c, version);
    x = x ? copy_ref(x) : make(s, old, c, version, v, err);
    if (!x)
        return -1;
    copy_unref(old);
    *copy = x;
    return 0;
}

/* ---- the receiver ---- */

void
copy_receiver_release(struct copy_receiver *r)
{
    mem_free(r->message);
    mem_free(r->decoded);
    *r = (struct copy_receiver){.first = r->first, .n = r->n};
}

void *
copy_receiver_place(struct copy_receiver *r, const struct codec *c,
                    size_t n_bytes, struct err *err)
{
    size_t most = copy_bound(c, r->first, r->n);

    if (n_bytes > most) {
        err_set(err, ERR_PROTO,
                "a difference of %zu bytes, expected at most %zu", n_bytes,
                most);
        return NULL;
    }
    return reserve(&r->message, &r->cap, most, err) == 0 ? r->message : NULL;
}

int
copy_receive(struct copy_receiver *r, const struct codec *c, size_t n_bytes,
             float *copy, struct err *err)
{
    if (vec_need(&r->decoded, r->n, err) != 0)
        return -1;
    return apply(c, r->first, r->n, r->message, n_bytes, r->decoded, copy, err);
}
