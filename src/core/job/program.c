/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/program.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/os/gpu_groups.h"
#include "base/os/shell.h"
#include "core/job/job.h"
#include "core/job/policy_fit.h"

#include <math.h>
#include <string.h>

/* ---- the command --------------------------------------------------------- */

bool
program_is_script(const char *word)
{
    static const char *const ends[] = {".py", ".sh", ".jl",  ".R",
                                       ".pl", ".rb", ".lua", ".js"};
    const char *dot = strrchr(word, '.');

    for (size_t i = 0; dot && i < ARRAY_LEN(ends); i++)
        if (!strcmp(dot, ends[i]))
            return true;
    return false;
}

/* What a user calls the program: "train.py" of python3 -u src/train.py, the
 * module of python3 -m, else the first word. */
static const char *
find_title(const json_t *command)
{
    const char *title = "", *before = "";

    for (size_t i = 0; i < json_array_size(command); i++) {
        const char *word = json_string_value(json_array_get(command, i));
        bool is_it =
            program_is_script(word) || (i == 2 && !strcmp(before, "-m"));

        if (i == 0 || is_it)
            title = word;
        if (is_it)
            break;
        before = word;
    }
    return strrchr(title, '/') ? strrchr(title, '/') + 1 : title;
}

int
program_set_command(json_t *job, char *const *argv, struct err *err)
{
    json_t *command = json_array();
    const char *title;
    size_t n;

    if (json_object_set_new(job, "command", command) != 0)
        return err_nomem(err);
    for (; *argv; argv++)
        if (json_array_append_new(command, json_string(*argv)) != 0)
            return err_set(err, ERR_USAGE, "\"%s\" of the command is not UTF-8",
                           *argv);
    if (json_object_get(job, "name"))
        return 0;
    title = find_title(command);
    n = program_is_script(title) ? (size_t)(strrchr(title, '.') - title)
                                 : strlen(title);
    return json_object_set_new(job, "name", json_stringn(title, n)) == 0
               ? 0
               : err_nomem(err);
}

int
program_forget_folders(json_t *job, struct err *err)
{
    const json_t *command = json_object_get(job, "command");

    json_object_del(job, "chdir");
    json_object_del(job, "env");
    if (command &&
        json_object_set_new(job, "command",
                            json_pack("[s]", find_title(command))) != 0)
        return err_nomem(err);
    return 0;
}

int
program_refuse(const struct job *j, struct err *err)
{
    return err_set(err, ERR_CONFIG,
                   "%s: the network is in %s: evaluate it there, see ebsp.load "
                   "in ebsp-python(7); \"ebsp run --resume RUN\" trains on, "
                   "\"ebsp advise RUN/job.json --trace RUN\" compares policies",
                   j->doc.name,
                   find_title(json_object_get(j->doc.root, "command")));
}

const char *
program_ask_about_join(const struct program *p)
{
    if (p->is_ddp)
        return "does it use DistributedDataParallel?";
    if (!p->joins_trainers)
        return "does it call `ebsp.join`?";
    return "does it call `ebsp.join`? A training with PyTorch needs no such "
           "call, unless the script imports ebsp or PYTHONPATH is replaced "
           "(see JOINING in ebsp-python(7)). A script for torchrun needs "
           "--ddp.";
}

bool
program_shares_seeds(const struct program *p)
{
    return (p->is_lockstep || p->has_same_seeds) && !p->is_ddp;
}

int
program_set_same_seeds(struct job *j, struct err *err)
{
    j->program.has_same_seeds = true;
    return json_object_set_new(j->doc.root, "same_seeds", json_true()) == 0
               ? 0
               : err_nomem(err);
}

int
program_set_split(struct job *j, uint32_t n_ended, struct err *err)
{
    j->program.mini_batches = PROGRAM_SPLIT;
    j->program.split_from = n_ended;
    (void)json_object_del(j->doc.root, "split_from");
    if (n_ended > 0 && json_object_set_new(j->doc.root, "split_from",
                                           json_integer(n_ended)) != 0)
        return err_nomem(err);
    return json_object_set_new(
               j->doc.root, "mini_batches",
               json_string(program_mini_batches_names[PROGRAM_SPLIT])) == 0
               ? 0
               : err_nomem(err);
}

int
program_expect_local_steps(struct job *j, bool are_ordered, struct err *err)
{
    struct program *p = &j->program;

    p->expects_local_steps =
        are_ordered && (p->model.t.n == 0 || p->expects_local_steps);
    (void)json_object_del(j->doc.root, "local_steps");
    if (p->expects_local_steps &&
        json_object_set_new(j->doc.root, "local_steps", json_true()) != 0)
        return err_nomem(err);
    return 0;
}

bool
program_has_limits(const struct program *p)
{
    return p->max_batch.text || p->host_max_batch.text;
}

/* ---- reading ------------------------------------------------------------- */

/* A list of at least `least` strings; absent: empty. */
static int
read_words(const struct jcur *root, const char *key, size_t least,
           const char ***to, struct err *err)
{
    struct jcur list = jcur_key(root, key);
    size_t n = 0;

    if (list.v && jcur_array(&list, least, &n, err) != 0)
        return -1;
    *to = mem_alloc(n + 1, sizeof **to);
    if (!*to)
        return err_nomem(err);
    for (size_t i = 0; i < n; i++) {
        struct jcur at = jcur_at(&list, i);

        (*to)[i] = json_string_value(at.v);
        if (!(*to)[i])
            return jcur_fail(&at, err, "expected a string");
    }
    return 0;
}

static int
quote_command(struct program *p, struct err *err)
{
    struct buf text = BUF_INIT(4 * JSON_MAX_BYTES);
    size_t len;
    int r;

    for (size_t i = 0; p->argv[i]; i++) {
        buf_adds(&text, i ? " " : "");
        shell_add_word(&text, p->argv[i]);
    }
    r = buf_ok(&text, err);
    p->text = buf_take(&text, &len);
    return r;
}

/* Only clipping is the job's: the program sends all other settings. */
static int
read_optimizer(struct job *j, const struct jcur *root, struct err *err)
{
    static const char *const known[] = {"clip_norm", "clip_value", NULL};
    struct jcur at = jcur_key(root, "optimizer");
    int scaling = LR_SCALING_NONE;

    j->optim = (struct optim_config){.lr = 1};
    if (at.v && jcur_object(&at, known, err) != 0)
        return err_wrap(err, "a program has its own optimizer, and ebsp only "
                             "clips its gradients");
    if (jcur_enum_or(root, "lr_scaling", lr_scaling_names, &scaling, err) !=
            0 ||
        (at.v && (jcur_num_or(&at, "clip_norm", 0, INFINITY,
                              &j->optim.clip_norm, err) != 0 ||
                  jcur_num_or(&at, "clip_value", 0, INFINITY,
                              &j->optim.clip_value, err) != 0)))
        return -1;
    j->lr_scaling = (enum lr_scaling)scaling;
    return 0;
}

static int
read_max_batch(struct program *p, const struct jcur *root, struct err *err)
{
    struct jcur at = jcur_key(root, "max_batch");
    struct err why = ERR_INIT;
    const char *text = "";

    if (jcur_str_or(root, "max_batch", &text, err) != 0)
        return -1;
    if (!*text || max_batch_add(&p->max_batch, text, &why) == 0)
        return 0;
    return jcur_fail(&at, err, "%s", why.text);
}

const char *const program_mini_batches_names[] = {"auto", "whole", "cut",
                                                  "split", NULL};

static int
read_mini_batches(struct program *p, const struct jcur *root, struct err *err)
{
    int way = PROGRAM_AUTO;
    int64_t from = 0;

    if (jcur_enum_or(root, "mini_batches", program_mini_batches_names, &way,
                     err) != 0 ||
        jcur_int_or(root, "split_from", 0, UINT32_MAX, &from, err) != 0)
        return -1;
    p->mini_batches = (enum program_mini_batches)way;
    p->split_from = (uint32_t)from;
    return 0;
}

const char *const program_batch_norm_names[] = {"auto", "sync", "local", NULL};

static int
read_batch_norm(struct program *p, const struct jcur *root, struct err *err)
{
    int way = PROGRAM_NORM_AUTO;
    int r =
        jcur_enum_or(root, "batch_norm", program_batch_norm_names, &way, err);

    p->batch_norm = (enum program_batch_norm)way;
    return r;
}

static int
read_movements(struct program *p, const struct jcur *root, struct err *err)
{
    static const char *const names[] = {"auto", "add", "average", NULL};
    int way = PROGRAM_MOVEMENTS_AUTO;
    int r = jcur_enum_or(root, "movements", names, &way, err);

    p->movements = (enum program_movements)way;
    return r;
}

/* A process group takes no further rank.  The least `max_workers` means as many
 * as start. */
static int
read_ddp(struct job *j, const struct jcur *root, struct err *err)
{
    if (jcur_bool_or(root, "ddp", &j->program.is_ddp, err) != 0)
        return -1;
    if (j->program.is_ddp) {
        j->program.is_lockstep = true;
        j->faults.max_workers = 1;
    }
    return 0;
}

static int
read_gpu_groups(struct program *p, const struct jcur *root, struct err *err)
{
    struct jcur at = jcur_key(root, "gpu_groups");
    struct err why = ERR_INIT;
    const char *text = NULL;

    if (!at.v)
        return 0;
    if (jcur_str(root, "gpu_groups", &text, err) != 0)
        return -1;
    if (p->is_ddp)
        return jcur_fail(
            &at, err,
            "with --ddp each rank sees all GPUs, and chooses its own");
    if (gpu_groups_check(text, GPUS_MAX, &why) != 0)
        return jcur_fail(&at, err, "%s", why.text);
    p->gpu_groups = mem_strdup(text);
    return p->gpu_groups ? 0 : err_nomem(err);
}

/* Derives what other jobs say themselves. */
static void
follow_model(struct job *j)
{
    const struct program_model *m = &j->program.model;
    uint64_t batch =
        m->batches ? (m->samples + m->batches - 1) / m->batches : m->batch;

    j->epochs = m->epochs && m->batches ? m->epochs : PROGRAM_ENDLESS;
    j->batch = batch > 0 && batch <= INT32_MAX ? (uint32_t)batch : 1;
    j->optim.kind = m->optimizer == PROGRAM_ADAM    ? OPTIM_ADAM
                    : m->optimizer == PROGRAM_ADAMW ? OPTIM_ADAMW
                                                    : OPTIM_SGD;
    j->optim.n_groups = m->n_groups ? m->n_groups : 1;
    /* Any push may bring a momentum, so the store needs its plane. */
    j->optim.momentum = m->optimizer == PROGRAM_SGD;
}

int
program_read(struct job *j, const struct jcur *root, struct err *err)
{
    struct program *p = &j->program;
    struct jcur faults = jcur_key(root, "faults");

    p->dir = ".";
    p->join_limit = 600;
    p->joins_trainers = p->has_checks = p->protects_files = true;
    p->compares_folders = jcur_has(root, "tensors");
    if (read_words(root, "command", 1, &p->argv, err) != 0 ||
        read_words(root, "env", 0, &p->env, err) != 0 ||
        jcur_str_or(root, "chdir", &p->dir, err) != 0 ||
        jcur_num_or(root, "join_limit", 0.1, 1e6, &p->join_limit, err) != 0 ||
        jcur_bool_or(root, "lockstep", &p->is_lockstep, err) != 0 ||
        jcur_bool_or(root, "auto_join", &p->joins_trainers, err) != 0 ||
        jcur_bool_or(root, "checks", &p->has_checks, err) != 0 ||
        jcur_bool_or(root, "protect_files", &p->protects_files, err) != 0 ||
        jcur_bool_or(root, "trial", &p->is_trial, err) != 0 ||
        jcur_bool_or(root, "same_seeds", &p->has_same_seeds, err) != 0 ||
        jcur_bool_or(root, "local_steps", &p->expects_local_steps, err) != 0 ||
        jcur_bool_or(root, "compares_folders", &p->compares_folders, err) !=
            0 ||
        read_max_batch(p, root, err) != 0 ||
        read_movements(p, root, err) != 0 ||
        read_batch_norm(p, root, err) != 0 ||
        read_mini_batches(p, root, err) != 0 || read_ddp(j, root, err) != 0 ||
        read_gpu_groups(p, root, err) != 0 || quote_command(p, err) != 0 ||
        read_optimizer(j, root, err) != 0 ||
        (jcur_has(root, "tensors") &&
         program_model_read(&p->model, root, err) != 0))
        return -1;
    /* A program evaluates, saves and compiles between steps: its usual time
     * says nothing about the next one. */
    if (!faults.v || !jcur_has(&faults, "min_iteration"))
        j->faults.iteration.least_ns = j->faults.iteration.most_ns;
    /* These settings are about lockstep, which bsp would refuse. */
    if (!jcur_has(root, "policy") && !p->is_ddp &&
        (p->max_batch.text || p->mini_batches != PROGRAM_AUTO ||
         p->batch_norm != PROGRAM_NORM_AUTO || !p->has_checks ||
         !p->protects_files))
        j->policy = "balance";
    j->eval_every = 0;
    follow_model(j);
    return 0;
}

int
program_take_model(struct job *j, const struct jcur *object, struct err *err)
{
    static const char *const keys[] = {"loop", "tensors"};
    struct program_model m;
    int r = program_model_read(&m, object, err);

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(keys); i++)
        if (json_object_set(j->doc.root, keys[i],
                            json_object_get(object->v, keys[i])) != 0)
            r = err_nomem(err);
    if (r == 0 &&
        json_object_set_new(j->doc.root, "compares_folders",
                            json_boolean(j->program.compares_folders)) != 0)
        r = err_nomem(err);
    if (r != 0) {
        program_model_release(&m);
        return -1;
    }
    program_model_release(&j->program.model);
    j->program.model = m;
    follow_model(j);
    return 0;
}

json_t *
program_pack_model(const struct job *j)
{
    return json_pack("{s:O, s:O}", "loop", json_object_get(j->doc.root, "loop"),
                     "tensors", json_object_get(j->doc.root, "tensors"));
}

int
program_dump_model(const struct job *j, struct buf *to, struct err *err)
{
    json_t *v = program_pack_model(j);
    int r = v ? json_dump(v, 0, to, err) : err_nomem(err);

    json_decref(v);
    return r;
}

bool
program_is_policy_open(const struct job *j)
{
    const char *origin = json_doc_origin(&j->doc, "policy");

    return !j->program.is_ddp && origin && strcmp(origin, "default") == 0 &&
           strcmp(j->policy, "bsp") == 0;
}

int
program_set_lockstep(struct job *j, bool is_offered, struct err *err)
{
    struct program *p = &j->program;

    if (policy_fit_check_program(j, is_offered, err) != 0)
        return -1;
    if (p->is_lockstep == is_offered || p->is_ddp)
        return 0;
    p->is_lockstep = is_offered;
    return json_object_set_new(j->doc.root, "lockstep",
                               json_boolean(is_offered)) == 0
               ? 0
               : err_nomem(err);
}

void
program_release(struct program *p)
{
    program_model_release(&p->model);
    max_batch_release(&p->max_batch);
    max_batch_release(&p->host_max_batch);
    mem_free(p->argv);
    mem_free(p->env);
    mem_free(p->text);
    mem_free(p->python);
    json_decref(p->moved);
    mem_free(p->gpu_groups);
}
