/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/session_result.h"
#include "base/buf.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/shell.h"
#include "base/rate.h"
#include "base/str.h"
#include "cmd/session_advice.h"
#include "cmd/session_benefit.h"
#include "core/checkpoint/trainings.h"
#include "core/job/evaluate.h"
#include "core/job/outcome/baseline.h"
#include "core/rundir/rundir.h"
#include "core/rundir/verdict.h"
#include "live/coordinator/coordinator.h"
#include "study/sim/whatif.h"

#include <math.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

/* Shows what the policy gained over bsp.  Only a hint: prints nothing when
 * the simulation fails, or when computing times do not explain the run,
 * because links were slow or workers lost.  Nor when workers computed only
 * parts of the network: the time of a whole iteration is then unknown.  Nor in
 * lockstep or with several models, which this simulation does not model. */
static void
print_bsp_cost(const struct train *t, const char *run,
               const struct train_session *s)
{
    const char *const spec[] = {t->policy.spec, "bsp"};
    struct sim_result result[2], *mine = &result[0], *bsp = &result[1];
    uint64_t n = t->models ? 0 : s->samples / t->job.batch;
    uint32_t workers = t->job.workers;
    /* Peers send parts, but compute everything. */
    bool is_partial = (t->policy.p.needs & EBSP_CAN_PARTS) &&
                      !(t->policy.p.needs & EBSP_CAN_PEERS);

    if (is_partial || t->job.program.is_lockstep || workers < 2 ||
        n < 2 * workers || !strcmp(t->policy.p.name, "bsp") ||
        whatif(run, spec, 2, workers, n, t->job.batch, result, NULL) != 0 ||
        mine->seconds < 0.75 * s->seconds)
        return;
    printf("bsp would have taken %.1f times as long and waited %.1f%% of the "
           "time (simulated on the recorded times)\n",
           bsp->seconds / mine->seconds, 100 * bsp->waiting_share);
}

static bool
is_current_folder(const char *path)
{
    struct stat a, b;

    return stat(path, &a) == 0 && stat(".", &b) == 0 && a.st_dev == b.st_dev &&
           a.st_ino == b.st_ino;
}

/* The command has those options of the run that the script can notice.  A limit
 * may force a cut on a trainer that would else get whole mini-batches. */
static void
print_check(const struct program *p)
{
    struct buf options = BUF_INIT(4 * JSON_MAX_BYTES);

    buf_adds(&options, "-n 2 -p balance");
    if (p->is_ddp)
        buf_adds(&options, " --ddp");
    else if (p->mini_batches == PROGRAM_CUT || program_has_limits(p))
        buf_adds(&options, " --mini-batches cut");
    if (p->batch_norm != PROGRAM_NORM_AUTO)
        buf_addf(&options, " --batch-norm %s",
                 program_batch_norm_names[p->batch_norm]);
    if (!p->joins_trainers && !p->is_ddp)
        buf_adds(&options, " --no-auto-join");
    if (!is_current_folder(p->dir)) {
        buf_adds(&options, " --chdir ");
        shell_add_word(&options, p->dir);
    }
    for (size_t i = 0; p->env[i]; i++) {
        buf_adds(&options, " --env ");
        shell_add_word(&options, p->env[i]);
    }
    if (!options.bad)
        printf("to compare the gradients: ebsp check %s -- %s\n", options.data,
               p->text);
    buf_release(&options);
}

static void
print_verdict(const struct train *t, const json_t *summary)
{
    struct verdict_text text = verdict_describe(summary);

    for (unsigned i = 0; i < text.n; i++)
        printf("%s\n", text.line[i]);
    if (text.needs_check && t->job.program.argv)
        print_check(&t->job.program);
}

static void
print_best(const struct train *t, const json_t *best)
{
    const char *of = json_get_text(best, "of");
    char score[96];

    printf("the best model is kept, that of epoch %.4g: %s %s\n",
           json_get_number(best, "epoch"), of,
           evaluation_text(score, t->data, of,
                           json_get_number(best, "accuracy"),
                           json_get_number(best, "loss")));
}

/* Prints what guessing reaches, and warns if the model does no better. */
static void
print_baseline(const struct train *t, double accuracy, double loss)
{
    const struct dataset *d = t->data;
    const char *guess = d->type == DATA_TOKENS ? "the commonest token"
                        : d->n_classes         ? "the commonest class"
                                               : "the mean";
    struct evaluation base;
    char error[32];

    if (!isfinite(d->n_classes ? accuracy : loss) ||
        baseline_evaluate(d, &base, NULL) != 0)
        return;
    if (d->n_classes)
        printf("always guessing %s gives %.2f%%\n", guess, 100 * base.accuracy);
    else
        printf(
            "always guessing %s gives an error of %s\n", guess,
            evaluation_error_text(error, evaluation_get_error(d, base.loss)));
    if (baseline_is_beaten(d, &base, accuracy, loss))
        return;
    fflush(stdout); /* the result first, when both go to the same file */
    fprintf(stderr,
            "%s: warning: the model is no better than always guessing %s, as "
            "far as %zu test samples can tell\n",
            t->options->command, guess, d->test.n);
}

static void
warn_of_setback(const struct train *t, const json_t *summary)
{
    if (!*json_get_text(summary, "setback"))
        return;
    fflush(stdout);
    fprintf(stderr, "%s: warning: %s%s\n", t->options->command,
            json_get_text(summary, "setback"),
            t->data
                ? "; with --set data.validation=0.1 a run keeps its best model"
                : "");
}

static void
print_scores(const struct train *t, const json_t *summary,
             const struct train_session *s)
{
    char text[96];
    double accuracy = json_get_number(summary, "test_accuracy");
    double loss = json_get_number(summary, "test_loss");
    double worst = json_get_number(summary, "test_worst");
    const json_t *best = json_object_get(summary, "best_model");

    if (json_is_object(best))
        print_best(t, best);
    if (isfinite(accuracy) || isfinite(loss))
        printf("test %s\n",
               evaluation_text(text, t->data, "test", accuracy, loss));
    else if (json_is_object(best))
        printf("the test samples were not measured\n");
    else if (isfinite(s->accuracy) || isfinite(s->loss))
        printf("the saved model was not evaluated; at epoch %.2f: test %s\n",
               s->eval_epoch,
               evaluation_text(text, t->data, "test", s->accuracy, s->loss));
    else
        printf("not evaluated\n");
    if (isfinite(worst))
        printf("test accuracy of the worst group %.2f%%\n", 100 * worst);
    print_baseline(t, accuracy, loss);
    warn_of_setback(t, summary);
}

static void
print_models(const struct train *t, const json_t *models)
{
    static const struct train_session unknown = {.accuracy = NAN, .loss = NAN};

    for (size_t m = 0; m < json_array_size(models); m++) {
        const json_t *v = json_array_get(models, m);
        const struct train one = {.options = t->options,
                                  .data = t->models[m].data};
        double epochs = json_get_number(v, "epochs");
        char name[STR_SHOWN], why[STR_SHOWN], wall[32];

        printf("model %s: %.4g epoch%s in %s%s%s\n",
               str_show(name, json_get_text(v, "name")), epochs,
               epochs == 1 ? "" : "s",
               str_duration(wall, json_get_number(v, "wall_seconds")),
               *json_get_text(v, "stopped") ? ", " : "",
               str_show(why, json_get_text(v, "stopped")));
        print_scores(&one, v, &unknown);
    }
}

/* Prints the accuracy and the loss that a program has reported for the final
 * parameters. */
static void
print_told(const struct train *t, const json_t *summary)
{
    double accuracy = json_get_number(summary, "test_accuracy");
    double loss = json_get_number(summary, "test_loss");

    if (isfinite(accuracy))
        printf("test accuracy %.2f%%%s", 100 * accuracy,
               isfinite(loss) ? ", " : "\n");
    if (isfinite(loss))
        printf("test loss %.4f\n", loss);
    warn_of_setback(t, summary);
}

static bool
has_checkpoint(const char *run)
{
    struct err ignored = ERR_INIT;
    uint64_t *versions = NULL;
    size_t n = 0;
    int r = rundir_list_checkpoints(run, &versions, &n, &ignored);

    mem_free(versions);
    return r != 0 || n > 0;
}

static void
print(const struct train *t, const char *run, const struct json_doc *doc,
      const struct train_session *s)
{
    static const char by_ctl[] = "stopped "; /* "by ebsp ctl" */
    const json_t *summary = doc->root;
    const char *why = json_get_text(summary, "stopped");
    double samples = json_get_number(summary, "samples");
    double lost = json_get_number(summary, "workers_lost");
    double split = json_get_number(summary, "split_part");
    struct benefit benefit = {0};
    struct buf command = BUF_INIT(1 << 16);
    char wall[32], rate[32], shown[STR_SHOWN];

    if (job_is_program(&t->job)) {
        benefit = benefit_find(doc);
        benefit_print(stdout, &benefit, "the run");
    }
    if (!strncmp(why, by_ctl, sizeof by_ctl - 1))
        why += sizeof by_ctl - 1;
    if (*why)
        printf("stopped: %s\n", str_show(shown, why));
    printf(
        "%.0f samples in %s (%s samples/s), %.0f updates, policy %s, ", samples,
        str_duration(wall, json_get_number(summary, "wall_seconds")),
        rate_text(rate, json_get_number(summary, "samples_per_second")),
        json_get_number(summary, "updates"), json_get_text(summary, "policy"));
    /* The gain has its own figure, which leaves out workers that rest. */
    if (benefit.gain.n == 0)
        printf("waiting %.1f%%%s, ",
               100 * json_get_number(summary, "waiting_share"),
               json_is_true(json_object_get(summary, "resumed"))
                   ? " since the resume"
                   : "");
    /* The verdict counts the staleness of whole steps in these. */
    printf("max staleness %.0f%s\n", json_get_number(summary, "max_staleness"),
           t->job.program.model.has_whole_steps ? " (in updates)" : "");
    if (lost == 1)
        printf("1 worker was lost on the way, see %s/log\n",
               str_show(shown, run));
    else if (lost > 1) /* it may have been the same rank each time */
        printf("%.0f times a worker was lost or could not start, see %s/log\n",
               lost, str_show(shown, run));
    if (benefit.gain.n > 0)
        printf("%s\n", benefit.gain.line[1]);
    if (isfinite(split))
        printf("split calls had about %.0f%% of the time that the program's "
               "modules computed\n",
               100 * split);
    if (!benefit
             .is_single) { /* these would simulate workers that have rested */
        print_bsp_cost(t, run, s);
        session_print_advice(t, run, s,
                             json_get_number(summary, "waiting_share"));
    }
    print_verdict(t, summary);
    if (t->data)
        print_scores(t, summary, s);
    else if (t->models)
        print_models(t, json_object_get(summary, "models"));
    else
        print_told(t, summary);
    printf("run directory %s\n", str_show(shown, run));
    if (fs_has(run, "events.pack"))
        printf("its events.jsonl has only the latest events; `ebsp trace "
               "--events` prints all\n");
    if (!checkpoint_trainings_are_kept(run))
        return;
    train_add_command(t, run, summary, &command);
    if (!command.bad && (t->data || *why)) /* a program has its own epochs */
        printf("%s: %s\n",
               t->models || has_checkpoint(run)
                   ? "to go on"
                   : "there is no checkpoint; to begin again",
               command.data);
    buf_release(&command);
}

void
session_print_result(void *ctx, const struct train *t, const char *run,
                     const struct buf *summary, const struct train_session *s)
{
    struct json_doc doc = {0};

    (void)ctx;
    if (json_doc_parse(&doc, "summary.json", summary->data, summary->len,
                       NULL) != 0)
        return;
    print(t, run, &doc, s);
    json_doc_release(&doc);
}

void
session_print_json(void *ctx, const struct train *t, const char *run,
                   const struct buf *summary, const struct train_session *s)
{
    (void)ctx;
    (void)t;
    (void)run;
    (void)s;
    fwrite(summary->data, 1, summary->len, stdout);
}
