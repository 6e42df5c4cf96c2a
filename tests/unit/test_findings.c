/* SPDX-License-Identifier: Apache-2.0 */
/* What a host lacks is said once and safely, and paths move into its copy. */
#include "base/buf.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/str.h"
#include "core/job/env/copy.h"
#include "core/job/program.h"
#include "hosts/cluster/cluster.h"
#include "hosts/cluster/findings.h"
#include "tap.h"

#include <unistd.h>

static char top[] = "/tmp/ebsp-findings-XXXXXX";
static struct buf said = BUF_INIT(1 << 20);

static void
on_text(void *ctx, bool is_warning, const char *text)
{
    (void)ctx;
    buf_addf(&said, "%s%s\n", is_warning ? "! " : "", text);
}

static void
on_doubt(void *ctx, const char *reason)
{
    (void)ctx;
    (void)reason;
}

static const char *
take(struct findings *f, const char *host, const char *line)
{
    buf_clear(&said);
    findings_take(f, host, line);
    return said.len > 0 ? said.data : "";
}

static void
test_lines(struct findings *f)
{
    is_str(take(f, "a", "versions x=1 y=1 z=1"), "", "one host differs not");
    is_str(take(f, "b", "versions x=2 y=1 z=3 w=1"),
           "the hosts have imported other versions (--send-env gives them "
           "yours): x (1 on a, 2 on b), z (1 on a, 3 on b)\n",
           "one note has all that differ");
    is_str(take(f, "c", "versions x=2"), "", "and is not repeated");
    is_str(take(f, "a", "file nowhere"), "", "a file that is not here either");
    is_str(take(f, "a", "file copy/my data/x"),
           "! a lacks copy/my data/x, which this machine has: add --send . "
           "--send copy\n",
           "a folder to send");
    is_str(take(f, "a", "module torch"), "", "a host has one explanation");
    ok(strstr(take(f, "b", "file copy/new"), "a worker on this machine has"),
       "a file that is younger than the run cannot be sent");
    is_str(take(f, "a", "variable EBSP_NEVER_SET a.py:1"), "",
           "a variable that is not set here");
}

static void
test_hostile(struct findings *f)
{
    static const char *const words[] = {
        "versions", "variable", "module", "model", "cached", "file",
        " ",        " ",        "=",      "/",     "~",      "../",
        "copy",     "PATH",     "\033",   "\xff"};
    struct rng rng;
    bool is_safe = true;

    rng_init(&rng, tap_seed(1));
    for (int i = 0; i < 20000; i++) {
        char line[256], host[16];

        (void)str_printf(line, sizeof line, "%s ", words[rng_below(&rng, 6)]);
        for (uint64_t n = rng_below(&rng, 8); n > 0; n--)
            (void)str_printf(line + strlen(line), 16, "%s",
                             words[rng_below(&rng, ARRAY_LEN(words))]);
        (void)str_printf(host, sizeof host, "h%d", i);
        is_safe &= !strpbrk(take(f, host, line), "\033\xff");
    }
    ok(is_safe, "random lines put no control character on the terminal");
}

static void
test_copy(void)
{
    json_t *copy = json_pack("{s:s, s:{s:s}, s:{s:s, s:s}}", "path", "copy",
                             "names", "/ebsp-absent", "", "links", "a/link",
                             "/my data", "copy/new", "/my data");
    json_t *owner = json_array();
    char target[64] = "";

    is_str(env_copy_move(copy, "--data=/ebsp-absent/my data/x", owner),
           "--data=copy/my data/x", "a path that only the copy has");
    is_str(env_copy_move(copy, "/ebsp-absent/out/deep", owner), "copy/out/deep",
           "one that the program will make");
    is_str(env_copy_move(copy, "/ebsp-absent2", owner), "/ebsp-absent2",
           "another folder");
    (void)json_object_set_new(json_object_get(copy, "names"), "",
                              json_string(""));
    is_str(env_copy_move(copy, "/dev/absent", owner), "/dev/absent",
           "a path of which the host has more");
    buf_clear(&said);
    env_copy_link(copy, &said);
    (void)!readlink("a/link", target, sizeof target - 1);
    is_str(target, "copy/my data", "a free name gets a link");
    ok(said.len > 0 && strstr(said.data, "has its own copy/new"),
       "and the host's own file stays");
    json_decref(copy);
    json_decref(owner);
}

int
main(void)
{
    static const char *argv[] = {"python3", "train.py", NULL};
    const struct program program = {.argv = argv, .dir = top};
    const struct cluster_options options = CLUSTER_OPTIONS_INIT;
    struct findings f = {.program = &program,
                         .options = &options,
                         .on_text = on_text,
                         .on_doubt = on_doubt};

    if (!mkdtemp(top) || chdir(top) != 0 ||
        fs_mkdir("copy/my data/x", true, NULL) != 0 ||
        fs_write("copy/new", "", 0, NULL) != 0)
        return EXIT_FAILURE;
    test_lines(&f);
    test_hostile(&f);
    test_copy();
    findings_release(&f);
    buf_release(&said);
    (void)fs_remove(top, NULL);
    return done();
}
