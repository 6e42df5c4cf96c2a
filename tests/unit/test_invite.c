/* SPDX-License-Identifier: Apache-2.0 */
/* Invitations, the roster of a run, and what a joiner takes from a job. */
#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "core/job/for_joiner.h"
#include "core/job/job.h"
#include "core/job/keys.h"
#include "hosts/invite/roster.h"
#include "hosts/join/neighbours.h"
#include "hosts/join/task.h"
#include "tap.h"

#define SECRET                                                                 \
    "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"

static char python[] = "python3", script[] = "own.py";
static char *const command[] = {python, script, NULL};

static void
test_lines(void)
{
    static const struct {
        const char *text, *host; /* host NULL: it is refused */
    } cases[] = {
        {"ebsp-invitation 1 example.org:4711 2 " SECRET "\n", "example.org"},
        {"\xef\xbb\xbf \r\nebsp-invitation 1 [::1]:1 2 " SECRET " \r\n", "::1"},
        {"", NULL},
        {SECRET, NULL},
        {"ebsp-invitation 2 h:1 2 " SECRET, NULL},
        {"ebsp-invitation 1 h 2 " SECRET, NULL},
        {"ebsp-invitation 1 h:65536 2 " SECRET, NULL},
        {"ebsp-invitation 1 [h]:1 2 " SECRET, NULL},
        {"ebsp-invitation 1 [::1 2 " SECRET, NULL},
        {"ebsp-invitation 1 h:1 0 " SECRET, NULL},
        {"ebsp-invitation 1 h:1 2 " SECRET "0", NULL},
        {"ebsp-invitation 1 h:1 2 " SECRET " more", "h"},
        {"ebsp-invitation 1 h:1 2 0011223344\n", NULL},
        {"Here is the ebsp-invitation for you:\n```\nebsp-invitation 1 h:1 "
         "2 " SECRET "\n```\nbad luck",
         "h"},
        {"> \xe2\x80\x9c"
         "ebsp-invitation\xc2\xa0"
         "1 h:1 2\n> " SECRET ".\xe2\x80\x9d",
         "h"},
        {"ebsp\xe2\x80\x91invitation&nbsp;1 exam=\r\nple.org:1 2=20\r\n" SECRET
         "=20",
         "example.org"},
        {"Ebsp-invitation 1 h:1 2 " SECRET, "h"},
        {"ebsp-invitation 1 http://h:1/ 2 " SECRET, "h"},
        {"ebsp-invitation 1 <http://h:1|h:1> 2 " SECRET, "h"},
        {"ebsp-invitation 1 h:1<https://safe.example/?u=\nh%3A1> 2 " SECRET,
         "h"},
        {"ebsp-invitation 1 [[::1]:1](http://[::1]:1/) 2 " SECRET, "::1"},
        {"ebsp-invitation 1 httpd.example:1 2 " SECRET " <http://",
         "httpd.example"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct err err = ERR_INIT;
        struct invitation v;
        int r =
            invitation_parse(&v, cases[i].text, strlen(cases[i].text), &err);

        if (cases[i].host)
            ok(r == 0 && !strcmp(v.at.host, cases[i].host) && v.number == 2 &&
                   v.secret[31] == 0xff,
               "line %zu is read", i);
        else
            ok(err.code == ERR_CONFIG && !strstr(err.text, "0011"),
               "line %zu is refused, without its secret: %s", i, err.text);
    }
}

static void
test_wrapped(void)
{
    static const char line[] = "ebsp-invitation 1 example.org:4711 12 " SECRET;
    size_t n_read = 0, n_widths = 0;

    for (size_t width = 8; width < sizeof line; width++, n_widths++) {
        struct buf text = BUF_INIT(1 << 12);
        struct invitation v;

        for (size_t at = 0; at < strlen(line); at += width)
            buf_addf(&text, "> > %.*s\r\n", (int)width, line + at);
        buf_adds(&text, "> > a dead beef\r\n");
        n_read += invitation_parse(&v, text.data, text.len, NULL) == 0 &&
                  !strcmp(v.at.host, "example.org") && v.at.port == 4711 &&
                  v.number == 12 && v.secret[0] == 0 && v.secret[31] == 0xff;
        buf_release(&text);
    }
    is_int(n_read, n_widths, "a quoted line is read, wherever it was cut");
}

/* Returns the number of the joiner with this key, or 0 if it is refused. */
static uint32_t
enrol(struct roster *r, uint32_t invitation, uint8_t key, int64_t now)
{
    const uint8_t whole[JOIN_KEY_BYTES] = {key};
    const struct roster_joiner *j =
        roster_enrol(r, invitation, whole, "host", now, NULL);

    return j ? j->number : 0;
}

static void
test_roster(void)
{
    struct roster r = {0};
    struct invitation v;
    uint32_t number;

    roster_invite(&r, 0, 1, &v, NULL);
    roster_invite(&r, 100, 0, &v, NULL);
    is_int(enrol(&r, 1, 'a', 0), 1, "an invitation for one admits one");
    is_int(enrol(&r, 1, 'a', 0), 1, "also again, if its ADMIT was lost");
    is_int(enrol(&r, 1, 'b', 0), 0, "but no other");
    is_int(enrol(&r, 2, 'b', 99), 2, "an invitation admits before it expires");
    is_int(enrol(&r, 2, 'c', 99), 3, "any number");
    is_int(enrol(&r, 2, 'd', 100), 0, "and nobody afterwards");
    is_int(enrol(&r, 3, 'd', 0), 0, "an unknown one admits nobody");

    ok(roster_revoke(&r, "joiner2@host", &number, NULL) == 0 && number == 2 &&
           r.joiner[1].is_revoked && !r.joiner[2].is_revoked,
       "revoking a joiner spares the others");
    is_int(enrol(&r, 2, 'e', 0), 0, "it cannot come back with a new key");
    ok(roster_revoke(&r, "invitation2", &number, NULL) == 0 &&
           r.joiner[2].is_revoked && !r.joiner[0].is_revoked,
       "an invitation takes its own joiners along");
    ok(roster_revoke(&r, "joiner4", &number, NULL) != 0 &&
           roster_revoke(&r, "invitation0", &number, NULL) != 0 &&
           roster_revoke(&r, "1", &number, NULL) != 0,
       "other names are unknown");
    roster_forget(&r, &r.joiner[0]);
    ok(!roster_find_joiner(&r, 1) && roster_find_joiner(&r, 3),
       "a forgotten joiner leaves the numbers of the others");
    roster_release(&r);
}

static void
test_hostile_start(void)
{
    static char host[] = "elsewhere", dir[] = "/etc";
    static char job[] =
        "{\"name\": \"n\", \"command\": [\"other\"], \"chdir\": \"/etc\", "
        "\"env\": [\"A=b\"], \"ddp\": true, \"threads\": 9, \"init_from\": "
        "\"x\", \"emulate\": {\"slow\": \"0:trace(x)\", \"fixed\": 1}}";
    static char env[] = "{\"env\": {\"LD_LIBRARY_PATH\": \"x\"}, \"files\": "
                        "{\"own.py\": 1, \"private\": 2}}";
    const struct join said = {.task = JOIN_PROBE,
                              .host = host,
                              .port = 1,
                              .rank = 3,
                              .threads = 1000,
                              .data_dir = dir,
                              .job_dir = dir,
                              .job = job,
                              .shared = true,
                              .program_env = env};
    const struct endpoint at = {"here", 2};
    struct task_terms terms = {&at, command, NULL, 2, 0, 1, NULL};
    struct buf bytes = BUF_INIT(JOIN_MAX_BYTES);
    struct join j;

    join_encode(&said, &bytes, NULL);
    is_int(task_read(&j, bytes.data, bytes.len, &terms, NULL), 0, "a START");
    ok(j.task == JOIN_TRAIN && j.rank == 3 && j.tls && !j.shared &&
           !j.data_dir && !strcmp(j.job_dir, ".") && j.threads == 2 &&
           !strcmp(j.host, "here") && j.port == 2,
       "the joiner decides on task, address and folders");
    is_str(j.job,
           "{\"name\":\"n\",\"emulate\":{\"fixed\":1},"
           "\"command\":[\"python3\",\"own.py\"]}",
           "and on the command");
    is_str(j.program_env, "{}", "no variable is set, and no file compared");
    join_release(&j);

    terms.command = NULL;
    task_read(&j, bytes.data, bytes.len, &terms, NULL);
    ok(!j.program_env && !strstr(j.job, "command") && j.push_data,
       "a joiner without a command runs none");
    join_release(&j);
    buf_release(&bytes);
}

static bool
reaches_worker(const char *key)
{
    struct buf text = BUF_INIT(256), taken = BUF_INIT(256);
    bool reaches;

    buf_addf(&text, "{\"%s\":1}", key);
    reaches = for_joiner_take_job(text.data, NULL, &taken, NULL) == 0 &&
              !strcmp(taken.data, text.data);
    buf_release(&text);
    buf_release(&taken);
    return reaches;
}

/* With a key withheld by mistake, joiners would compute something else. */
static void
test_withheld_keys(void)
{
    struct buf keys = BUF_INIT(4096);

    for (const struct job_key *k = job_keys; k->path; k++)
        if (!(k->flags & KEY_INNER) && !reaches_worker(k->path))
            buf_addf(&keys, " %s", k->path);
    is_str(keys.data,
           " description command chdir env gpu_groups movements local_steps "
           "ddp data_dir init_from threads device eval_device bfloat16 hosts "
           "origin $schema",
           "only these keys of a job do not reach a joiner's worker");
    ok(!reaches_worker("unheard_of"), "nor does an unknown key");
    ok(!reaches_worker("emulate.lie"), "nor one that is named like a path");
    buf_release(&keys);
}

static void
test_private_job(void)
{
    static char path[] = "env", value[] = "[\"TOKEN=private\"]";
    static char origin[] = "--env TOKEN=private";
    const struct job_override env = {path, value, origin};
    struct buf text = BUF_INIT(1 << 20);
    struct job j;

    job_load_program(&j, NULL, command, &env, 1, NULL);
    ok(for_joiner_describe(&j, &text, NULL) == 0 &&
           !strstr(text.data, "private") && !strstr(text.data, "python3"),
       "a joiner is told neither command nor variables");
    buf_release(&text);
    job_release(&j);
}

static void
test_neighbours(void)
{
    struct neighbours k;

    setenv("SLURM_LOCALID", "1", 1);
    setenv("SLURM_STEP_TASKS_PER_NODE", "2(x3),1", 1);
    setenv("OMPI_COMM_WORLD_LOCAL_RANK", "2", 1);
    setenv("OMPI_COMM_WORLD_LOCAL_SIZE", "4", 1);
    k = neighbours_take();
    ok(k.own == 2 && k.n == 4, "mpirun counts before Slurm");
    k = neighbours_take();
    ok(k.own == 1 && k.n == 2, "its variables are removed");
    setenv("SLURM_LOCALID", "-1", 1);
    k = neighbours_take();
    ok(k.own == 0 && k.n == 1, "nonsense is ignored");
}

int
main(void)
{
    test_lines();
    test_wrapped();
    test_roster();
    test_hostile_start();
    test_withheld_keys();
    test_private_job();
    test_neighbours();
    return done();
}
