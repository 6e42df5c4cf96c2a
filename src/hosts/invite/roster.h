/* SPDX-License-Identifier: Apache-2.0 */
/* Who may join a run: its invitations, and the keys of its joiners.  The roster
 * is kept in the run directory, so that it outlasts a coordinator.  Times are
 * seconds since 1970. */
#ifndef EBSP_HOSTS_INVITE_ROSTER_H
#define EBSP_HOSTS_INVITE_ROSTER_H

#include "hosts/invite/invitation.h"
#include "net/wire/msg.h"

#define ROSTER_FILE "joiners.json"
#define ROSTER_MAX  4096 /* invitations, and joiners */

/* The names of invitations and joiners are these words and a number. */
#define ROSTER_INVITATION "invitation"
#define ROSTER_JOINER     "joiner"

struct roster_invitation {
    uint8_t secret[JOIN_KEY_BYTES];
    int64_t expires; /* 0: never */
    uint32_t uses;   /* how many joiners it admits; 0: any number */
    uint32_t used;
    bool is_revoked;
};

struct roster_joiner {
    uint32_t number, invitation;
    uint8_t key[JOIN_KEY_BYTES];
    char host[WIRE_HOST_CAP]; /* as the joiner calls its machine */
    bool is_revoked;
};

/* All zero: empty. */
struct roster {
    struct endpoint listen;               /* an address of this machine */
    struct endpoint advertised;           /* what invitations say */
    struct roster_invitation *invitation; /* [n_invitations], by number - 1 */
    struct roster_joiner *joiner;         /* [n_joiners], oldest first */
    uint32_t n_invitations, n_joiners;
    uint32_t last_joiner; /* the highest number so far */
};

void roster_release(struct roster *r);

/* Makes an invitation with a new secret.  expires, uses: as above. */
int roster_invite(struct roster *r, int64_t expires, uint32_t uses,
                  struct invitation *to, struct err *err);
/* These return NULL for an unknown number.  The result is valid until the next
 * entry is added or forgotten. */
struct roster_invitation *roster_find_invitation(const struct roster *r,
                                                 uint32_t number);
struct roster_joiner *roster_find_joiner(const struct roster *r,
                                         uint32_t number);
/* Returns why the invitation admits nobody: "revoked", "expired" or "used up";
 * NULL if it is valid. */
const char *roster_get_obstacle(const struct roster_invitation *v, int64_t now);
/* Returns the key of the invitation or joiner that a handshake names, or NULL.
 * *is_barred: it admits nobody any more. */
const uint8_t *roster_find_key(const struct roster *r, uint32_t rank,
                               uint32_t life, int64_t now, bool *is_barred);
/* Returns the joiner that has come with this invitation and key, and adds it if
 * it is new.  NULL with ERR_PROTO if the invitation admits nobody. */
struct roster_joiner *roster_enrol(struct roster *r, uint32_t invitation,
                                   const uint8_t key[JOIN_KEY_BYTES],
                                   const char *host, int64_t now,
                                   struct err *err);
/* Removes the joiner, which then needs an invitation again. */
void roster_forget(struct roster *r, const struct roster_joiner *j);
/* Revokes "joiner3", and the invitation that it could come back with; or
 * "invitation2", and all joiners that have come with it.  Sets *invitation to
 * the number of that invitation.  ERR_USAGE for an unknown name. */
int roster_revoke(struct roster *r, const char *name, uint32_t *invitation,
                  struct err *err);

/* ---- roster_file.c ------------------------------------------------------- */

/* Does the run in this directory take joiners? */
bool roster_exists(const char *run);
/* Reads any bytes.  Release the roster also after a failure. */
int roster_parse(struct roster *r, const char *name, const char *text, size_t n,
                 struct err *err);
int roster_load(struct roster *r, const char *run, struct err *err);
/* Replaces the file by one of mode 0600. */
int roster_save(const struct roster *r, const char *run, struct err *err);

#endif
