/* SPDX-License-Identifier: Apache-2.0 */
/* Reads lists and files of hosts as users and schedulers write them. */
#include "hosts/launch/hosts.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "base/text.h"
#include "hosts/launch/expand.h"

#include <ctype.h>
#include <string.h>

#define MAX_PATH 1024 /* bytes of a value of dir= or python= */

/* A part of the text. */
struct word {
    const char *p;
    size_t len;
};

/* The rest of a line. */
struct scan {
    const char *p, *end;
};

/* What a line says about one host, or about those of a range expression. */
struct mention {
    struct word name, user, dir, python;
    struct word gpu_groups, device; /* p is NULL: not given */
    uint32_t slots, max_slots, max_batch, cpu_workers; /* 0: not given */
};

/* ---- words --------------------------------------------------------------- */

static void
skip_blanks(struct scan *s)
{
    while (s->p < s->end && isspace((unsigned char)*s->p))
        s->p++;
}

/* Takes a word up to a blank or one of `stops`, and skips the blanks after
 * it. */
static struct word
take_word(struct scan *s, const char *stops)
{
    struct word w = {.p = s->p};

    while (s->p < s->end && !isspace((unsigned char)*s->p) &&
           !strchr(stops, *s->p))
        s->p++;
    w.len = (size_t)(s->p - w.p);
    skip_blanks(s);
    return w;
}

static const char *
show(struct word w, char shown[80])
{
    str_escape(shown, 80, w.p, w.len);
    return shown;
}

static bool
is_number(struct word w)
{
    for (size_t i = 0; i < w.len; i++)
        if (!isdigit((unsigned char)w.p[i]))
            return false;
    return w.len > 0;
}

/* Removes the quotes of a spreadsheet or a script. */
static struct word
unquote(struct word w)
{
    if (w.len >= 2 && (*w.p == '"' || *w.p == '\'') && w.p[w.len - 1] == *w.p)
        return (struct word){w.p + 1, w.len - 2};
    return w;
}

/* Takes a word as take_word does, or whatever stands in quotes. */
static struct word
take_value(struct scan *s, const char *stops)
{
    const char *open = s->p, *close = NULL;

    if (open < s->end && (*open == '"' || *open == '\''))
        close = memchr(open + 1, *open, (size_t)(s->end - open - 1));
    if (!close)
        return take_word(s, stops);
    s->p = close + 1;
    skip_blanks(s);
    return (struct word){open + 1, (size_t)(close - open - 1)};
}

/* A line that is one cell of a spreadsheet: "node-a slots=2", all in quotes. */
static void
unquote_line(struct scan *s)
{
    struct word inside = unquote((struct word){s->p, (size_t)(s->end - s->p)});

    if (inside.p > s->p && !memchr(inside.p, *s->p, inside.len))
        *s = (struct scan){inside.p, inside.p + inside.len};
}

/* Reads a number of slots, which may be given once. */
static int
read_slots(struct word w, uint32_t *slots, struct err *err)
{
    char text[16], shown[80];
    uint64_t n;

    if (*slots != 0)
        return err_set(err, ERR_CONFIG, "slots are given twice");
    if (!str_printf(text, sizeof text, "%.*s", (int)w.len, w.p) ||
        !str_u64(text, &n) || n < 1 || n > HOSTS_MAX_SLOTS)
        return err_set(err, ERR_CONFIG, "expected 1 to %d slots, got \"%s\"",
                       HOSTS_MAX_SLOTS, show(w, shown));
    *slots = (uint32_t)n;
    return 0;
}

/* ---- HOST[:SLOTS] -------------------------------------------------------- */

/* "::1" or "ada@fe80::1%eth0": an address that is no name. */
static bool
lacks_brackets(struct word host)
{
    size_t colons = 0, i;

    for (i = 0; i < host.len && host.p[i] != '%'; i++) {
        colons += host.p[i] == ':';
        if (!isxdigit((unsigned char)host.p[i]) && !strchr(":.", host.p[i]))
            return false;
    }
    return colons >= 2;
}

static int
refuse_host(struct word w, struct err *err)
{
    const char *at = memchr(w.p, '@', w.len);
    size_t n = at ? (size_t)(at + 1 - w.p) : 0;
    struct word user = {w.p, n}, host = {w.p + n, w.len - n};
    char shown[80], before[80], address[80];

    if (lacks_brackets(host))
        return err_set(err, ERR_CONFIG,
                       "an IPv6 address needs brackets, as in \"%s[%s]\", got "
                       "\"%s\"",
                       show(user, before), show(host, address), show(w, shown));
    return err_set(err, ERR_CONFIG, "expected [USER@]HOST[:SLOTS], got \"%s\"",
                   show(w, shown));
}

/* Returns the last colon outside of brackets, or NULL. */
static const char *
find_colon(struct word w)
{
    for (size_t i = w.len; i > 0 && w.p[i - 1] != ']'; i--)
        if (w.p[i - 1] == ':')
            return w.p + i - 1;
    return NULL;
}

static int
read_host(struct scan *s, struct mention *m, struct err *err)
{
    struct word w = {s->p, expand_span(s->p, (size_t)(s->end - s->p))};
    const char *colon;

    s->p += w.len;
    skip_blanks(s);
    if (w.len == 0)
        return err_set(err, ERR_CONFIG, "a comma without a host beside it");
    w = unquote(w);
    colon = find_colon(w);
    m->name = w;
    if (colon)
        m->name.len = (size_t)(colon - w.p);
    if (m->name.len == 0 || lacks_brackets(w) || (colon && find_colon(m->name)))
        return refuse_host(w, err);
    if (!colon)
        return 0;
    return read_slots((struct word){colon + 1, w.len - m->name.len - 1},
                      &m->slots, err);
}

/* ---- after a host -------------------------------------------------------- */

enum meaning {
    SLOTS,
    MAX_SLOTS,
    MAX_BATCH,
    CPU_WORKERS,
    GPU_GROUPS,
    DEVICE,
    USER,
    FOLDER,
    PYTHON,
    PORT
};

/* Keys of Open MPI (where '-' equals '_'), LAM, MPICH and Torque, and ours. */
static const struct key {
    const char *name;
    enum meaning meaning;
} keys[] = {
    {"slots", SLOTS},
    {"count", SLOTS},
    {"cpu", SLOTS},
    {"cpus", SLOTS},
    {"np", SLOTS},
    {"ppn", SLOTS},
    {"max_slots", MAX_SLOTS},
    {"slots_max", MAX_SLOTS},
    {"max_count", MAX_SLOTS},
    {"count_max", MAX_SLOTS},
    {"max_cpu", MAX_SLOTS},
    {"cpu_max", MAX_SLOTS},
    {"max_batch", MAX_BATCH},
    {"cpu_workers", CPU_WORKERS},
    {"gpu_groups", GPU_GROUPS},
    {"device", DEVICE},
    {"user", USER},
    {"username", USER},
    {"user_name", USER},
    {"dir", FOLDER},
    {"python", PYTHON},
    {"port", PORT},
};

static const struct key *
find_key(struct word w)
{
    char name[16];

    if (!str_printf(name, sizeof name, "%.*s", (int)w.len, w.p))
        return NULL;
    for (char *p = name; *p; p++)
        *p = *p == '-' ? '_' : *p;
    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        if (strcmp(name, keys[i].name) == 0)
            return &keys[i];
    return NULL;
}

static int
read_max_batch(struct word w, uint32_t *max_batch, struct err *err)
{
    char text[16], shown[80];
    uint64_t n;

    if (*max_batch != 0)
        return err_set(err, ERR_CONFIG, "max_batch is given twice");
    if (!str_printf(text, sizeof text, "%.*s", (int)w.len, w.p) ||
        !str_u64(text, &n) || n < 1 || n > INT32_MAX)
        return err_set(err, ERR_CONFIG,
                       "max_batch: expected at least 1 sample, got \"%s\"",
                       show(w, shown));
    *max_batch = (uint32_t)n;
    return 0;
}

static int
read_path(const char *key, struct word w, struct word *path, struct err *err)
{
    bool is_plain = w.len > 0 && w.len < MAX_PATH;
    char shown[80];

    if (path->len > 0)
        return err_set(err, ERR_CONFIG, "%s is given twice", key);
    for (size_t i = 0; i < w.len; i++)
        is_plain &=
            !iscntrl((unsigned char)w.p[i]) && !strchr("\"'\\$", w.p[i]);
    if (!is_plain)
        return err_set(err, ERR_CONFIG,
                       "%s: expected a path without quotes, \\ or $ in it, got "
                       "\"%s\"",
                       key, show(w, shown));
    *path = w;
    return 0;
}

static int
read_once(const char *key, struct word w, struct word *to, struct err *err)
{
    if (to->p)
        return err_set(err, ERR_CONFIG, "%s is given twice", key);
    *to = w;
    return 0;
}

static int
read_option(struct word name, struct word value, struct mention *m,
            struct err *err)
{
    const struct key *key = find_key(name);
    char shown[80];

    if (!key)
        return err_set(err, ERR_CONFIG,
                       "unknown \"%s=\": expected slots=N, max_slots=N, "
                       "max_batch=N, cpu_workers=N, gpu_groups=0+1,2, "
                       "device=NAME, user=NAME, dir=PATH or python=PATH",
                       show(name, shown));
    switch (key->meaning) {
    case SLOTS:
        return read_slots(value, &m->slots, err);
    case MAX_SLOTS:
        return read_slots(value, &m->max_slots, err);
    case MAX_BATCH:
        return read_max_batch(value, &m->max_batch, err);
    case CPU_WORKERS:
        return read_slots(value, &m->cpu_workers, err) == 0
                   ? 0
                   : err_wrap(err, "cpu_workers");
    case GPU_GROUPS:
        return read_once(key->name, value, &m->gpu_groups, err);
    case DEVICE:
        return read_once(key->name, value, &m->device, err);
    case FOLDER:
        return read_path(key->name, value, &m->dir, err);
    case PYTHON:
        return read_path(key->name, value, &m->python, err);
    case USER:
        if (m->user.len > 0 || memchr(m->name.p, '@', m->name.len))
            return err_set(err, ERR_CONFIG, "a user is given twice");
        m->user = value;
        return value.len > 0 ? 0
                             : err_set(err, ERR_CONFIG, "expected user=NAME");
    default:
        return err_set(err, ERR_CONFIG,
                       "port=%s: ssh has to know that; give it as Port in "
                       "~/.ssh/config, or by --ssh \"ssh -p PORT\"",
                       show(value, shown));
    }
}

/* "SLOTS", or "SLOTS QUEUE@HOST PROCESSORS" of Grid Engine. */
static bool
is_columns(struct scan s)
{
    struct word queue, processors;

    if (!is_number(take_word(&s, "")))
        return false;
    queue = take_word(&s, "");
    processors = take_word(&s, "");
    return s.p == s.end &&
           (queue.len == 0 ||
            (memchr(queue.p, '@', queue.len) && processors.len > 0));
}

static int
refuse_words(const char *line, const char *end, struct err *err)
{
    char shown[80];

    return err_set(err, ERR_CONFIG,
                   "expected [USER@]HOST[:SLOTS] or HOST slots=N, and other "
                   "hosts behind a comma or on their own lines, got \"%s\"",
                   show((struct word){line, (size_t)(end - line)}, shown));
}

/* Reads what follows a host, up to a comma behind its python=.  That is the
 * only key for a later host of a list, because "a,b slots=2" has two readings.
 */
static int
read_options(struct scan *s, const char *line, bool is_later, struct mention *m,
             struct err *err)
{
    struct word name, value;

    if (!is_later && is_columns(*s)) {
        value = take_word(s, "");
        s->p = s->end;
        return read_slots(value, &m->slots, err);
    }
    while (s->p < s->end) {
        const struct key *key = find_key(name = take_word(s, "="));
        bool is_python = key && key->meaning == PYTHON;

        if (name.len == 0 || s->p == s->end || *s->p != '=' ||
            (is_later && !is_python))
            return refuse_words(line, s->end, err);
        s->p++;
        skip_blanks(s);
        value = take_value(s, is_python ? "," : "");
        if (read_option(name, value, m, err) != 0)
            return -1;
        if (is_python && s->p < s->end && *s->p == ',')
            break;
    }
    return 0;
}

/* ---- lines --------------------------------------------------------------- */

/* Refuses "[workers]", which is neither a range nor an address. */
static int
check_section(const char *p, const char *end, struct err *err)
{
    struct word inside = {p + 1, (size_t)(end - p) - 1};
    char shown[80];

    if (*p != '[' || end[-1] != ']' || memchr(inside.p, ']', inside.len - 1) ||
        !isalpha((unsigned char)*inside.p) ||
        lacks_brackets((struct word){inside.p, inside.len - 1}))
        return 0;
    return err_set(
        err, ERR_CONFIG,
        "\"%s\" begins a section, as in INI files and inventories of "
        "Ansible: expected a host a line, and nothing else",
        show((struct word){p, (size_t)(end - p)}, shown));
}

static int
add_paths(struct hosts *h, const char *name, const struct mention *m,
          struct err *err)
{
    bool is_relative = m->dir.len > 0 && !strchr("/~", *m->dir.p);
    char dir[sizeof "~/" + MAX_PATH], python[MAX_PATH];

    (void)str_printf(dir, sizeof dir, "%s%.*s", is_relative ? "~/" : "",
                     (int)m->dir.len, m->dir.p);
    (void)str_printf(python, sizeof python, "%.*s", (int)m->python.len,
                     m->python.p);
    return hosts_set_paths(h, name, *dir ? dir : NULL, *python ? python : NULL,
                           err);
}

static int
add_word(struct hosts *h, const char *name, struct word w,
         int (*set)(struct hosts *, const char *, const char *, struct err *),
         struct err *err)
{
    char *text = mem_printf("%.*s", (int)w.len, w.p);
    int r = text ? set(h, name, text, err) : err_nomem(err);

    mem_free(text);
    return r;
}

/* Without a number a host has one slot. */
static int
add_mention(struct hosts *h, const struct mention *m, struct err *err)
{
    uint32_t slots = m->slots ? m->slots : m->max_slots ? m->max_slots : 1;
    char shown[80], *name;
    int r;

    if (is_number(m->name))
        return err_set(err, ERR_CONFIG,
                       "\"%s\" is no host: slots stand behind a colon, as in "
                       "\"node-a:2\"",
                       show(m->name, shown));
    name = mem_printf("%.*s%s%.*s", (int)m->user.len, m->user.p,
                      m->user.len ? "@" : "", (int)m->name.len, m->name.p);
    r = name ? hosts_add(h, name, slots, m->max_slots, err) : err_nomem(err);
    if (r == 0)
        r = hosts_add_cpu_workers(h, name, m->cpu_workers,
                                  !m->slots && !m->max_slots, err);
    if (r == 0 && m->max_batch > 0)
        r = hosts_limit_batch(h, name, m->max_batch, err);
    if (r == 0 && m->gpu_groups.p)
        r = add_word(h, name, m->gpu_groups, hosts_group_gpus, err);
    if (r == 0 && m->device.p)
        r = add_word(h, name, m->device, hosts_set_device, err);
    if (r == 0 && m->dir.len + m->python.len > 0)
        r = add_paths(h, name, m, err);
    mem_free(name);
    return r;
}

int
hosts_parse_line(struct hosts *h, const char *line, size_t len, struct err *err)
{
    const char *hash = memchr(line, '#', len);
    struct scan s = {line, hash ? hash : line + len};
    bool several = false;

    while (s.end > line && isspace((unsigned char)s.end[-1]))
        s.end--;
    skip_blanks(&s);
    if (s.p == s.end)
        return 0;
    unquote_line(&s);
    if (s.p == s.end)
        return err_set(err, ERR_CONFIG, "quotes without a host in them");
    if (memchr(s.p, '\0', (size_t)(s.end - s.p)))
        return err_set(err, ERR_CONFIG, "a zero byte");
    if (check_section(s.p, s.end, err) != 0)
        return -1;
    for (line = s.p;; several = true) {
        struct mention m = {.user.p = "", .dir.p = "", .python.p = ""};

        if (read_host(&s, &m, err) != 0)
            return -1;
        if (s.p < s.end && *s.p != ',' &&
            read_options(&s, line, several, &m, err) != 0)
            return -1;
        if (add_mention(h, &m, err) != 0)
            return -1;
        if (s.p == s.end)
            return 0;
        s.p++; /* the comma */
        skip_blanks(&s);
    }
}

int
hosts_parse_text(struct hosts *h, const char *file, const char *text,
                 size_t len, struct err *err)
{
    const char *p = text, *end = text + len;

    for (unsigned line = 1; p < end; line++) {
        const char *newline = memchr(p, '\n', (size_t)(end - p));
        const char *stop = newline ? newline : end;

        if (hosts_parse_line(h, p, (size_t)(stop - p), err) != 0)
            return file ? err_wrap(err, "%s:%u", file, line)
                        : err_wrap(err, "line %u", line);
        p = newline ? newline + 1 : end;
    }
    if (h->n > 0)
        return 0;
    return file ? err_set(err, ERR_CONFIG, "%s: no host in it", file)
                : err_set(err, ERR_CONFIG, "expected a host");
}

int
hosts_parse_list(struct hosts *h, const char *list, struct err *err)
{
    size_t len = strlen(list);

    if (memchr(list, '\n', len)) /* "$(cat FILE)" */
        return hosts_parse_text(h, NULL, list, len, err);
    if (hosts_parse_line(h, list, len, err) != 0)
        return -1;
    return h->n > 0 ? 0 : err_set(err, ERR_CONFIG, "expected a host");
}

/* ---- files --------------------------------------------------------------- */

static int
parse_file(struct hosts *h, const char *path, struct err *err)
{
    struct buf text = BUF_INIT(HOSTS_MAX_FILE);
    struct err why = ERR_INIT;
    int r = text_read(path, &text, &why);

    if (r != 0)
        err_set(err, ERR_CONFIG, "%s", why.text);
    else
        r = hosts_parse_text(h, path, text.data, text.len, err);
    buf_release(&text);
    return r;
}

/* The slash in "gpu dir=/code" belongs to a value. */
static bool
is_path(const char *arg)
{
    return arg[strcspn(arg, "/=")] == '/';
}

int
hosts_parse(struct hosts *h, const char *arg, struct err *err)
{
    if (is_path(arg) || (fs_exists(arg) && !fs_is_dir(arg)))
        return parse_file(h, arg, err);
    return hosts_parse_list(h, arg, err);
}
