/* SPDX-License-Identifier: Apache-2.0 */
#include "data/fetch/download.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "data/fetch/http.h"
#include "data/fetch/sha256.h"
#include "data/sets/progress.h"

#include <errno.h>
#include <stdio.h>
#include <strings.h>

#define MAX_CUTS 100 /* of one address */
#define MAX_BUSY 5   /* pauses in a row for a server that is busy */

int
download_check(const struct download *d, const char *path, struct err *err)
{
    char sum[SHA256_CHARS];
    uint64_t n;

    if (d->n_bytes && fs_size(path, &n, err) != 0)
        return -1;
    if (d->n_bytes && n != d->n_bytes)
        return err_set(err, ERR_SYS, "the file has %llu bytes, expected %llu",
                       (unsigned long long)n, (unsigned long long)d->n_bytes);
    if (d->git_id && git_id_of_file(path, sum, err) != 0)
        return -1;
    if (d->git_id && !sha256_equal(sum, d->git_id))
        return err_set(err, ERR_SYS,
                       "this is another file: its id in Git is %s, expected %s",
                       sum, d->git_id);
    if (!d->sha256)
        return 0;
    if (sha256_file(path, sum, err) != 0)
        return -1;
    if (sha256_equal(sum, d->sha256))
        return 0;
    return err_set(err, ERR_SYS,
                   "this is another file: its SHA-256 is %s, expected %s", sum,
                   d->sha256);
}

static bool
has_bytes(const char *path)
{
    uint64_t n;

    return fs_exists(path) && fs_size(path, &n, NULL) == 0 && n > 0;
}

/* Waits as long as a busy server has asked, or else 1, 2, 4 ... seconds.
 * Returns false if that is too long. `why` has the answer of the server, and
 * gets the time that it has asked for. */
static bool
wait_for_server(const struct download *d, unsigned asked_s, unsigned n_before,
                struct err *why)
{
    unsigned wait_s = asked_s ? asked_s : 1u << n_before;
    char text[sizeof why->text + 400];
    char time[32];

    if (n_before >= MAX_BUSY || wait_s > d->max_wait_s) {
        if (asked_s)
            err_wrap(why, "try again in %s", str_duration(time, asked_s));
        return false;
    }
    (void)str_printf(text, sizeof text, "%.300s: %s; trying again in %u s",
                     d->name, why->text, wait_s);
    d->warn(text);
    clock_sleep_until(clock_now_ns() + clock_limit(wait_s * NS_PER_S));
    return true;
}

/* Continues after each cut as long as bytes come. A busy server is waited for
 * only at the last address, and so is one that cannot be reached after a cut.
 */
static int
get_part(const struct download *d, const char *url,
         struct data_progress *progress, struct err *err)
{
    const struct http_get get = {.url = url,
                                 .part = d->part,
                                 .token = d->token,
                                 .n_bytes = d->n_bytes,
                                 .max_bytes = d->max_bytes,
                                 .timeout_s = d->timeout_s,
                                 .sum_is_known = d->sha256 != NULL,
                                 .is_enough = d->is_enough,
                                 .progress = progress};
    bool is_last = url == d->url[d->n_urls - 1];
    enum http_result r = HTTP_CUT;
    struct http_answer answer = {.is_page = false};
    unsigned n_busy = 0;
    bool was_cut = false;

    for (int i = 0; i < MAX_CUTS; i++) {
        err_clear(err);
        r = http_get(&get, &answer, err);
        if (r == HTTP_CUT) {
            n_busy = 0;
            was_cut = true;
            continue;
        }
        if (!is_last || !(r == HTTP_BUSY || (r == HTTP_UNREACHED && was_cut)))
            break;
        data_progress_end(progress);
        if (!wait_for_server(d, http_head_get_wait(&answer.head), n_busy++,
                             err))
            break;
    }
    if (d->head)
        *d->head = answer.head;
    if (r == HTTP_WHOLE && answer.is_page &&
        download_check(d, d->part, NULL) != 0) {
        http_forget(d->part);
        return err_set(err, ERR_SYS, HTTP_PAGE_TEXT);
    }
    return r == HTTP_WHOLE ? 0 : -1;
}

/* A part whose bytes are from before may have been another file's: then the
 * whole file is fetched. */
static int
get_from(const struct download *d, const char *url,
         struct data_progress *progress, struct err *err)
{
    bool is_continued = has_bytes(d->part);

    if (strncasecmp(url, "https://", 8) != 0 &&
        strncasecmp(url, "http://", 7) != 0)
        return err_set(err, ERR_USAGE, "expected https:// or http://");
    if (!d->sha256 && strncasecmp(url, "https:", 6) != 0)
        return err_set(err, ERR_USAGE,
                       "an address without https needs --sha256");
    if (is_continued && d->n_bytes && download_check(d, d->part, NULL) == 0)
        return 0; /* was whole when the last call ended */
    for (;;) {
        if (get_part(d, url, progress, err) != 0)
            return -1;
        if (download_check(d, d->part, err) == 0)
            return 0;
        http_forget(d->part);
        if (!is_continued)
            return -1;
        is_continued = false;
        err_clear(err);
    }
}

int
download(const struct download *d, struct err *err)
{
    struct data_progress progress = data_progress_begin(d->name, d->n_bytes);
    struct err why = ERR_INIT;
    int r = -1;

    for (size_t i = 0; r != 0 && i < d->n_urls; i++) {
        err_clear(&why);
        r = get_from(d, d->url[i], &progress, &why);
        data_progress_end(&progress);
        if (r == 0 || why.code == ERR_NOMEM)
            break;
        err_wrap(&why, "%.300s", d->url[i]);
        if (i + 1 < d->n_urls)
            d->warn(why.text);
    }
    if (r != 0 && !has_bytes(d->part))
        http_forget(d->part);
    if (r != 0)
        return err_set(err, why.code, "%s", why.text);
    if (rename(d->part, d->path) != 0)
        return err_errno(err, "%s", d->path);
    http_forget(d->part);
    return 0;
}
