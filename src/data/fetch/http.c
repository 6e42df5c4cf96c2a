/* SPDX-License-Identifier: Apache-2.0 */
/* Beside PART lies PART.from: the address that its bytes are from, and what
 * that server calls this version of the file (ETag or Last-Modified).  A server
 * that is told this version (If-Range) sends the rest of it, or else the whole
 * new one. */
#include "data/fetch/http.h"

#include "config.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "data/fetch/libcurl.h"
#include "data/sets/progress.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAX_FROM      ((size_t)1 << 16)
#define MAX_REDIRECTS 10L
#define CONNECT_S     30L

struct transfer {
    const struct http_get *get;
    struct http_answer *answer;
    struct http_head *head; /* that of the answer */
    const struct libcurl *lib;
    CURL *curl;
    int fd;
    uint64_t had;       /* size of the part before */
    uint64_t begun, at; /* first byte of this answer, next one */
    int64_t heard_ns;   /* when the last bytes came */
    bool has_begun;     /* the first bytes of the answer are there */
    bool is_other_part; /* the server sent other bytes than those asked for */
    bool has_enough;    /* by get->is_enough */
    bool is_useless;    /* nothing of it is kept */
    struct err why;     /* of a callback */
};

static bool
begins(const char *text, const char *with)
{
    return strncasecmp(text, with, strlen(with)) == 0;
}

/* ---- the part ------------------------------------------------------------ */

static char *
from_path(const char *part)
{
    return mem_printf("%s.from", part);
}

void
http_forget(const char *part)
{
    char *from = from_path(part);

    (void)unlink(part);
    if (from)
        (void)unlink(from);
    mem_free(from);
}

/* The version of the bytes in the part, if they are from this address. */
static void
read_version(const struct http_get *get, char version[256])
{
    struct buf text = BUF_INIT(MAX_FROM);
    char *path = from_path(get->part);
    size_t n = strlen(get->url);

    version[0] = '\0';
    if (path && fs_read_regular(path, &text, NULL) == 0 && text.len > n &&
        !strncmp(text.data, get->url, n) && text.data[n] == '\n')
        (void)str_printf(version, 256, "%s", text.data + n + 1);
    mem_free(path);
    buf_release(&text);
}

static int
write_version(struct transfer *t)
{
    char *path = from_path(t->get->part);
    char *text = mem_printf("%s\n%s", t->get->url, t->head->version);
    int r = path && text ? fs_write(path, text, strlen(text), &t->why)
                         : err_nomem(&t->why);

    mem_free(path);
    mem_free(text);
    return r;
}

/* ---- the answer ---------------------------------------------------------- */

static size_t
take_header(char *bytes, size_t size, size_t n, void *ctx)
{
    struct transfer *t = ctx;

    (void)size; /* always 1 */
    http_head_add(t->head, bytes, n);
    return n;
}

/* A portal or an error page in place of the file. */
static bool
is_web_page(const struct transfer *t, const char *bytes, size_t n)
{
    const char *type = NULL, *end = strrchr(t->get->url, '.');
    char head[64];

    if (end && begins(end, ".htm"))
        return false;
    (void)t->lib->easy_getinfo(t->curl, CURLINFO_CONTENT_TYPE, &type);
    (void)str_printf(head, sizeof head, "%.*s", (int)n, n ? bytes : "");
    return (type && begins(type, "text/html")) ||
           begins(head + strspn(head, " \t\r\n"), "<!doctype html") ||
           begins(head + strspn(head, " \t\r\n"), "<html");
}

static int
check_size(struct transfer *t, uint64_t n_bytes)
{
    uint64_t expected = t->get->n_bytes;
    uint64_t most = expected ? expected : t->get->max_bytes;

    if (n_bytes <= most)
        return 0;
    err_set(&t->why, ERR_SYS, "the file is larger than the %llu bytes %s",
            (unsigned long long)most, expected ? "expected" : "allowed");
    t->is_useless = true;
    return -1;
}

/* Looks at the head of the answer before anything is written. */
static int
begin(struct transfer *t, const char *bytes, size_t n)
{
    curl_off_t length = -1;
    long code = 0;

    t->has_begun = true;
    (void)t->lib->easy_getinfo(t->curl, CURLINFO_RESPONSE_CODE, &code);
    (void)t->lib->easy_getinfo(t->curl, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T,
                               &length);
    if (code == 206 && t->head->range != t->at) {
        t->is_other_part = true;
        return -1;
    }
    if (code != 206)
        t->begun = t->at = 0;
    t->answer->is_page = t->at == 0 && is_web_page(t, bytes, n);
    /* Servers only guess the type of a file, so a known sum decides instead,
     * unless that would overwrite the bytes of an earlier call. */
    if (t->answer->is_page && (!t->get->sum_is_known || t->had > 0))
        return err_set(&t->why, ERR_SYS, HTTP_PAGE_TEXT);
    if (length > 0 && check_size(t, t->at + (uint64_t)length) != 0)
        return -1;
    if (length > 0 && !t->get->n_bytes)
        t->get->progress->n = t->at + (uint64_t)length;
    if (ftruncate(t->fd, (off_t)t->at) != 0 ||
        lseek(t->fd, (off_t)t->at, SEEK_SET) < 0)
        return err_errno(&t->why, "%s", t->get->part);
    return write_version(t);
}

/* Anything but n ends the transfer. */
static size_t
take_bytes(char *bytes, size_t size, size_t n, void *ctx)
{
    struct transfer *t = ctx;

    (void)size; /* always 1 */
    if ((!t->has_begun && begin(t, bytes, n) != 0) ||
        check_size(t, t->at + n) != 0 ||
        fs_write_all(t->fd, bytes, n, &t->why) != 0)
        return n + 1;
    t->at += n;
    t->heard_ns = clock_now_ns();
    data_progress_show_bytes(t->get->progress, t->at, t->begun);
    t->has_enough = t->get->is_enough && t->get->is_enough(t->fd, t->at);
    return t->has_enough ? n + 1 : n;
}

/* libcurl calls it once a second or more often.  Its own limit is one on the
 * mean speed of several seconds. */
static int
check_time(void *ctx, curl_off_t a, curl_off_t b, curl_off_t c, curl_off_t d)
{
    const struct transfer *t = ctx;

    (void)a, (void)b, (void)c, (void)d;
    return clock_now_ns() - t->heard_ns >
           (int64_t)t->get->timeout_s * 1000000000;
}

/* ---- the request --------------------------------------------------------- */

static CURLcode
set_protocols(const struct transfer *t, bool plain)
{
    CURLcode r;

#if LIBCURL_VERSION_NUM >= 0x075500
    const char *names = plain ? "http,https" : "https";

    r = t->lib->easy_setopt(t->curl, CURLOPT_PROTOCOLS_STR, names);
    return r ? r
             : t->lib->easy_setopt(t->curl, CURLOPT_REDIR_PROTOCOLS_STR, names);
#else
    long bits = CURLPROTO_HTTPS | (plain ? CURLPROTO_HTTP : 0);

    r = t->lib->easy_setopt(t->curl, CURLOPT_PROTOCOLS, bits);
    return r ? r : t->lib->easy_setopt(t->curl, CURLOPT_REDIR_PROTOCOLS, bits);
#endif
}

/* libcurl has one place of certificates built in: that of the distribution on
 * which it was built.  A wheel or a bundle takes it to others.  Returns the
 * file of this system if the built-in one is absent, else NULL. */
static const char *
find_certificates(const struct transfer *t)
{
    static const char *const files[] = {
        "/etc/ssl/certs/ca-certificates.crt", /* Debian, Arch, Gentoo, NixOS */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Red Hat */
        "/etc/pki/tls/certs/ca-bundle.crt", /* older Red Hat, Amazon Linux */
        "/etc/ssl/ca-bundle.pem",           /* SUSE */
        "/etc/ssl/cert.pem"};               /* Alpine */
    const char *built_in = NULL;

#if LIBCURL_VERSION_NUM >= 0x075400
    (void)t->lib->easy_getinfo(t->curl, CURLINFO_CAINFO, &built_in);
#else
    (void)t;
#endif
    if (built_in && fs_exists(built_in))
        return NULL;
    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        if (fs_exists(files[i]))
            return files[i];
    return NULL;
}

/* Reads the variables as programs that use OpenSSL itself do. */
static CURLcode
set_certificates(const struct transfer *t)
{
    const char *file = getenv("SSL_CERT_FILE"), *dir = getenv("SSL_CERT_DIR");
    CURLcode r = CURLE_OK;

    if (!file || !*file)
        file = find_certificates(t);
    if (file)
        r = t->lib->easy_setopt(t->curl, CURLOPT_CAINFO, file);
    if (!r && dir && *dir)
        r = t->lib->easy_setopt(t->curl, CURLOPT_CAPATH, dir);
    return r;
}

static CURLcode
set_options(struct transfer *t, char message[CURL_ERROR_SIZE])
{
    const struct http_get *get = t->get;
    CURLcode r = CURLE_OK;

#define SET(option, value)                                                     \
    (r = r ? r : t->lib->easy_setopt(t->curl, option, value))
    SET(CURLOPT_URL, get->url);
    SET(CURLOPT_USERAGENT, "ebsp/" PACKAGE_VERSION);
    SET(CURLOPT_ERRORBUFFER, message);
    SET(CURLOPT_FAILONERROR, 1L);
    SET(CURLOPT_FOLLOWLOCATION, 1L);
    SET(CURLOPT_MAXREDIRS, MAX_REDIRECTS);
    SET(CURLOPT_CONNECTTIMEOUT,
        get->timeout_s < CONNECT_S ? (long)get->timeout_s : CONNECT_S);
    SET(CURLOPT_NOPROGRESS, 0L);
    SET(CURLOPT_XFERINFOFUNCTION, check_time);
    SET(CURLOPT_XFERINFODATA, t);
    SET(CURLOPT_HEADERFUNCTION, take_header);
    SET(CURLOPT_HEADERDATA, t);
    SET(CURLOPT_WRITEFUNCTION, take_bytes);
    SET(CURLOPT_WRITEDATA, t);
    if (get->token) {
        SET(CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
        SET(CURLOPT_XOAUTH2_BEARER, get->token);
    }
#undef SET
    /* From https never to http, whether or not the sum is known. */
    r = r ? r
          : set_protocols(t, get->sum_is_known && begins(get->url, "http:"));
    return r ? r : set_certificates(t);
}

/* Asks for the rest of the part if it may be continued. */
static CURLcode
ask_for_rest(struct transfer *t, struct curl_slist **headers)
{
    char version[256], range[32], header[300];

    read_version(t->get, version);
    if (t->at == 0 || (!version[0] && !t->get->sum_is_known))
        return CURLE_OK;
    (void)str_printf(range, sizeof range, "%llu-", (unsigned long long)t->at);
    if (version[0]) {
        (void)str_printf(header, sizeof header, "If-Range: %s", version);
        *headers = t->lib->slist_append(NULL, header);
        if (!*headers)
            return CURLE_OUT_OF_MEMORY;
        (void)t->lib->easy_setopt(t->curl, CURLOPT_HTTPHEADER, *headers);
    }
    return t->lib->easy_setopt(t->curl, CURLOPT_RANGE, range);
}

/* Statuses that pass: timeouts, too many requests, and servers that are
 * overloaded, restart or fail for a moment. */
static bool
is_busy(long code)
{
    return code == 408 || code == 429 || code == 500 ||
           (code >= 502 && code <= 504);
}

/* The server has taken the connection, and closed it. */
static bool
is_dropped(CURLcode r)
{
    return r == CURLE_GOT_NOTHING || r == CURLE_RECV_ERROR ||
           r == CURLE_SEND_ERROR || r == CURLE_PARTIAL_FILE ||
           r == CURLE_HTTP2 || r == CURLE_HTTP2_STREAM;
}

static bool
is_unreached(CURLcode r)
{
    return r == CURLE_COULDNT_RESOLVE_HOST ||
           r == CURLE_COULDNT_RESOLVE_PROXY || r == CURLE_COULDNT_CONNECT ||
           r == CURLE_SSL_CONNECT_ERROR || r == CURLE_OPERATION_TIMEDOUT;
}

static enum http_result
judge(struct transfer *t, CURLcode r, const char *message, struct err *err)
{
    long code = 0;

    if (r == CURLE_OUT_OF_MEMORY || t->why.code == ERR_NOMEM) {
        err_nomem(err);
        return HTTP_FAILED;
    }
    if (t->why.code) {
        err_set(err, t->why.code, "%s", t->why.text);
        return HTTP_FAILED;
    }
    (void)t->lib->easy_getinfo(t->curl, CURLINFO_RESPONSE_CODE, &code);
    if (r == CURLE_HTTP_RETURNED_ERROR)
        err_set(err, ERR_SYS, "the server answered \"%s\"", t->head->status);
    else if (r == CURLE_UNSUPPORTED_PROTOCOL && code / 100 == 3)
        err_set(err, ERR_SYS,
                "the server redirects to an address without https");
    else if (r == CURLE_ABORTED_BY_CALLBACK)
        err_set(err, ERR_SYS, "no answer for %u seconds", t->get->timeout_s);
    else
        err_set(err, ERR_SYS, "%s",
                *message ? message : t->lib->easy_strerror(r));
    if ((r == CURLE_HTTP_RETURNED_ERROR && is_busy(code)) ||
        (!t->has_begun && is_dropped(r)))
        return HTTP_BUSY;
    if (!t->has_begun && is_unreached(r))
        return HTTP_UNREACHED;
    return t->has_begun && t->at > t->had ? HTTP_CUT : HTTP_FAILED;
}

/* *again: the part does not fit what the server has; it is empty now. */
static enum http_result
request(struct transfer *t, bool *again, struct err *err)
{
    char message[CURL_ERROR_SIZE] = "";
    struct curl_slist *headers = NULL;
    enum http_result result = HTTP_WHOLE;
    long code = 0;
    CURLcode r;

    r = set_options(t, message);
    r = r ? r : ask_for_rest(t, &headers);
    r = r ? r : t->lib->easy_perform(t->curl);
    if (r == CURLE_OK && !t->has_begun && begin(t, "", 0) != 0)
        r = CURLE_WRITE_ERROR; /* an empty file */
    (void)t->lib->easy_getinfo(t->curl, CURLINFO_RESPONSE_CODE, &code);
    *again = t->begun > 0 && (code == 416 || t->is_other_part);
    if ((*again || t->is_useless) && ftruncate(t->fd, 0) != 0)
        *again = false;
    if (r != CURLE_OK && !*again && !t->has_enough)
        result = judge(t, r, message, err);
    t->lib->slist_free_all(headers);
    return result;
}

enum http_result
http_get(const struct http_get *get, struct http_answer *answer,
         struct err *err)
{
    struct libcurl lib;
    enum http_result result;
    bool again = false;
    int fd;

    if (libcurl_load(&lib, err) != 0)
        return HTTP_FAILED;
    fd = open(get->part, O_CREAT | O_RDWR | O_CLOEXEC, 0666);
    if (fd < 0) {
        err_errno(err, "%s", get->part);
        return HTTP_FAILED;
    }
    do {
        struct transfer t = {.get = get,
                             .answer = answer,
                             .head = &answer->head,
                             .fd = fd,
                             .lib = &lib,
                             .curl = lib.easy_init()};
        off_t size = lseek(fd, 0, SEEK_END);

        *answer = (struct http_answer){.is_page = false};
        t.had = t.begun = t.at = size > 0 ? (uint64_t)size : 0;
        t.heard_ns = clock_now_ns();
        if (!t.curl) {
            err_nomem(err);
            result = HTTP_FAILED;
            break;
        }
        result = request(&t, &again, err);
        lib.easy_cleanup(t.curl);
    } while (again);
    if (result == HTTP_WHOLE && fsync(fd) != 0) {
        err_errno(err, "%s", get->part);
        result = HTTP_FAILED;
    }
    close(fd);
    return result;
}
