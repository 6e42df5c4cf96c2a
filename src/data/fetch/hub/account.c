/* SPDX-License-Identifier: Apache-2.0 */
/* The user's settings for the hub, as constants.py and utils/_auth.py of
 * huggingface_hub read them. */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/subprocess.h"
#include "data/fetch/hub/hub_impl.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define ENDPOINT  "https://huggingface.co"
#define MAX_TOKEN ((size_t)1 << 16) /* bytes */
#define EXPIRING  "hf_oauth_"       /* begins the token of a browser login */

/* The first of two variables that has a value, or NULL.  `older` may be NULL.
 */
static const char *
get_variable(const char *name, const char *older)
{
    const char *value = getenv(name);

    if ((!value || !*value) && older)
        value = getenv(older);
    return value && *value ? value : NULL;
}

static bool
is_true(const char *value)
{
    static const char *const words[] = {"1", "on", "yes", "true"};

    for (size_t i = 0; value && i < ARRAY_LEN(words); i++)
        if (!strcasecmp(value, words[i]))
            return true;
    return false;
}

/* Returns the path that was named, or else `name` in HF_HOME.  NULL: out of
 * memory. */
static char *
find_path(const char *named, const char *name)
{
    const char *home = get_variable("HF_HOME", NULL);
    const char *cache = get_variable("XDG_CACHE_HOME", NULL);
    char *path = named  ? mem_strdup(named)
                 : home ? mem_printf("%s/%s", home, name)
                        : mem_printf("%s/huggingface/%s",
                                     cache ? cache : "~/.cache", name);
    char *full = path ? fs_home(path) : NULL;

    mem_free(path);
    return full;
}

/* White space around a token is left out.  `from` is for messages. */
static int
set_token(struct hub_account *a, const char *text, const char *from,
          struct err *err)
{
    size_t n = 0;

    text += strspn(text, " \t\r\n");
    while (isgraph((unsigned char)text[n]))
        n++;
    if (text[n + strspn(text + n, " \t\r\n")])
        return err_set(err, ERR_CONFIG, "%s has a space or a line break in it",
                       from);
    a->token = n > 0 ? mem_printf("%.*s", (int)n, text) : NULL;
    return a->token || n == 0 ? 0 : err_nomem(err);
}

/* The hub's own command knows its profiles, and renews a token.  The text stays
 * as it is if that fails. */
static bool
ask_hf(struct buf *text)
{
    struct buf said = BUF_INIT(MAX_TOKEN);
    bool has_said =
        subprocess_read((const char *[]){"hf", "auth", "token", NULL}, &said);

    if (has_said) {
        buf_clear(text);
        buf_add(text, said.data, said.len);
    }
    buf_release(&said);
    return has_said;
}

static int
read_token(const char *path, struct buf *text, struct err *err)
{
    if (get_variable("HF_PROFILE", NULL))
        return ask_hf(text) ? 0
                            : err_set(err, ERR_CONFIG,
                                      "\"hf auth token\" gives no token for "
                                      "HF_PROFILE");
    if (fs_exists(path) && fs_read_regular(path, text, err) != 0)
        return -1;
    if (text->len > 0 && strncmp(text->data, EXPIRING, strlen(EXPIRING)) == 0)
        (void)ask_hf(text);
    return 0;
}

/* Public models need no login, so one that cannot be read is no error. */
static int
read_login(struct hub_account *a, void (*say)(const char *text),
           struct err *err)
{
    char *path = find_path(get_variable("HF_TOKEN_PATH", NULL), "token");
    struct buf text = BUF_INIT(MAX_TOKEN);
    struct err why = ERR_INIT;
    int r = path ? read_token(path, &text, &why) : err_nomem(&why);

    if (r == 0 && text.len > 0)
        r = set_token(a, text.data, path, &why);
    if (r != 0 && why.code != ERR_NOMEM) {
        err_wrap(&why, "going on without a login");
        say(why.text);
    }
    a->is_login = a->token;
    buf_release(&text);
    mem_free(path);
    return why.code == ERR_NOMEM ? err_nomem(err) : 0;
}

int
hub_account_read(struct hub_account *a, void (*say)(const char *text),
                 struct err *err)
{
    const char *endpoint = get_variable("HF_ENDPOINT", NULL);
    const char *token = get_variable("HF_TOKEN", "HUGGING_FACE_HUB_TOKEN");
    size_t n;

    *a = (struct hub_account){.is_offline = is_true(get_variable(
                                  "HF_HUB_OFFLINE", "TRANSFORMERS_OFFLINE"))};
    a->cache =
        find_path(get_variable("HF_HUB_CACHE", "HUGGINGFACE_HUB_CACHE"), "hub");
    if (!a->cache)
        return err_nomem(err);
    if (a->is_offline)
        return 0;
    if (!endpoint)
        endpoint = ENDPOINT;
    /* The sums come from there, and the token goes there. */
    if (strncasecmp(endpoint, "https://", 8) != 0)
        return err_set(err, ERR_CONFIG,
                       "HF_ENDPOINT: expected an address with https://");
    for (n = strlen(endpoint); endpoint[n - 1] == '/';)
        n--;
    a->endpoint = mem_printf("%.*s", (int)n, endpoint);
    if (!a->endpoint)
        return err_nomem(err);
    if (token && !get_variable("HF_PROFILE", NULL))
        return set_token(a, token, "HF_TOKEN", err);
    return is_true(getenv("HF_HUB_DISABLE_IMPLICIT_TOKEN"))
               ? 0
               : read_login(a, say, err);
}

void
hub_account_release(struct hub_account *a)
{
    mem_free(a->endpoint);
    mem_free(a->token);
    mem_free(a->cache);
    *a = (struct hub_account){.endpoint = NULL};
}
