/* SPDX-License-Identifier: Apache-2.0 */
/* The table of the engine of `ebsp run`, and its small entries. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/program/program.h"
#include "live/coordinator/waits/waits.h"

#include <math.h>
#include <string.h>
#include <unistd.h>

/* ---- the run ------------------------------------------------------------- */

/* The run counts on from its newest checkpoint, although the programs begin
 * with their first training. */
static int
load_model(struct coordinator *co, struct err *err)
{
    struct trained_model *m = co->model;
    uint64_t version;

    if (!co->c.resume)
        return trained_model_load(m, false, -1, err);
    if (checkpoint_load_counts(co->c.resume, &m->before, &version, err) != 0 ||
        checkpoint_trainings_find(&co->program->resumed, co->c.run,
                                  co->c.resume, err) != 0)
        return err_wrap(err, "resume");
    if (trained_model_load(m, false, -1, err) != 0)
        return -1;
    store_set_version(m->ledger.store, version);
    m->ledger.samples = m->before.samples;
    m->samples_before = ledger_get_samples(&m->ledger);
    return 0;
}

/* The ledger is made again when the first program has described its tensors. */
int
program_load(struct coordinator *co, struct err *err)
{
    struct run_program *p =
        mem_alloc(1, sizeof *p + co->n_slots * sizeof *p->slot);

    if (!p)
        return err_nomem(err);
    co->program = p;
    EACH_SLOT (w, co)
        w->program = &p->slot[w->rank];
    p->reserved_fd = -1;
    p->journal.file.run = co->c.run;
    trained_model_init_only(co);
    if (program_note_command(co, err) != 0 || load_model(co, err) != 0)
        return -1;
    p->notice_size =
        (uint32_t)strnlen(co->model->before.notice, sizeof p->notice);
    memcpy(p->notice, co->model->before.notice, p->notice_size);
    return 0;
}

/* Workers on this machine inherit the memory of the parameters before its size
 * is known. */
int
program_reserve_params(struct coordinator *co, struct err *err)
{
    (void)err;
    if (co->c.share)
        co->program->reserved_fd = shm_reserve("ebsp-parameters");
    co->c.share = co->program->reserved_fd >= 0;
    return 0;
}

void
program_close(struct coordinator *co)
{
    if (!co->program)
        return;
    EACH_SLOT (w, co) {
        program_forget_totals(w);
        program_drop_model(w);
    }
    journal_close(&co->program->journal.file);
    checkpoint_trainings_release(&co->program->resumed);
    command_release(&co->program->command);
    dealer_release(&co->program->dealer);
    if (co->program->reserved_fd >= 0)
        close(co->program->reserved_fd);
    mem_free(co->program);
}

void
program_describe_start(const struct coordinator *co, struct events *e)
{
    events_uint(e, "per_epoch", ledger_get_per_epoch(&co->model->ledger));
}

/* Most errors of a script show only in its first step. */
bool
program_is_proven(const struct coordinator *co)
{
    struct policy_host_stats hs;

    policy_host_get_stats(co->host, &hs);
    return hs.pushes > 0;
}

uint32_t
program_get_epochs(const struct trained_model *m)
{
    return m->c.job->program.model.epochs;
}

static void
on_settled(struct coordinator *co)
{
    program_answer_totals(co);
    CALL_OPTIONAL(program_get_dealing(co)->on_settled, co);
}

static void
save_notice(const struct coordinator *co, char *to, size_t cap)
{
    const struct run_program *p = co->program;

    if (program_get_dealing(co)->depends_on_lead)
        str_printf(to, cap, "%.*s", (int)p->notice_size,
                   (const char *)p->notice);
}

/* The rate of the ledger only multiplies the program's own rate. */
double
program_show_rate(const struct coordinator *co, double lr)
{
    if (co->c.job->program.model.optimizer == PROGRAM_OWN)
        return NAN;
    return lr *
           optim_get_group(store_get_optim(co->model->ledger.store), 0)->lr;
}

/* ---- workers ------------------------------------------------------------- */

/* A program has no data set here, so the parameters take its place. */
void
program_get_shared(const struct worker_slot *w, int fd[JOIN_FDS])
{
    const struct coordinator *co = w->coordinator;

    fd[0] = fd[2] = co->program->reserved_fd >= 0
                        ? co->program->reserved_fd
                        : store_get_fd(co->model->ledger.store);
    fd[1] = w->shared.fd;
}

void
program_check_joined(struct worker_slot *w, int64_t now_ns)
{
    struct coordinator *co = w->coordinator;
    const struct program *p = &co->c.job->program;
    int64_t waited_ns = waits_get_idle(w, w->since_ns, now_ns);
    int64_t limit_ns = (int64_t)(p->join_limit * NS_PER_S);
    char who[208], why[WIRE_TEXT_CAP];

    if (w->program->has_trained) {
        deadline_check_ready(w, true, now_ns);
    } else if (w->program->has_trainer) {
        program_answer_trainer(w);
    } else if (w->program->waiting.handle) {
        w->since_ns = now_ns; /* it is not the one that is late */
        program_retry_model(w);
    } else if (waited_ns <= limit_ns) {
        waits_warn_of_excess(w, w->since_ns, limit_ns, "--join-limit");
    } else {
        /* A joiner gets this text, and must not learn the run's command. */
        str_printf(who, sizeof who, "`%.200s`", p->text);
        str_printf(why, sizeof why,
                   "%s has not joined within %g s, and shows no work "
                   "(--join-limit gives it more time): %s",
                   w->seat ? "its program" : who, p->join_limit,
                   stalls_get_present(w, program_ask_about_join(p)));
        coordinator_worker_lost(co, w, ERR_CONFIG, why);
    }
}

void
program_describe_joined(const struct coordinator *co, char *to, size_t cap)
{
    str_printf(to, cap,
               "`%.200s` has not joined yet, which is normal while it imports "
               "and loads",
               co->c.job->program.text);
}

/* The mini-batches that a program has read ahead go to the others only when it
 * is lost.  These need them when they have nothing else to do. */
static bool
lack_its_batches(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    return w->state == SLOT_AWAY && coordinator_count_in(co, SLOT_READY) == 0 &&
           coordinator_count_in(co, SLOT_CUT) == 0;
}

const struct engine_ops program_engine = {
    .load = program_load,
    .open = program_reserve_params,
    .release = program_close,
    .delays_start = program_ask_values,
    .allows_start = absence_allows_start,
    .describe_start = program_describe_start,
    .is_proven = program_is_proven,
    .on_settled = on_settled,
    .end_if_done = program_end_if_done,
    .let_finish = program_let_finish,
    .get_epochs = program_get_epochs,
    .show_rate = program_show_rate,
    .add_need = program_add_need,
    .save_notice = save_notice,

    .frames = program_frames,
    .max_body = FRAME_MAX_BODY,
    .get_shared = program_get_shared,
    .check_joined = program_check_joined,
    .describe_joined = program_describe_joined,
    .check_finishing = program_check_finishing,
    .on_cut = program_on_cut,
    .gives_up_silent = lack_its_batches,
    .forget = program_on_lost,
    .on_exit = program_on_exit,

    .has_work = program_has_work,
    .wakes_idle = true,
    .take = program_deal,
    .get_key = program_get_key,
    .amend_order = program_amend_order,
    .on_fetch = program_on_fetch,
    .describe_order = program_describe_order,
    .long_step_level = LOG_INFO, /* a script may test and save between steps */

    .take_answer = program_take_answer,
    .describe_push = program_describe_push,
    .accept = program_accept,
    .blame_data = program_blame_data,
    .retry = program_retry,
    .pass_on = program_pass_on,
    .on_late_push = program_on_late_push,
};
