/* SPDX-License-Identifier: Apache-2.0 */
#include "base/os/ticker.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/rate.h"
#include "base/str.h"

#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MAX_LEFT_S 1e7 /* a longer estimate says nothing */

struct ticker {
    struct ticker_task task;
    long watched; /* the thread that writes; 0: any thread may read */
    uint64_t before;
    int64_t since_ns;
    int stop_fd;
    pthread_t thread;
};

static bool allows_notes;

const char *
amount_describe(char to[AMOUNT_CAP], const struct amount *a)
{
    const char *(*show)(char *, double) = a->is_bytes ? str_bytes : str_count;
    double left = (double)a->total - (double)a->done;
    char done[32], total[32], time[32];

    show(done, (double)a->done);
    show(total, (double)a->total);
    if (left <= 0)
        str_printf(to, AMOUNT_CAP, "%s so far", done);
    else if (left < a->per_second * MAX_LEFT_S)
        str_printf(to, AMOUNT_CAP, "%s of %s, %s left", done, total,
                   str_duration(time, left / a->per_second));
    else
        str_printf(to, AMOUNT_CAP, "%s of %s", done, total);
    return to;
}

static uint64_t
find_count(const char *text, const char *key)
{
    const char *at = strstr(text, key);

    return at ? strtoull(at + strlen(key), NULL, 10) : 0;
}

struct io_counts
io_counts_read(long pid, long thread)
{
    char path[80], text[512] = "";
    FILE *f;

    if (thread)
        str_printf(path, sizeof path, "/proc/%ld/task/%ld/io", pid, thread);
    else
        str_printf(path, sizeof path, "/proc/%ld/io", pid);
    if ((f = fopen(path, "re"))) {
        text[fread(text, 1, sizeof text - 1, f)] = '\0';
        (void)fclose(f);
    }
    return (struct io_counts){
        find_count(text, "rchar:"), find_count(text, "wchar:"),
        find_count(text, "read_bytes:"), find_count(text, "write_bytes:")};
}

static uint64_t
count_bytes(const struct ticker *t)
{
    struct io_counts n = io_counts_read(getpid(), t->watched);

    if (t->task.is_written)
        return n.written;
    return n.read > n.fetched ? n.read : n.fetched;
}

static void *
tick(void *ctx)
{
    const struct ticker *t = ctx;
    struct pollfd stop = {.fd = t->stop_fd, .events = POLLIN};
    struct amount a = {.total = t->task.total, .is_bytes = true};
    char line[STR_SHOWN], amount[AMOUNT_CAP];
    struct rate_window recent = {0};

    rate_window_take(&recent, t->since_ns, 0);
    for (unsigned n = 1; poll(&stop, 1, 1000) == 0; n++) {
        uint64_t earlier = a.done;

        a.done = count_bytes(t) - t->before;
        if (a.done > earlier)
            rate_window_take(&recent, clock_now_ns(), a.done);
        a.per_second = rate_window_get(&recent, clock_now_ns(), a.done);
        str_printf(line, sizeof line, "%s: %s", t->task.what,
                   amount_describe(amount, &a));
        if (t->task.is_idle)
            str_printf(line, sizeof line, "waiting %u s for %s", n,
                       t->task.what);
        if (t->task.on_line)
            t->task.on_line(line, a.done != earlier);
        else if (n % TICKER_LINE_S == TICKER_LINE_S / 2)
            fprintf(stderr, "ebsp: note: %s\n", line);
    }
    return NULL;
}

void
ticker_allow_notes(void)
{
    allows_notes = true;
}

struct ticker *
ticker_start(const struct ticker_task *task)
{
    struct ticker *t =
        task->on_line || allows_notes ? mem_alloc(1, sizeof *t) : NULL;
    sigset_t all, own;
    bool runs;

    if (!t)
        return NULL;
    *t = (struct ticker){.task = *task,
                         .watched = task->is_written ? syscall(SYS_gettid) : 0,
                         .since_ns = clock_now_ns(),
                         .stop_fd = eventfd(0, EFD_CLOEXEC)};
    t->before = count_bytes(t);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &own);
    runs = t->stop_fd >= 0 && pthread_create(&t->thread, NULL, tick, t) == 0;
    pthread_sigmask(SIG_SETMASK, &own, NULL);
    if (runs)
        return t;
    if (t->stop_fd >= 0)
        close(t->stop_fd);
    mem_free(t);
    return NULL;
}

void
ticker_stop(struct ticker *t)
{
    if (!t)
        return;
    (void)eventfd_write(t->stop_fd, 1);
    pthread_join(t->thread, NULL);
    close(t->stop_fd);
    mem_free(t);
}
