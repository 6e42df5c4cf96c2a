/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/refusals/refusals.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/job/job.h"
#include "core/job/liars/defence.h"

#include <ebsp/policy.h>

#include <string.h>

#define CAN_STEP (EBSP_CAN_LOCAL_STEPS | EBSP_CAN_ELASTIC | EBSP_CAN_STAY)
#define CAN_ALL                                                                \
    (CAN_STEP | EBSP_CAN_MIX | EBSP_CAN_PEERS | EBSP_CAN_PARTS |               \
     EBSP_CAN_RANKED | EBSP_CAN_BITS | EBSP_CAN_OVERLAP)

/* The ways that cannot offer a policy everything.  The policy's host refuses a
 * plugin that needs more, and names the first of these that the run goes. */
static const struct ability {
    unsigned way;
    const char *name;
    uint64_t can; /* EBSP_CAN_* */
} abilities[] = {
    {RUN_SERVERS, "parameter servers (--servers)", CAN_STEP | EBSP_CAN_BITS},
    {RUN_DEALT, "a program", CAN_ALL & ~EBSP_CAN_RANKED},
    {RUN_LOCKSTEP, "a program", CAN_STEP | EBSP_CAN_BITS | EBSP_CAN_OVERLAP},
    {RUN_DDP, "--ddp", CAN_STEP},
};

struct refusal {
    unsigned ways;      /* enum run_way */
    enum fact facts[3]; /* it applies if all of them hold */
    enum err_code code;
    const char *key; /* the message points to it in the job; or NULL */
    /* Without a key it may have one of "{policy}", "{defence}" and
     * "{peer key}", which stand for those of the job. */
    const char *text;
};

#define NO_CODECS_WITH_DDP                                                     \
    "compress and compress_back have no effect with --ddp, where PyTorch "     \
    "carries the gradients: use a communication hook of DDP"
#define NO_FEEDBACK_WITH_VERIFY                                                \
    "faults.verify cannot repeat a compressed push that depends on earlier "   \
    "ones: set error_feedback to false"

/* The user sees the first row that applies. */
/* clang-format off */
static const struct refusal refusals[] = {
    /* ---- a program that is dealt its mini-batches ---- */
    {RUN_DEALT, {RESUMES_LOCKSTEP}, ERR_CONFIG, NULL,
     "policy \"{policy}\" deals mini-batches, but the run has divided them "
     "so far; ebsp.load begins a new run with its model"},
    {RUN_DEALT, {CHOSEN_MAX_BATCH}, ERR_CONFIG, NULL,
     "--max-batch and max_batch= limit a worker's share of a mini-batch, but "
     "policy \"{policy}\" deals whole ones: use -p balance"},
    {RUN_DEALT | RUN_DDP, {CHOSEN_MINI_BATCHES}, ERR_CONFIG, NULL,
     "--mini-batches says how workers in lockstep share an accumulation: "
     "use it with -p balance, and without --ddp"},
    {RUN_LOCKSTEP | RUN_DDP, {CHOSEN_MOVEMENTS}, ERR_CONFIG, NULL,
     "--movements is for workers that take steps of their own: use it with a "
     "policy such as -p elasticbsp, and without --ddp"},
    {RUN_DEALT, {CHOSEN_SYNC_NORM}, ERR_CONFIG, NULL,
     "--batch-norm sync spans the shares of a mini-batch, but policy "
     "\"{policy}\" deals whole ones: use -p balance"},
    {RUN_DEALT, {CHOSEN_NO_CHECKS}, ERR_CONFIG, NULL,
     "the checks are for workers in lockstep: use --no-checks with -p balance"},
    {RUN_DDP, {CHOSEN_NO_GUARD}, ERR_CONFIG, NULL,
     "--no-checks and --no-protect-files are for workers in lockstep: use "
     "them without --ddp"},
    {RUN_DEALT, {ORDERS_BATCH_SIZE}, ERR_POLICY, NULL,
     "policy \"{policy}\" chooses the size of mini-batches, but they are the "
     "program's; for unequal machines try -p balance"},
    {RUN_DEALT, {ORDERS_PARTS}, ERR_POLICY, NULL,
     "policy \"{policy}\" trains parts of the network, but that is inside "
     "the program; for unequal machines try -p balance"},
    {RUN_DEALT, {ORDERS_MODEL}, ERR_POLICY, NULL,
     "policy \"{policy}\" asks for whole models, but a program pushes what "
     "has moved; for unequal machines try -p balance"},
    {RUN_DEALT, {ORDERS_GRADIENT_SUM}, ERR_POLICY, NULL,
     "policy \"{policy}\" adds up gradients, but a program decides that "
     "itself; for unequal machines try -p balance"},

    /* ---- --ddp ---- */
    {RUN_DDP, {CHOSEN_POLICY_DEALS}, ERR_USAGE, NULL,
     "policy \"{policy}\": with --ddp all ranks step together, so only bsp "
     "and balance apply"},
    {RUN_DDP, {HAS_COMPRESS}, ERR_CONFIG, NULL,
     NO_CODECS_WITH_DDP},
    {RUN_DDP, {HAS_COMPRESS_BACK}, ERR_CONFIG, NULL,
     NO_CODECS_WITH_DDP},
    {RUN_DDP, {HAS_OUTER}, ERR_CONFIG, NULL,
     "outer has no effect with --ddp"},
    {RUN_DDP, {ORDERS_STEPS_OR_RATE}, ERR_POLICY, NULL,
     "policy \"{policy}\" orders steps or rates, but with --ddp they are the "
     "program's"},

    /* ---- programs in lockstep ---- */
    {RUN_LOCKSTEP, {RESUMES_DEALT}, ERR_CONFIG, NULL,
     "policy \"{policy}\" divides mini-batches, but the run has dealt them "
     "so far; ebsp.load begins a new run with its model"},
    {RUN_LOCKSTEP | RUN_DDP, {HAS_CLIPPING}, ERR_CONFIG, NULL,
     "optimizer.clip_norm and clip_value have no effect in lockstep, where "
     "the program's own optimizer steps: clip in the program"},
    {RUN_LOCKSTEP, {HAS_OUTER}, ERR_CONFIG, NULL,
     "outer has no effect in lockstep, where programs keep their parameters: "
     "use -p local"},
    {RUN_LOCKSTEP | RUN_DDP, {HAS_AGGREGATE}, ERR_CONFIG, NULL,
     "aggregate needs the pushes apart, but in lockstep they are added up "
     "while they arrive: use -p bsp"},
    {RUN_LOCKSTEP | RUN_DDP, {HAS_LIES}, ERR_CONFIG, NULL,
     "emulate.lie changes pushes, but in lockstep the program's tensors are "
     "added up as they are: use -p bsp"},
    {RUN_LOCKSTEP, {ORDERS_RATE}, ERR_POLICY, NULL,
     "policy \"{policy}\" sets rates, but in lockstep they are the program's"},
    {RUN_LOCKSTEP, {ORDERS_GRADIENT_SUM}, ERR_POLICY, NULL,
     "policy \"{policy}\" adds up gradients, but a program decides that "
     "itself"},
    {RUN_LOCKSTEP, {ORDERS_LOCAL_WORK}, ERR_POLICY, NULL,
     "policy \"{policy}\" leaves work with the workers, but in lockstep all "
     "is shared"},

    /* ---- parameter servers ---- */
    {RUN_SERVERS, {ORDERS_LOCAL_WORK}, ERR_POLICY, NULL,
     "policy \"{policy}\" leaves work with the workers, which parameter "
     "servers cannot do: use --servers 0"},

    /* ---- workers on devices ---- */
    {RUN_DEVICES, {HAS_PIPELINE}, ERR_CONFIG, "pipeline",
     "a worker with a device computes the whole network, and no stage: use "
     "--device native"},
    {RUN_DEVICES, {HAS_MODELS}, ERR_CONFIG, NULL,
     "a worker with a device computes one network, but the run has several: "
     "train them one by one, or use --device native"},
    {RUN_DEVICES, {HAS_VERIFY}, ERR_CONFIG, NULL,
     "faults.verify computes orders again, but a device rounds otherwise: use "
     "aggregate, or --device native"},
    {RUN_DEVICES, {ORDERS_PARTS}, ERR_POLICY, NULL,
     "policy \"{policy}\" trains parts of the network, but a worker with a "
     "device computes all of it; for unequal machines try -p balance"},

    /* ---- stages ---- */
    /* policy/passes.c says which passes a policy may order. */
    {RUN_STAGES, {HAS_SHARDS}, ERR_CONFIG, "assignment",
     "does not go with \"pipeline\": any worker may get any mini-batch"},
    {RUN_STAGES, {HAS_SERVERS}, ERR_CONFIG, "servers",
     "does not go with \"pipeline\": everything passes through the "
     "coordinator"},
    {RUN_STAGES, {HAS_COMPRESS}, ERR_CONFIG, "compress",
     "does not go with \"pipeline\": \"pipeline.compress\" compresses the "
     "values at the cuts"},
    {RUN_STAGES, {HAS_COMPRESS_BACK}, ERR_CONFIG, "compress_back",
     "does not go with \"pipeline\": \"pipeline.compress\" compresses the "
     "values at the cuts"},
    {RUN_STAGES, {HAS_OUTER}, ERR_CONFIG, "outer",
     "does not go with \"pipeline\": stages take no local steps"},
    {RUN_STAGES, {HAS_AGGREGATE}, ERR_CONFIG, "aggregate",
     "does not go with \"pipeline\": no two workers compute the same; use "
     "faults.verify"},
    {RUN_STAGES, {HAS_DISTILL}, ERR_CONFIG, "distill",
     "does not go with \"pipeline\": a teacher needs the whole network"},
    {RUN_STAGES, {HAS_ROBUST}, ERR_CONFIG, "robust",
     "does not go with \"pipeline\": its weights need the whole network"},
    {RUN_STAGES, {HAS_SHARED}, ERR_CONFIG, "shared",
     "does not go with \"pipeline\": only workers compute passes"},

    /* ---- several models ---- */
    /* The policy's host refuses what needs one vector in every worker: mixes,
     * and a worker that keeps the parameters of another model. */
    {RUN_MODELS, {HAS_SERVERS}, ERR_CONFIG, "servers",
     "parameter servers hold one model, but the job has \"models\": use "
     "--servers 0"},
    {RUN_MODELS, {HAS_VERIFY}, ERR_CONFIG, NULL,
     "faults.verify computes orders again on one network, but the job has "
     "\"models\": use aggregate"},
    /* For these the coordinator or its workers hold more than parameters. */
    {RUN_MODELS, {HAS_DISTILL}, ERR_CONFIG, "distill",
     "this needs a run with only one model"},
    {RUN_MODELS, {HAS_PIPELINE}, ERR_CONFIG, "pipeline",
     "this needs a run with only one model"},
    {RUN_MODELS, {HAS_SHARED}, ERR_CONFIG, "shared",
     "this needs a run with only one model"},
    /* Any worker may be given any model, so each must have work for all of
     * them until its end. */
    {RUN_MODELS, {HAS_FINITE_SHARDS}, ERR_CONFIG, "assignment",
     "among several models a worker may never finish its own shard: set "
     "\"repeat\": true"},

    /* ---- one central model ---- */
    {RUN_CENTRAL, {HAS_PEER_KEY}, ERR_CONFIG, NULL,
     "optimizer.{peer key} needs a policy whose workers exchange their "
     "models, such as gossip"},

    /* ---- workers that exchange or mix their models ---- */
    {RUN_UNPACKED, {HAS_ADAPTIVE_MIX}, ERR_CONFIG, NULL,
     "optimizer.adaptive_mix acts on mixes of compressed models: use "
     "gossip:packed=0.001, and set \"compress\""},
    {RUN_PEERS, {HAS_SHARED}, ERR_CONFIG, NULL,
     "shared needs a server that trains, but the policy's workers exchange "
     "their models"},
    {RUN_PEERS, {HAS_COMPRESS_BACK}, ERR_CONFIG, NULL,
     "compress_back needs a server that sends parameters, but the policy's "
     "workers exchange their models"},
    {RUN_MIXES, {HAS_DEFENCE}, ERR_CONFIG, NULL,
     "{defence} acts on pushes to the coordinator, but the policy mixes "
     "models: use a policy such as bsp"},
    {ANY_EXCHANGE, {EXCHANGE_IS_PACKED, LACKS_COMPRESS}, ERR_CONFIG, NULL,
     "the policy packs models, but the job does not say how: set "
     "\"compress\", for example to topk:0.1"},
    {ANY_EXCHANGE, {EXCHANGE_REPLACES_MODEL, HAS_MOMENTUM_OF}, ERR_CONFIG, NULL,
     "optimizer.momentum_of follows a worker's own model, which this policy "
     "replaces: use gossip or adpsgd"},
    {ANY_EXCHANGE, {EXCHANGE_MOVES_MEAN, HAS_TRACKING}, ERR_CONFIG, NULL,
     "optimizer.tracking needs mixes that keep the mean: gossip without loss "
     "and share"},
    {ANY_EXCHANGE, {EXCHANGE_IS_INEXACT, HAS_TRACKING}, ERR_CONFIG, NULL,
     "optimizer.tracking needs whole models that are mixed between two "
     "steps: gossip without overlap, late and packed"},

    /* ---- keys that do not go with each other ---- */
    {ANY_JOB, {HAS_LABEL_LIES, HAS_COMMAND}, ERR_CONFIG, NULL,
     "emulate.lie cannot change the labels of a program, which reads them "
     "itself: use flip or noise"},
    {ANY_JOB, {HAS_DEFENCE, HAS_SHARED}, ERR_CONFIG, NULL,
     "{defence} is for updates that consist of pushes, but with \"shared\" "
     "the coordinator trains, too"},
    {ANY_JOB, {HAS_VERIFY, HAS_COMMAND}, ERR_CONFIG, NULL,
     "faults.verify computes orders again, but the coordinator cannot run a "
     "program: use aggregate"},
    {ANY_JOB, {HAS_VERIFY, HAS_COMPRESS, HAS_FEEDBACK}, ERR_CONFIG, NULL,
     NO_FEEDBACK_WITH_VERIFY},

    /* ---- orders that do not go with a key ---- */
    {ANY_ORDER, {ORDERS_PASS}, ERR_CONFIG, NULL,
     "a pass needs a job with \"pipeline\""},
    {ANY_ORDER, {ORDERS_SUBNET, HAS_COMPRESS_BACK}, ERR_CONFIG, NULL,
     "compress_back needs a copy of all parameters in each worker, but the "
     "policy sends subnets"},
    {ANY_ORDER, {ORDERS_ANCHORS, HAS_OUTER}, ERR_CONFIG, NULL,
     "outer needs rounds that all workers begin with the same model, but the "
     "policy averages subsets of them"},
    {ANY_ORDER, {ORDERS_SUBNET, HAS_ROBUST_TENSORS}, ERR_CONFIG, NULL,
     "robust learns tensors of its own, which the policy's subnets lack: use "
     "the type kl"},
    {ANY_ORDER, {ORDERS_STEPS, HAS_TRACKING}, ERR_CONFIG, NULL,
     "optimizer.tracking needs a mix after each step: steps=1"},
    {ANY_ORDER, {ORDERS_PARTS, HAS_AGGREGATE}, ERR_CONFIG, NULL,
     "aggregate compares whole pushes, but the policy orders parts of the "
     "network"},
    {ANY_ORDER, {ORDERS_SUBNET, HAS_VERIFY}, ERR_CONFIG, NULL,
     "faults.verify repeats only gradients of the whole network, but the "
     "policy orders subnets"},
    {ANY_ORDER, {ORDERS_NO_GRADIENT, HAS_VERIFY}, ERR_CONFIG, NULL,
     "faults.verify repeats only gradients of the whole network, but the "
     "policy orders local steps: use aggregate"},
    {ANY_ORDER, {ORDERS_FEW_BITS, HAS_VERIFY, HAS_FEEDBACK}, ERR_CONFIG, NULL,
     NO_FEEDBACK_WITH_VERIFY},
};
/* clang-format on */

static bool
applies(const struct refusal *r, unsigned ways, const struct facts *f)
{
    if (!(r->ways & ways))
        return false;
    for (size_t i = 0; i < ARRAY_LEN(r->facts); i++)
        if (r->facts[i] != NO_FACT && !f->is[r->facts[i]])
            return false;
    return true;
}

/* `blank` points to one of the names in braces. */
static const char *
fill_in(const char *blank, const struct job *j)
{
    if (!strncmp(blank, "{policy}", strlen("{policy}")))
        return j->policy;
    if (!strncmp(blank, "{defence}", strlen("{defence}")))
        return liars_get_defence(j);
    return optim_config_find_peer_key(&j->optim);
}

static int
refuse(const struct refusal *r, const struct job *j, struct err *err)
{
    const char *blank = strchr(r->text, '{');

    if (r->key) {
        struct jcur root = jcur_root(&j->doc), at = jcur_key(&root, r->key);

        return jcur_fail(&at, err, "%s", r->text);
    }
    if (!blank)
        return err_set(err, r->code, "%s", r->text);
    return err_set(err, r->code, "%.*s%s%s", (int)(blank - r->text), r->text,
                   fill_in(blank, j), strchr(blank, '}') + 1);
}

int
refusals_check(const struct job *j, unsigned ways, const struct facts *f,
               struct err *err)
{
    for (size_t i = 0; i < ARRAY_LEN(refusals); i++)
        if (applies(&refusals[i], ways, f))
            return refuse(&refusals[i], j, err);
    return 0;
}

bool
refusals_limit_releases(unsigned ways)
{
    for (size_t i = 0; i < ARRAY_LEN(refusals); i++)
        if ((refusals[i].ways & ways) && refusals[i].code == ERR_POLICY)
            return true;
    return false;
}

uint64_t
refusals_get_lacks(unsigned ways)
{
    uint64_t lacks = 0;

    for (size_t i = 0; i < ARRAY_LEN(abilities); i++)
        if (abilities[i].way & ways)
            lacks |= CAN_ALL & ~abilities[i].can;
    return lacks;
}

const char *
refusals_get_lacking(unsigned ways)
{
    for (size_t i = 0; i < ARRAY_LEN(abilities); i++)
        if (abilities[i].way & ways)
            return abilities[i].name;
    return NULL;
}
