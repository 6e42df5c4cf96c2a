/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/invite/roster.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/str.h"
#include "net/io/auth.h"
#include "net/wire/msg_joiner.h"

#include <string.h>

void
roster_release(struct roster *r)
{
    if (r->invitation)
        explicit_bzero(r->invitation, r->n_invitations * sizeof *r->invitation);
    if (r->joiner)
        explicit_bzero(r->joiner, r->n_joiners * sizeof *r->joiner);
    mem_free(r->invitation);
    mem_free(r->joiner);
    *r = (struct roster){0};
}

/* ---- invitations --------------------------------------------------------- */

int
roster_invite(struct roster *r, int64_t expires, uint32_t uses,
              struct invitation *to, struct err *err)
{
    struct roster_invitation *all;
    uint32_t n = r->n_invitations;

    if (n == ROSTER_MAX)
        return err_set(err, ERR_FAIL, "a run has at most %d invitations",
                       ROSTER_MAX);
    *to = (struct invitation){.at = r->advertised, .number = n + 1};
    if (rng_secret(to->secret, sizeof to->secret) != 0)
        return err_errno(err, "random numbers for an invitation");
    all = mem_resize(r->invitation, n, n + 1, sizeof *all);
    if (!all)
        return err_nomem(err);
    all[n] = (struct roster_invitation){.expires = expires, .uses = uses};
    memcpy(all[n].secret, to->secret, sizeof to->secret);
    r->invitation = all;
    r->n_invitations++;
    return 0;
}

struct roster_invitation *
roster_find_invitation(const struct roster *r, uint32_t number)
{
    return number >= 1 && number <= r->n_invitations
               ? &r->invitation[number - 1]
               : NULL;
}

const char *
roster_get_obstacle(const struct roster_invitation *v, int64_t now)
{
    if (v->is_revoked)
        return "revoked";
    if (v->expires > 0 && now >= v->expires)
        return "expired";
    return v->uses > 0 && v->used >= v->uses ? "used up" : NULL;
}

/* ---- joiners ------------------------------------------------------------- */

struct roster_joiner *
roster_find_joiner(const struct roster *r, uint32_t number)
{
    for (uint32_t i = 0; i < r->n_joiners; i++)
        if (r->joiner[i].number == number)
            return &r->joiner[i];
    return NULL;
}

static struct roster_joiner *
add_joiner(struct roster *r, struct err *err)
{
    struct roster_joiner *all;
    uint32_t n = r->n_joiners;

    if (n == ROSTER_MAX || r->last_joiner == UINT32_MAX) {
        err_set(err, ERR_SYS, "a run has at most %d joiners", ROSTER_MAX);
        return NULL;
    }
    all = mem_resize(r->joiner, n, n + 1, sizeof *all);
    if (!all) {
        err_nomem(err);
        return NULL;
    }
    all[n] = (struct roster_joiner){.number = ++r->last_joiner};
    r->joiner = all;
    r->n_joiners++;
    return &all[n];
}

const uint8_t *
roster_find_key(const struct roster *r, uint32_t rank, uint32_t life,
                int64_t now, bool *is_barred)
{
    const struct roster_invitation *v =
        rank == WIRE_INVITED_RANK ? roster_find_invitation(r, life) : NULL;
    const struct roster_joiner *j =
        rank == WIRE_JOINER_RANK ? roster_find_joiner(r, life) : NULL;

    *is_barred = v ? roster_get_obstacle(v, now) != NULL : j && j->is_revoked;
    return v ? v->secret : j ? j->key : NULL;
}

struct roster_joiner *
roster_enrol(struct roster *r, uint32_t invitation,
             const uint8_t key[JOIN_KEY_BYTES], const char *host, int64_t now,
             struct err *err)
{
    struct roster_invitation *v = roster_find_invitation(r, invitation);
    const char *obstacle = v ? roster_get_obstacle(v, now) : "unknown";
    struct roster_joiner *j;

    for (uint32_t i = 0; i < r->n_joiners; i++)
        if (r->joiner[i].invitation == invitation &&
            auth_is_equal(r->joiner[i].key, key))
            return &r->joiner[i];
    if (!v || obstacle) {
        err_set(err, ERR_PROTO, ROSTER_INVITATION "%u is %s", invitation,
                obstacle);
        return NULL;
    }
    j = add_joiner(r, err);
    if (!j)
        return NULL;
    j->invitation = invitation;
    memcpy(j->key, key, sizeof j->key);
    str_printf(j->host, sizeof j->host, "%s", *host ? host : "?");
    v->used++;
    return j;
}

void
roster_forget(struct roster *r, const struct roster_joiner *j)
{
    size_t i = (size_t)(j - r->joiner);

    r->n_joiners--;
    memmove(&r->joiner[i], &r->joiner[i + 1], (r->n_joiners - i) * sizeof *j);
    explicit_bzero(&r->joiner[r->n_joiners], sizeof *j);
}

/* ---- revocation ---------------------------------------------------------- */

/* Returns the 3 of "joiner3" or "joiner3@laptop"; 0 if the name is another. */
static uint32_t
get_number(const char *name, const char *kind)
{
    size_t n = strlen(kind);
    char digits[16];
    uint64_t number;

    if (strncmp(name, kind, n) != 0 ||
        !str_printf(digits, sizeof digits, "%.*s", (int)strcspn(name + n, "@"),
                    name + n) ||
        !str_u64(digits, &number) || number > UINT32_MAX)
        return 0;
    return (uint32_t)number;
}

int
roster_revoke(struct roster *r, const char *name, uint32_t *invitation,
              struct err *err)
{
    struct roster_joiner *one =
        roster_find_joiner(r, get_number(name, ROSTER_JOINER));
    struct roster_invitation *v;

    *invitation = one ? one->invitation : get_number(name, ROSTER_INVITATION);
    v = roster_find_invitation(r, *invitation);
    if (!v)
        return err_set(err, ERR_USAGE,
                       "\"%.80s\" is no joiner and no invitation of this run; "
                       "\"status\" lists their names",
                       name);
    v->is_revoked = true;
    for (uint32_t i = 0; i < r->n_joiners; i++) {
        struct roster_joiner *j = &r->joiner[i];

        if (one ? j == one : j->invitation == *invitation)
            j->is_revoked = true;
    }
    return 0;
}
