/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/proc.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/kernel.h"
#include "base/os/machine.h"
#include "base/os/ticker.h"
#include "base/str.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <math.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MAX_FILE ((size_t)1 << 20) /* of /proc */

static char *
path_of(char to[64], pid_t pid, const char *name)
{
    (void)str_printf(to, 64, "/proc/%ld/%s", (long)pid, name);
    return to;
}

/* Reads to the end: files of /proc have no size. */
static bool
read_file(pid_t pid, const char *name, struct buf *to)
{
    char path[64];
    FILE *f = fopen(path_of(path, pid, name), "re");
    char part[4096];
    size_t n;

    if (!f)
        return false;
    while ((n = fread(part, 1, sizeof part, f)) > 0)
        buf_add(to, part, n);
    (void)fclose(f); /* a process that ends meanwhile makes this fail, too */
    return to->len > 0 && !to->bad;
}

size_t
proc_words(const char *line, const char **word, size_t n)
{
    size_t k = 0;

    for (const char *at = line; k < n; k++) {
        at += strspn(at, " \t");
        if (!*at || *at == '\n')
            break;
        word[k] = at;
        at += strcspn(at, " \t\n");
    }
    return k;
}

struct stat_line {
    char state;
    long parent, session, n_threads;
    uint64_t start, n_pages;
};

/* Indexes of words after the name; the first word is the state. */
#define STAT_PARENT  1
#define STAT_SESSION 3
#define STAT_THREADS 17
#define STAT_START   19
#define STAT_PAGES   21

/* "PID (name with anything) S PPID ..." */
static bool
read_stat(pid_t pid, struct stat_line *to)
{
    struct buf b = BUF_INIT(MAX_FILE);
    const char *word[STAT_PAGES + 1], *at;
    bool good = false;

    if (read_file(pid, "stat", &b) && (at = strrchr(b.data, ')')) &&
        proc_words(at + 1, word, ARRAY_LEN(word)) == ARRAY_LEN(word)) {
        to->state = *word[0];
        to->parent = strtol(word[STAT_PARENT], NULL, 10);
        to->session = strtol(word[STAT_SESSION], NULL, 10);
        to->n_threads = strtol(word[STAT_THREADS], NULL, 10);
        to->n_pages = strtoull(word[STAT_PAGES], NULL, 10);
        to->start = strtoull(word[STAT_START], NULL, 10);
        good = to->state != 'Z' && to->state != 'X';
    }
    buf_release(&b);
    return good;
}

bool
proc_get_start(pid_t pid, uint64_t *start)
{
    struct stat_line s;

    if (!read_stat(pid, &s))
        return false;
    *start = s.start;
    return true;
}

bool
proc_runs_ebsp(pid_t pid)
{
    char path[64];
    struct stat a, b;

    return stat(path_of(path, pid, "exe"), &a) == 0 &&
           stat("/proc/self/exe", &b) == 0 && a.st_dev == b.st_dev &&
           a.st_ino == b.st_ino;
}

/* Calls `fn` for each process of this machine. */
static void
each_process(void (*fn)(void *ctx, pid_t pid), void *ctx)
{
    DIR *d = opendir("/proc");
    const struct dirent *e;

    while (d && (e = readdir(d)))
        if (isdigit((unsigned char)*e->d_name))
            fn(ctx, (pid_t)strtol(e->d_name, NULL, 10));
    if (d)
        closedir(d);
}

/* ---- finding ------------------------------------------------------------- */

struct found {
    pid_t *pid;
    size_t n, cap;
    pid_t parent;
    const char *marker;
};

static void
add_child(void *ctx, pid_t pid)
{
    struct found *f = ctx;
    struct stat_line s;

    if (f->n < f->cap && read_stat(pid, &s) && s.parent == (long)f->parent &&
        proc_runs_ebsp(pid))
        f->pid[f->n++] = pid;
}

static int
by_age(const void *x, const void *y)
{
    const pid_t *p = x, *q = y;
    struct stat_line a = {0}, b = {0};

    (void)read_stat(*p, &a);
    (void)read_stat(*q, &b);
    if (a.start != b.start)
        return a.start < b.start ? -1 : 1;
    return *p < *q ? -1 : *p > *q; /* within one tick of the clock */
}

size_t
proc_children(pid_t parent, pid_t *to, size_t cap)
{
    struct found f = {.pid = to, .cap = cap, .parent = parent};

    each_process(add_child, &f);
    if (f.n > 1)
        qsort(to, f.n, sizeof *to, by_age);
    return f.n;
}

static void
count_child(void *ctx, pid_t pid)
{
    struct found *f = ctx;
    struct stat_line s;

    f->n += read_stat(pid, &s) && s.parent == (long)f->parent;
}

/* OpenSSH gives such a process the title "sshd: USER@notty". */
void
proc_end_own_sshd(pid_t pid)
{
    struct buf title = BUF_INIT(MAX_FILE);
    struct found f = {0};
    struct stat_line s;

    if (read_stat(pid, &s) && read_file((pid_t)s.parent, "cmdline", &title) &&
        fnmatch("sshd*: *@notty*", title.data, 0) == 0) {
        f.parent = (pid_t)s.parent;
        each_process(count_child, &f);
    }
    buf_release(&title);
    if (f.n == 1)
        (void)kill(f.parent, SIGTERM);
}

static void
add_marked(void *ctx, pid_t pid)
{
    struct found *f = ctx;
    struct buf b = BUF_INIT(MAX_FILE);
    size_t len = strlen(f->marker) + 1;
    struct stat_line s;

    if (f->n < f->cap && pid != getpid() && read_stat(pid, &s) &&
        read_file(pid, "environ", &b) &&
        memmem(b.data, b.len, f->marker, len)) /* including its final zero */
        f->pid[f->n++] = pid;
    buf_release(&b);
}

size_t
proc_marked(const char *marker, pid_t *to, size_t cap)
{
    struct found f = {.pid = to, .cap = cap, .marker = marker};

    each_process(add_marked, &f);
    return f.n;
}

/* ---- signals ------------------------------------------------------------- */

int
proc_open(pid_t pid)
{
    int fd = pid > 0 ? (int)syscall(SYS_pidfd_open, pid, 0) : -1;

    /* Checked with the descriptor open: from here on the number cannot pass to
     * another process unnoticed. */
    if (fd >= 0 && !proc_runs_ebsp(pid)) {
        close(fd);
        fd = -1;
    }
    return fd;
}

int
proc_signal(int pidfd, int signum, struct err *err)
{
    if (syscall(SYS_pidfd_send_signal, pidfd, signum, NULL, 0) == 0)
        return 0;
    return err_errno(err, "signal %d", signum);
}

/* ---- usage --------------------------------------------------------------- */

static uint64_t
count_files(pid_t pid)
{
    char path[64];
    DIR *d = opendir(path_of(path, pid, "fd"));
    uint64_t n = 0;

    while (d && readdir(d))
        n++;
    if (d)
        closedir(d);
    return n > 2 ? n - 2 : 0; /* . and .. */
}

bool
proc_usage(pid_t pid, uint64_t *memory, uint64_t *files)
{
    struct buf b = BUF_INIT(MAX_FILE);
    const char *word[2]; /* all pages, those that are resident */
    uint64_t pages = 0;

    if (read_file(pid, "statm", &b) && proc_words(b.data, word, 2) == 2)
        pages = strtoull(word[1], NULL, 10);
    buf_release(&b);
    *memory = pages * (uint64_t)sysconf(_SC_PAGESIZE);
    *files = count_files(pid);
    return pages > 0 && *files > 0;
}

struct proc_peak
proc_get_peak(pid_t pid)
{
    struct buf b = BUF_INIT(MAX_FILE);
    struct proc_peak p = {0};
    const char *most, *now;

    if (read_file(pid, "status", &b) && (most = strstr(b.data, "\nVmHWM:")) &&
        (now = strstr(b.data, "\nVmRSS:"))) {
        p.most = 1024 * strtoll(most + strlen("\nVmHWM:"), NULL, 10);
        p.swing = p.most - 1024 * strtoll(now + strlen("\nVmRSS:"), NULL, 10);
    }
    buf_release(&b);
    return p;
}

struct swings {
    pid_t except;
    int64_t sum;
};

static void
add_swing(void *ctx, pid_t pid)
{
    static const char marker[] = "EBSP_RANK=";
    struct swings *s = ctx;
    struct buf b = BUF_INIT(MAX_FILE);

    if (pid != s->except && read_file(pid, "environ", &b) &&
        memmem(b.data, b.len, marker, strlen(marker)))
        s->sum += proc_get_peak(pid).swing;
    buf_release(&b);
}

/* This is kept free for page tables and for files that are being written. */
#define RESERVE_BYTES 32e6

double
proc_get_spare_memory(pid_t except)
{
    struct swings s = {.except = except};
    struct machine_memory m;

    each_process(add_swing, &s);
    return machine_get_memory(&m, NULL) == 0
               ? (double)m.with_swap - (double)s.sum - RESERVE_BYTES
               : (double)INFINITY;
}

struct counting {
    pid_t leader;
    struct stat_line of_leader;
    struct proc_foreground foreground;
    struct proc_work sum;
};

/* A younger process may be a command that a tracker runs again and again. */
#define BRIEF_NS (2 * NS_PER_S)

static int64_t
get_tick_ns(void)
{
    return NS_PER_S / sysconf(_SC_CLK_TCK);
}

static bool
is_lasting(const struct counting *c, const struct stat_line *s)
{
    return s->parent == c->leader ||
           clock_boot_ns() - (int64_t)s->start * get_tick_ns() > BRIEF_NS;
}

static bool
is_in_foreground(const struct counting *c, pid_t pid, const struct stat_line *s)
{
    return pid == c->foreground.pid ||
           (s->session == c->leader &&
            ((int64_t)s->start + 1) * get_tick_ns() > c->foreground.since_ns &&
            is_lasting(c, s));
}

/* A command reads its libraries at each start, which may be megabytes.  Only
 * the counts of threads leave out the children that have ended. */
static uint64_t
count_own_reads(pid_t pid)
{
    char path[64];
    DIR *d = opendir(path_of(path, pid, "task"));
    const struct dirent *e;
    uint64_t thread, n = 0;

    while (d && (e = readdir(d)))
        if (str_u64(e->d_name, &thread))
            n += io_counts_read(pid, (long)thread).read;
    if (d)
        closedir(d);
    return n;
}

/* The counts of a whole process include its children that have ended, such as
 * the commands of a shell. */
static void
add_work(void *ctx, pid_t pid)
{
    struct counting *c = ctx;
    struct io_counts all;
    uint64_t saved;
    struct stat_line s;

    if (!read_stat(pid, &s) || s.start < c->of_leader.start ||
        !proc_descends(pid, c->leader))
        return;
    all = io_counts_read(pid, 0);
    all.read = is_lasting(c, &s) ? count_own_reads(pid) : 0;
    saved = all.written > all.stored ? all.written : all.stored;
    c->sum.saved += saved;
    c->sum.moved += saved + (all.read > all.fetched ? all.read : all.fetched);
    c->sum.resident += s.n_pages * (uint64_t)sysconf(_SC_PAGESIZE);
    if (is_in_foreground(c, pid, &s))
        c->sum.written +=
            s.n_threads > 1 ? io_counts_read(pid, pid).written : all.written;
}

struct proc_work
proc_count_work(pid_t leader, struct proc_foreground f)
{
    struct counting c = {.leader = leader, .foreground = f};

    if (read_stat(leader, &c.of_leader))
        each_process(add_work, &c);
    return c.sum;
}

bool
proc_descends(pid_t pid, pid_t ancestor)
{
    struct stat_line s;

    for (; pid > 1 && read_stat(pid, &s); pid = (pid_t)s.parent)
        if (s.parent == ancestor)
            return true;
    return false;
}

void
proc_signal_descendants(int signum)
{
    DIR *all = opendir("/proc");
    const struct dirent *e;
    uint64_t pid;

    if (!all)
        return;
    while ((e = readdir(all)))
        if (str_u64(e->d_name, &pid) && proc_descends((pid_t)pid, getpid()))
            (void)kill((pid_t)pid, signum);
    closedir(all);
}

/* ---- this process -------------------------------------------------------- */

void
proc_set_title(const char *title)
{
    struct buf line = BUF_INIT(MAX_FILE);

    (void)prctl(PR_SET_NAME, title);
    /* The two differ if a loader has started the program. */
    if (read_file(getpid(), "cmdline", &line) && line.len > strlen(title) &&
        strcmp(line.data, program_invocation_name) == 0) {
        memset(program_invocation_name, 0, line.len);
        memcpy(program_invocation_name, title, strlen(title) + 1);
    }
    buf_release(&line);
}
