/* SPDX-License-Identifier: Apache-2.0 */
/* The roster as a file of JSON; ebsp-run(5) describes it. */
#include "hosts/invite/roster.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/str.h"

#include <string.h>

#define FORMAT 1

bool
roster_exists(const char *run)
{
    char *path = fs_join(run, ROSTER_FILE);
    bool exists = path && fs_exists(path);

    mem_free(path);
    return exists;
}

/* ---- reading ------------------------------------------------------------- */

static int
read_u32(const struct jcur *c, const char *key, uint32_t min, uint32_t max,
         uint32_t *to, struct err *err)
{
    int64_t v = 0;
    int r = jcur_int(c, key, min, max, &v, err);

    *to = (uint32_t)v;
    return r;
}

static int
read_key(const struct jcur *c, const char *key, uint8_t *to, struct err *err)
{
    const char *hex = json_string_value(json_object_get(c->v, key));

    if (hex && join_key_from_hex(to, hex) == 0)
        return 0;
    return jcur_fail(c, err, "expected 64 hexadecimal digits as \"%s\"", key);
}

static int
read_endpoint(const struct jcur *c, const char *key, struct endpoint *to,
              struct err *err)
{
    const char *text;

    if (jcur_str(c, key, &text, err) != 0)
        return -1;
    if (!endpoint_parse(to, text) || to->port == 0)
        return jcur_fail(c, err, "expected HOST:PORT as \"%s\"", key);
    return 0;
}

/* Returns zeroed memory for the elements of a list. */
static void *
begin_list(const struct jcur *list, size_t size, uint32_t *n, struct err *err)
{
    size_t len;
    void *v;

    if (jcur_array(list, 0, &len, err) != 0)
        return NULL;
    if (len > ROSTER_MAX) {
        jcur_fail(list, err, "expected at most %d elements", ROSTER_MAX);
        return NULL;
    }
    v = mem_alloc(len, size);
    if (v)
        *n = (uint32_t)len;
    else
        err_nomem(err);
    return v;
}

static int
read_invitations(struct roster *r, const struct jcur *root, struct err *err)
{
    struct jcur list = jcur_key(root, "invitations");

    r->invitation =
        begin_list(&list, sizeof *r->invitation, &r->n_invitations, err);
    if (!r->invitation)
        return -1;
    for (uint32_t i = 0; i < r->n_invitations; i++) {
        struct roster_invitation *v = &r->invitation[i];
        struct jcur at = jcur_at(&list, i);

        if (read_key(&at, "secret", v->secret, err) != 0 ||
            jcur_int(&at, "expires", 0, INT64_MAX, &v->expires, err) != 0 ||
            read_u32(&at, "uses", 0, UINT32_MAX, &v->uses, err) != 0 ||
            read_u32(&at, "used", 0, UINT32_MAX, &v->used, err) != 0 ||
            jcur_bool_or(&at, "revoked", &v->is_revoked, err) != 0)
            return -1;
    }
    return 0;
}

static int
read_joiners(struct roster *r, const struct jcur *root, struct err *err)
{
    struct jcur list = jcur_key(root, "joiners");

    r->joiner = begin_list(&list, sizeof *r->joiner, &r->n_joiners, err);
    if (!r->joiner)
        return -1;
    for (uint32_t i = 0; i < r->n_joiners; i++) {
        struct roster_joiner *j = &r->joiner[i];
        struct jcur at = jcur_at(&list, i);
        const char *host;

        if (read_key(&at, "key", j->key, err) != 0 ||
            read_u32(&at, "number", 1, r->last_joiner, &j->number, err) != 0 ||
            read_u32(&at, "invitation", 1, r->n_invitations, &j->invitation,
                     err) != 0 ||
            jcur_str(&at, "host", &host, err) != 0 ||
            jcur_bool_or(&at, "revoked", &j->is_revoked, err) != 0)
            return -1;
        str_escape(j->host, sizeof j->host, host, strlen(host));
    }
    return 0;
}

static int
read_roster(struct roster *r, const struct jcur *root, struct err *err)
{
    uint32_t format;

    if (!json_is_object(root->v))
        return jcur_fail(root, err, "expected an object");
    if (read_u32(root, "format", FORMAT, FORMAT, &format, err) != 0 ||
        read_endpoint(root, "listen", &r->listen, err) != 0 ||
        read_endpoint(root, "advertised", &r->advertised, err) != 0 ||
        read_u32(root, "last_joiner", 0, UINT32_MAX, &r->last_joiner, err) != 0)
        return -1;
    return read_invitations(r, root, err) == 0 ? read_joiners(r, root, err)
                                               : -1;
}

int
roster_parse(struct roster *r, const char *name, const char *text, size_t n,
             struct err *err)
{
    struct json_doc doc;
    struct jcur root;
    int x;

    *r = (struct roster){0};
    /* The message of the parser could quote a secret. */
    if (json_doc_parse(&doc, name, text, n, NULL) != 0)
        return err_set(err, ERR_CONFIG, "%s is damaged: it is not JSON", name);
    root = jcur_root(&doc);
    x = read_roster(r, &root, err);
    json_doc_release(&doc);
    return x;
}

static void
release_text(struct buf *text)
{
    if (text->data)
        explicit_bzero(text->data, text->len);
    buf_release(text);
}

int
roster_load(struct roster *r, const char *run, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char *path = fs_join(run, ROSTER_FILE);
    int x = path ? fs_read_regular(path, &text, err) : err_nomem(err);

    if (x == 0)
        x = roster_parse(r, path, text.data ? text.data : "", text.len, err);
    release_text(&text);
    mem_free(path);
    return x;
}

/* ---- writing ------------------------------------------------------------- */

static json_t *
pack_key(const uint8_t *key)
{
    char hex[JOIN_KEY_HEX_CAP];
    json_t *v;

    join_key_to_hex(hex, key);
    v = json_string(hex);
    explicit_bzero(hex, sizeof hex);
    return v;
}

static json_t *
pack_invitation(const struct roster_invitation *v)
{
    return json_pack("{s:o, s:I, s:I, s:I, s:b}", "secret", pack_key(v->secret),
                     "expires", (json_int_t)v->expires, "uses",
                     (json_int_t)v->uses, "used", (json_int_t)v->used,
                     "revoked", (int)v->is_revoked);
}

static json_t *
pack_joiner(const struct roster_joiner *j)
{
    return json_pack("{s:I, s:I, s:o, s:o, s:b}", "number",
                     (json_int_t)j->number, "invitation",
                     (json_int_t)j->invitation, "host", json_text(j->host),
                     "key", pack_key(j->key), "revoked", (int)j->is_revoked);
}

int
roster_save(const struct roster *r, const char *run, struct err *err)
{
    char listen[ENDPOINT_CAP], advertised[ENDPOINT_CAP];
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char *path = fs_join(run, ROSTER_FILE);
    json_t *v =
        json_pack("{s:i, s:s, s:s, s:I, s:[], s:[]}", "format", FORMAT,
                  "listen", endpoint_format(listen, &r->listen), "advertised",
                  endpoint_format(advertised, &r->advertised), "last_joiner",
                  (json_int_t)r->last_joiner, "invitations", "joiners");
    int x = path && v ? 0 : -1;

    for (uint32_t i = 0; x == 0 && i < r->n_invitations; i++)
        x = json_array_append_new(json_object_get(v, "invitations"),
                                  pack_invitation(&r->invitation[i]));
    for (uint32_t i = 0; x == 0 && i < r->n_joiners; i++)
        x = json_array_append_new(json_object_get(v, "joiners"),
                                  pack_joiner(&r->joiner[i]));
    x = x == 0 ? json_dump(v, 2, &text, err) : err_nomem(err);
    if (x == 0)
        x = fs_write_secret(path, text.data, text.len, err);
    json_decref(v);
    release_text(&text);
    mem_free(path);
    return x;
}
