/* SPDX-License-Identifier: Apache-2.0 */
/* Notices programs that differ from the run's in command, script or samples.
 * The warnings quote the run's command, so they stay in its log.  An error goes
 * to the joiner, too, and quotes nothing of it. */
#include "base/buf.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/program/program.h"

#include <string.h>

#define WORDS_SHOWN 200 /* bytes */

/* ---- commands ------------------------------------------------------------ */

/* The job's folder may exist on the hosts only. */
static const char *
get_folder(const struct coordinator *co)
{
    const char *dir = co->c.job->program.dir;

    return fs_is_dir(dir) ? dir : ".";
}

int
program_note_command(struct coordinator *co, struct err *err)
{
    return command_init(&co->program->command, co->c.job->program.argv,
                        get_folder(co), err);
}

static void
show_words(char to[WORDS_SHOWN], const struct buf *words)
{
    char shown[WORDS_SHOWN - 2];

    if (words->len == 0) {
        str_printf(to, WORDS_SHOWN, "none");
        return;
    }
    str_escape(shown, sizeof shown, words->data, words->len);
    str_printf(to, WORDS_SHOWN, "`%s`", shown);
}

static void
compare_arguments(struct worker_slot *w, const struct command *c)
{
    const struct coordinator *co = w->coordinator;
    struct buf own = BUF_INIT(JSON_MAX_BYTES), other = BUF_INIT(JSON_MAX_BYTES);
    char here[WORDS_SHOWN], there[WORDS_SHOWN];

    if (command_has_other_arguments(c, &co->program->command, &own, &other)) {
        w->program->has_other_command = true;
        show_words(here, &own);
        show_words(there, &other);
        log_warn(co->c.log, "run",
                 "worker %u (%s): its arguments differ from the run's: it has "
                 "%s where the run has %s",
                 w->rank, w->host, here, there);
    }
    buf_release(&own);
    buf_release(&other);
}

/* `how` follows the name of each file that differs. */
static void
compare_files(struct worker_slot *w, const struct command *c, const char *how)
{
    const struct coordinator *co = w->coordinator;
    const struct command_word *file;
    char shown[STR_SHOWN];
    size_t i = 0;

    while ((file = command_find_other_file(c, &co->program->command, &i))) {
        w->program->has_other_script |= file->is_script;
        w->program->has_other_command |= !file->is_script;
        log_warn(co->c.log, "run", "worker %u (%s): %s %s", w->rank, w->host,
                 str_show(shown, file->text), how);
    }
}

static int
compare_joiner(struct worker_slot *w, const struct command *c, struct err *err)
{
    const struct coordinator *co = w->coordinator;

    if (command_check_script(c, &co->program->command, err) != 0)
        return -1;
    compare_files(w, c, "is missing there, or differs from the run's");
    compare_arguments(w, c);
    return 0;
}

/* The run's own workers have its command.  Those on other hosts compare their
 * files before they start (job/program_env.h). */
static int
compare_command(struct worker_slot *w, const char *text, size_t n,
                struct err *err)
{
    const struct coordinator_config *run = &w->coordinator->c;
    struct command c;
    int r = command_parse(&c, text, n, err);

    if (r == 0 && w->seat)
        r = compare_joiner(w, &c, err);
    else if (r == 0 && run->starter->is_here(run->starter_ctx, w->rank))
        compare_files(w, &c,
                      "has changed since the run began, and this worker "
                      "has started with the new one");
    command_release(&c);
    return r;
}

/* An agent sends it again after a lost connection. */
int
program_on_script(struct worker_slot *w, const struct frame_head *h,
                  const void *body, struct err *err)
{
    if (!w->program->has_sent_script &&
        compare_command(w, body, h->body_len, err) != 0)
        return -1;
    w->program->has_sent_script = true;
    if (w->seat && conn_send_type(w->conn, MSG_SCRIPT) != 0)
        conn_close(w->conn, false);
    return 0;
}

/* ---- models -------------------------------------------------------------- */

static void
warn_of_code(const struct worker_slot *w, const char *owner)
{
    const struct coordinator *co = w->coordinator;
    int64_t begun_ns = fs_get_birth_ns(co->c.run, "log");
    struct buf edited = BUF_INIT(JSON_MAX_BYTES);

    if (begun_ns != 0)
        command_list_edited(&co->program->command, get_folder(co), begun_ns,
                            &edited);
    log_warn(co->c.log, "run",
             "worker %u (%s): its script, or a module in the script's folder, "
             "differs from that of %s%s%s",
             w->rank, w->host, owner,
             edited.len > 0 ? "; edited here since the run began: " : "",
             edited.len > 0 ? edited.data : "");
    buf_release(&edited);
}

static int
advise_on_resume(struct err *err)
{
    struct err cause = *err;

    err_clear(err);
    return err_set(err, cause.code,
                   "%s; resume with the model and data that the run has had, "
                   "or start a new run",
                   cause.text);
}

int
program_compare_model(struct worker_slot *w, const struct jcur *root,
                      struct err *err)
{
    const struct coordinator *co = w->coordinator;
    const struct program_model *known = &co->c.job->program.model;
    char owner[32] = "the checkpoint";
    struct program_model m;
    int r = program_model_read(&m, root, err);

    if (co->program->dealer.queue)
        str_printf(owner, sizeof owner, "worker %u", co->program->owner);
    else /* a resumed run may have become longer */
        m.epochs = known->epochs;
    w->program->has_same_code = m.code != 0 && known->code != 0 &&
                                !program_model_has_other_code(&m, known);
    if (r == 0 && program_model_compare(&m, known, owner, err) != 0)
        r = co->program->dealer.queue ? -1 : advise_on_resume(err);
    /* Samples that have differed from the start may do so on purpose. */
    if (r == 0 && coordinator_is_past_first_training(co) &&
        !w->program->has_other_samples &&
        program_model_has_other_samples(&m, known))
        r = err_set(err, ERR_CONFIG, "its samples are not those of %s", owner);
    if (r == 0 && program_model_has_other_samples(&m, known)) {
        w->program->has_other_samples = true;
        log_warn(co->c.log, "run",
                 "worker %u (%s): its samples differ from those of %s: does "
                 "the program split its data by an unseeded generator, or "
                 "do its files or their order differ?",
                 w->rank, w->host, owner);
    }
    if (r == 0 && !w->program->has_other_script &&
        program_model_has_other_code(&m, known)) {
        w->program->has_other_script = true;
        warn_of_code(w, owner);
    }
    /* Later programs are compared with all files that the run has seen.  The
     * first model of a resumed run takes the place of the known one. */
    if (r == 0 && co->program->dealer.queue)
        program_model_add_sources(known, &m);
    else if (r == 0)
        program_model_add_sources(&m, known);
    program_model_release(&m);
    return r;
}

void
program_judge_differences(const struct worker_slot *w)
{
    struct verdict *v = &w->coordinator->verdict;

    if (w->program->has_other_samples)
        verdict_add(v, VERDICT_DIFFERENT, "a worker has had other samples");
    if (w->program->has_other_script)
        verdict_add(v, VERDICT_DIFFERENT,
                    "a worker has run another script or module");
    if (w->program->has_other_command)
        verdict_add(v, VERDICT_DIFFERENT,
                    "a worker has had other arguments or files");
}

/* The first model is the standard for all others, so it comes from one of the
 * run's own workers as long as there is one.  In lockstep it comes from the
 * worker that is going to lead. */
static bool
must_wait(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    bool is_by_rank = co->mode.engine == ENGINE_LOCKSTEP;

    if (co->program->dealer.queue)
        return co->program->holds_models;
    for (const struct worker_slot *v = co->slot; v < co->slot + co->n_slots;
         v++)
        if (slot_is(v, SLOT_REMAINING) && !v->seat && !v->is_vacant &&
            (w->seat || (is_by_rank && v < w)))
            return true;
    return false;
}

bool
program_put_off_model(struct worker_slot *w, const struct frame_head *h,
                      const void *body, program_model_fn *handle)
{
    struct waiting_model *m = &w->program->waiting;

    if (!must_wait(w))
        return false;
    program_drop_model(w);
    *m = (struct waiting_model){handle,
                                BUF_INIT(frame_get_max_body(MSG_MODEL) + 1)};
    buf_add(&m->text, body, h->body_len);
    return true;
}

void
program_drop_model(struct worker_slot *w)
{
    buf_release(&w->program->waiting.text);
    w->program->waiting.handle = NULL;
}

void
program_retry_model(struct worker_slot *w)
{
    struct waiting_model m = w->program->waiting;
    struct frame_head h = {.type = MSG_MODEL, .body_len = (uint32_t)m.text.len};
    struct err err = ERR_INIT;

    if (must_wait(w))
        return;
    w->program->waiting = (struct waiting_model){0};
    if (buf_ok(&m.text, &err) != 0 || m.handle(w, &h, m.text.data, &err) != 0)
        coordinator_worker_lost(w->coordinator, w, err.code, err.text);
    buf_release(&m.text);
}

void
program_retry_models(struct coordinator *co)
{
    for (struct worker_slot *w = co->slot; w < co->slot + co->n_slots; w++)
        if (w->program->waiting.handle && co->state.phase < COORDINATOR_ENDING)
            program_retry_model(w);
}
