/* SPDX-License-Identifier: Apache-2.0 */
/* Sends a script to the shell of a host, and then the bundle as a tar file. */
#include "hosts/launch/send/bundle.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/str.h"
#include "hosts/launch/piped.h"
#include "net/wire/frame.h"
#include "net/wire/join.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#define WANTED "ebsp-wanted"

/* packaging/manylinux reads this release of glibc 2, and builds for it. */
#define WHEEL_GLIBC "28"
#define USE_WHEEL                                                              \
    "the portable wheel needs only 2." WHEEL_GLIBC                             \
    "; install it here, from the source of ebsp:\n"                            \
    "./quickstart wheel && pip install --force-reinstall --no-deps "           \
    "build/ebsp-*.whl"

/* The shell reads all of this block before it runs any of it, and the tar file
 * is sent only after WANTED.  So the shell takes none of the file for commands.
 * A bundle gets its name when it is complete and has proved to run.  A host
 * that cannot run it keeps its own ebsp, also if that lacks a part.  One that
 * does not tell its C library gets the bundle on trial.  The user sees four
 * lines of 100 characters at most (launch/explain.c). */
static const char script[] =
    "greets() {\n"
    "    \"$own\" worker $1 </dev/null 2>/dev/null | grep -qxF \"$greeting\"\n"
    "}\n"
    "greets $trial && \"$own\" worker --hashes </dev/null 2>/dev/null |\n"
    "    grep -qw $hash && exit $not_needed\n"
    "to=$HOME/" BUNDLE_CACHE "/$name\n"
    "[ ! -x \"$to/ebsp\" ] || exit 0\n"
    "refuse() {\n"
    "    if greets --receive; then\n"
    "        echo \"" JOIN_WARNING "it keeps its own ebsp, which is not \\\n"
    "the same as this one: $1\" >&2\n"
    "        exit $not_needed\n"
    "    fi\n"
    "    printf '%s\\n' \"$@\" >&2\n"
    "    exit 3\n"
    "}\n"
    "build='build ebsp on such a host, and name it with --remote-path'\n"
    "[ \"$(uname -sm)\" = \"$system\" ] || refuse \\\n"
    "    \"the host is $(uname -sm), but this ebsp is for $system\" \\\n"
    "    \"$build\"\n"
    "needs=\"but this ebsp needs glibc 2.$glibc or later\"\n"
    "has=$(getconf GNU_LIBC_VERSION 2>/dev/null || ldd --version 2>&1)\n"
    "case $has in\n"
    "musl*) refuse \"the host has musl, $needs\" \\\n"
    "    'use a container with glibc there' ;;\n"
    "'glibc 2.'[0-9]*)\n"
    "    minor=${has#*.}\n"
    "    minor=${minor%%[!0-9]*}\n"
    "    if [ $minor -lt $glibc ]; then\n"
    "        set -- \"the host has $has, $needs\"\n"
    "        [ $minor -ge " WHEEL_GLIBC " ] || refuse \"$1\" \"$build\"\n"
    "        refuse \"$1\" '" USE_WHEEL "'\n"
    "    fi\n"
    "esac\n"
    "mkdir -p \"${to%/*}\" && part=$(mktemp -d \"$to.XXXXXX\") || exit 3\n"
    "trap 'rm -rf \"$part\"' EXIT\n"
    "trap 'exit 3' HUP PIPE TERM\n"
    "echo " WANTED "\n"
    "tar -xmof - -C \"$part\" && \"$part/ebsp\" --version >/dev/null || exit "
    "3\n"
    "mv -T \"$part\" \"$to\" 2>/dev/null || [ -x \"$to/ebsp\" ]\n"
    "exit\n";

/* job/program_env.c undoes this for the user's program. */
static const char starter[] =
    "#!/bin/sh\n"
    "EBSP_BUNDLE=${0%/*}\n"
    "LD_LIBRARY_PATH=$EBSP_BUNDLE/lib${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}\n"
    "export EBSP_BUNDLE LD_LIBRARY_PATH\n"
    "exec \"$EBSP_BUNDLE/tree/ebsp\" \"$@\"\n";

/* ---- tar ----------------------------------------------------------------- */

#define BLOCK 512

/* The head of a file in the format ustar of POSIX; numbers are octal. */
struct tar_head {
    char name[100], mode[8], user[8], group[8], size[12], time[12], sum[8];
    char type, link[100], magic[8], rest[247];
};
static_assert(sizeof(struct tar_head) == BLOCK, "a head is one block");

static const char zeros[2 * BLOCK];

static int
write_member(int fd, const char *name, const void *bytes, size_t n,
             struct err *err)
{
    struct tar_head h = {.mode = "0000755",
                         .user = "0000000",
                         .group = "0000000",
                         .time = "00000000000",
                         .type = '0',
                         .magic = {'u', 's', 't', 'a', 'r', 0, '0', '0'}};
    unsigned sum = 0;

    if (!str_printf(h.name, sizeof h.name, "%s", name))
        return err_set(err, ERR_CONFIG, "%s: the name is too long", name);
    (void)str_printf(h.size, sizeof h.size, "%011zo", n);
    memset(h.sum, ' ', sizeof h.sum);
    for (size_t i = 0; i < sizeof h; i++)
        sum += ((const uint8_t *)&h)[i];
    (void)str_printf(h.sum, sizeof h.sum, "%06o", sum);
    if (fs_write_all(fd, &h, sizeof h, err) != 0 ||
        fs_write_all(fd, bytes, n, err) != 0)
        return -1;
    return fs_write_all(fd, zeros, (BLOCK - n % BLOCK) % BLOCK, err);
}

/* The starter comes last: without it a part of a bundle fails its trial.
 * `lost` is why the host takes nothing more. */
static int
write_bundle(int fd, const struct bundle *b, struct err *lost, struct err *err)
{
    struct ticker *ticker =
        piped_show_transfer("sending ebsp", b->n_bytes, true);
    struct buf bytes = BUF_INIT(BUNDLE_MAX_FILE);
    char size[32];
    int r = 0;

    dprintf(STDERR_FILENO, JOIN_NOTE "sending ebsp (%s) to ~/%s\n",
            str_bytes(size, (double)b->n_bytes), BUNDLE_CACHE);
    for (size_t i = 0; r == 0 && i < b->n; i++) {
        buf_clear(&bytes);
        r = fs_read_regular(b->v[i].source, &bytes, err);
        if (r == 0)
            r = write_member(fd, b->v[i].name, bytes.data, bytes.len, lost);
    }
    if (r == 0)
        r = write_member(fd, "ebsp", starter, strlen(starter), lost);
    if (r == 0)
        (void)fs_write_all(fd, zeros, sizeof zeros, NULL); /* the end */
    ticker_stop(ticker);
    buf_release(&bytes);
    return r;
}

/* ---- the session --------------------------------------------------------- */

/* This is short, so that it also arrives where large packets do not. */
static void
write_opening(int fd)
{
    dprintf(fd,
            "greeting='" JOIN_GREETING "%d %s'; echo; echo \"$greeting\"; "
            "$(command -v timeout >/dev/null && echo timeout %d) head -n 1 || "
            "exit 3\n",
            WIRE_VERSION, join_version(), JOIN_INPUT_S);
}

/* `own` has no character that is special to a shell, but for a leading ~/. */
static void
write_script(int fd, const char *name, const char *own, const char *trial,
             const struct bundle *b)
{
    struct utsname u = {0};

    (void)uname(&u);
    dprintf(fd,
            "{\nname=%s own=%s trial=%s not_needed=%d system='%s %s'\n"
            "glibc=%u hash=%016" PRIx64 "\n%s}\n",
            name, own, trial, BUNDLE_NOT_NEEDED, u.sysname, u.machine,
            bundle_find_glibc(b),
            strcmp(trial, "--has-client") == 0 ? b->whole : b->program, script);
}

int
bundle_run_installer(const char *name, const char *own, const char *trial,
                     const char *const *ssh, int *status, struct err *err)
{
    struct err lost = ERR_INIT;
    struct piped shell;
    struct bundle b;
    int r = 0;

    if (bundle_init(&b, err) != 0 ||
        piped_start(&shell, ssh, false, err) != 0) {
        bundle_release(&b);
        return -1;
    }
    write_opening(shell.to);
    if (piped_greet(&shell))
        write_script(shell.to, name, own, trial, &b);
    if (piped_pass_lines(&shell, WANTED))
        r = write_bundle(shell.to, &b, &lost, err);
    bundle_release(&b);
    *status = piped_wait(&shell);
    if (lost.code == ERR_OK)
        return r;
    return *status != 0 ? 0 : err_set(err, lost.code, "%s", lost.text);
}
