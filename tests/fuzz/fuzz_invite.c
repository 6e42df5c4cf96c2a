/* SPDX-License-Identifier: Apache-2.0 */
/* The bytes as an invitation, as the roster of a run, and as the bulk of a
 * START that a hostile coordinator sends to a joiner. */
#include "base/err.h"
#include "base/json.h"
#include "hosts/invite/roster.h"
#include "hosts/join/task.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
expect(int holds)
{
    if (!holds)
        abort();
}

/* What is accepted is written and read again to the same. */
static void
try_invitation(const char *text, size_t n)
{
    char line[INVITATION_CAP];
    struct invitation v, again;

    if (invitation_parse(&v, text, n, NULL) != 0)
        return;
    invitation_format(line, &v);
    expect(invitation_parse(&again, line, strlen(line), NULL) == 0);
    expect(!strcmp(v.at.host, again.at.host) && v.at.port == again.at.port &&
           v.number == again.number &&
           !memcmp(v.secret, again.secret, sizeof v.secret));
}

static void
try_roster(const char *text, size_t n)
{
    struct roster r;

    if (roster_parse(&r, "roster", text, n, NULL) == 0)
        for (uint32_t i = 0; i < r.n_joiners; i++)
            expect(roster_find_invitation(&r, r.joiner[i].invitation) != NULL);
    roster_release(&r);
}

static void
try_start(const char *text, size_t n, char *const *command)
{
    static const struct endpoint at = {"here", 1};
    const struct task_terms terms = {
        .coordinator = &at, .command = command, .most_threads = 2};
    struct err err = ERR_INIT;
    const json_t *argv;
    struct json_doc job;
    struct join j;

    if (task_read(&j, text, n, &terms, &err) != 0) {
        expect(err.code != ERR_OK);
        return;
    }
    expect(j.task == JOIN_TRAIN && j.is_joiner && j.tls && !j.shared &&
           !j.data_dir && j.threads <= 2 && !strcmp(j.host, "here") &&
           !j.program_env == !command && j.push_data == !command);
    expect(json_doc_parse(&job, "job", j.job, strlen(j.job), NULL) == 0);
    argv = json_object_get(job.root, "command");
    expect(command ? json_array_size(argv) == 1 &&
                         !strcmp(json_string_value(json_array_get(argv, 0)),
                                 command[0])
                   : !argv);
    expect(!json_object_get(job.root, "chdir"));
    json_doc_release(&job);
    join_release(&j);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static char word[] = "own.py";
    char *const command[] = {word, NULL};
    const char *text = (const char *)data;

    try_invitation(text, size);
    try_roster(text, size);
    try_start(text, size, NULL);
    try_start(text, size, command);
    return 0;
}
