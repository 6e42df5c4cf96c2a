/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/join/task.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "core/job/for_joiner.h"

#include <string.h>

static int
decode(struct join *to, const char *bytes, size_t n, struct err *err)
{
    const char *end = n > 0 ? memchr(bytes, '\n', n) : NULL;

    if (!end)
        return -1;
    return join_decode(to, end + 1, n - (size_t)(end + 1 - bytes), err);
}

static char *
take(char **text)
{
    char *taken = *text;

    *text = NULL;
    return taken;
}

/* Every field that is not named here stays empty, whatever the coordinator has
 * said. */
static int
copy_harmless(struct join *to, struct join *said, const struct task_terms *t,
              struct err *err)
{
    *to = (struct join){
        .task = JOIN_TRAIN,
        .host = mem_strdup(t->coordinator->host),
        .port = t->coordinator->port,
        .rank = said->rank,
        .life = said->life,
        .tls = true,
        .is_joiner = true,
        .threads =
            said->threads < t->most_threads ? said->threads : t->most_threads,
        .data_dir = t->data_dir ? mem_strdup(t->data_dir) : NULL,
        .push_data = !t->command,
        .data_hash = said->data_hash,
        .job_dir = mem_strdup(t->data_dir ? t->data_dir : "."),
        .served = said->served,
        .echo = said->echo,
        .is_elsewhere = true,
        .slow = take(&said->slow),
        .pace_ms = said->pace_ms,
        .net = take(&said->net),
        .seed = said->seed,
        .age_ms = said->age_ms,
        .is_policy_open = said->is_policy_open,
        .has_limits = said->has_limits,
        .expects_local_steps = said->expects_local_steps,
        .splits_calls = said->splits_calls,
        .script_seeds = said->script_seeds,
        .gpu_groups = t->gpu_groups ? mem_strdup(t->gpu_groups) : NULL,
        .local_rank = t->local_rank,
        .local_workers = t->local_workers};
    memcpy(to->key, said->key, sizeof to->key);
    return to->host && to->job_dir && (to->data_dir || !t->data_dir) &&
                   (to->gpu_groups || !t->gpu_groups)
               ? 0
               : err_nomem(err);
}

static int
copy_job(struct join *to, const struct join *said, char *const *command,
         struct err *err)
{
    struct buf job = BUF_INIT(JOIN_MAX_BYTES);
    int r = for_joiner_take_job(said->job, command, &job, err);
    size_t len;

    to->job = buf_take(&job, &len);
    /* A program has the joiner's own environment. */
    if (r == 0 && command && !(to->program_env = mem_strdup("{}")))
        return err_nomem(err);
    return r;
}

int
task_read(struct join *to, const char *bytes, size_t n,
          const struct task_terms *terms, struct err *err)
{
    struct err why = ERR_INIT;
    struct join said;
    int r;

    *to = (struct join){0};
    /* The message of the parser could quote the key. */
    if (decode(&said, bytes, n, &why) != 0)
        return why.code == ERR_NOMEM
                   ? err_nomem(err)
                   : err_set(err, ERR_PROTO, "START: expected a join");
    r = copy_harmless(to, &said, terms, err);
    if (r == 0)
        r = copy_job(to, &said, terms->command, err);
    join_release(&said);
    if (r != 0)
        join_release(to);
    return r;
}
