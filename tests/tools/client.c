/* SPDX-License-Identifier: Apache-2.0 */
/* A program for "ebsp run" that starts in milliseconds: least squares on drawn
 * samples.  Arguments KEY=NUMBER, see `option`, say how it trains and how it
 * misbehaves.  The lead prints its parameters at the end. */
#include <ebsp/client.h>

#include <math.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DIM 4

/* LATE has a gradient from epoch 1 on; MEAN is that of the first input; MASK
 * never changes; PAD makes the vector long. */
enum { WEIGHT, LATE, MEAN, MASK, PAD, TENSORS };

static char **args;
static struct ebsp_run *run;
static struct ebsp_memory memory = {.struct_size = sizeof memory};
static struct ebsp_order order = {.struct_size = sizeof order};
static struct ebsp_done done;
static float weight[DIM], begin[DIM];
static double gradient[DIM], mean;
static unsigned step_samples, step_batches, n_pushes;

/* KEY=NUMBER for all ranks, KEY@RANK=NUMBER for one. */
static unsigned
option(const char *key, unsigned value)
{
    const char *rank = getenv("EBSP_RANK");
    char all[64], mine[64];

    snprintf(all, sizeof all, "%s=", key);
    snprintf(mine, sizeof mine, "%s@%s=", key, rank ? rank : "");
    for (char **a = args; *a; a++)
        if (!strncmp(*a, all, strlen(all)) || !strncmp(*a, mine, strlen(mine)))
            value = (unsigned)strtoul(strchr(*a, '=') + 1, NULL, 10);
    return value;
}

[[noreturn]] static void
die(const char *why)
{
    fprintf(stderr, "Traceback:\n  in rank %s\nError: %s\n",
            getenv("EBSP_RANK"), why);
    exit(1);
}

static int32_t
must(int32_t r)
{
    if (r < 0)
        die(ebsp_client_error());
    return r;
}

static float *
pushed(int tensor)
{
    /* NOLINTNEXTLINE(*.NullDereference): ebsp_open has filled `memory`. */
    return memory.push + memory.offset[tensor];
}

static double
pulled(int tensor)
{
    return (double)order.params[memory.offset[tensor]];
}

/* Until the test makes this file. */
static void
wait_for(const char *file)
{
    printf("waiting for %s\n", file);
    while (access(file, F_OK) != 0)
        (void)poll(NULL, 0, 5);
}

static void
exchange(void)
{
    must(ebsp_push(run, &done));
    while (must(ebsp_wait(run, &order, 50)) == EBSP_AGAIN)
        continue;
    if (!(order.flags & EBSP_ORDER_KEEP))
        memcpy(weight, order.params, sizeof weight);
    memcpy(begin, weight, sizeof begin);
    done = (struct ebsp_done){.struct_size = sizeof done};
    mean = 0;
}

static void
push(unsigned epoch)
{
    struct ebsp_setting s = {.lr = 0.05 / (1 + epoch),
                             .decay = 0.01,
                             .momentum = 0.5,
                             .beta1 = 0.9,
                             .beta2 = 0.99,
                             .epsilon = 1e-8};
    struct ebsp_setting both[] = {s, s};
    const uint8_t absent[TENSORS] = {[LATE] = epoch == 0, [PAD] = 1};

    both[1].lr = 0.001;
    if (++n_pushes == option("fail", 0))
        die("as asked");
    if (n_pushes == option("hold", 0))
        wait_for("go");
    if (n_pushes == option("quit", 0))
        exit(0);
    if (n_pushes >= option("nan", UINT32_MAX))
        *pushed(WEIGHT) = NAN;
    *pushed(LATE) = 1;
    *pushed(MEAN) = (float)(mean / (double)done.samples);
    done.loss /= (double)done.samples;
    if (option("falling_loss", 0))
        done.loss = option("falling_loss", 0) - n_pushes;
    done.has_loss = option("loss", 1);
    done.weight = option("weigh", 0) * (double)done.samples;
    done.setting = both;
    done.setting_stride = sizeof s;
    done.absent = absent;
    exchange();
}

/* The right weights are 1, 2, 3, 4. */
static void
add_sample(unsigned i)
{
    double x[DIM], error = i + 1 == option("poison", 0) ? (double)NAN : 0;

    for (int k = 0; k < DIM; k++) {
        x[k] = 1.4 * sin((i + 1.0) * (k + 1) * 1.1);
        error += ((double)weight[k] - (k + 1)) * x[k];
    }
    for (int k = 0; k < DIM; k++)
        gradient[k] += error * x[k];
    mean += x[0];
    done.loss += error * error;
    done.samples++;
    step_samples++;
}

static void
train_on(unsigned index, unsigned epoch)
{
    unsigned batch = option("batch", 4), n = option("samples", 100);
    unsigned is_local = order.flags & EBSP_ORDER_LOCAL;

    for (unsigned i = index * batch; i < (index + 1) * batch && i < n; i++)
        add_sample(i);
    done.batches++;
    if (++step_batches < option("accumulate", 1))
        return;
    for (int k = 0; k < DIM; k++) {
        double g = gradient[k] / step_samples;

        if (is_local)
            weight[k] -= (float)(0.05 * order.lr_factor * g);
        pushed(WEIGHT)[k] = is_local ? weight[k] - begin[k] : (float)g;
        gradient[k] = 0;
    }
    step_samples = step_batches = 0;
    if (++done.steps == order.steps)
        push(epoch);
}

static void
train_epoch(const struct ebsp_start *s, unsigned epoch)
{
    struct ebsp_dealt d = {
        .struct_size = sizeof d, .epoch = epoch, .order = option("order", 1)};
    unsigned ring[64], taken = 0, used = 0;

    while (!(order.flags & EBSP_ORDER_OVER)) {
        if (taken - used <= s->ahead &&
            must(ebsp_batch(run, &d, -1)) == EBSP_OK) {
            ring[taken++ % 64] = (unsigned)d.index;
        } else if (used < taken) {
            train_on(ring[used++ % 64], epoch);
        } else if (used < option("own_batches", 0)) {
            train_on(used, epoch);
            taken = ++used;
        } else if (epoch + 1 != s->epochs) {
            return;
        } else if (done.steps > 0) {
            push(epoch);
        } else {
            done.samples = step_samples = step_batches = 0;
            exchange();
        }
    }
}

static void
evaluate(void)
{
    struct ebsp_number n[] = {{"test_loss", 0},
                              {"test_accuracy", 0},
                              {"first weight", (double)weight[0]}};

    for (int k = 0; k < DIM; k++)
        n[0].value += pow((double)weight[k] - (k + 1), 2);
    n[1].value = 1 / (1 + n[0].value);
    /* tell=2 leaves out the loss. */
    must(option("tell", 1) == 2 ? ebsp_tell(run, n + 1, 2)
                                : ebsp_tell(run, n, 3));
}

static void
join(struct ebsp_start *s)
{
    const int64_t dim[] = {1, 1, 2, 1, 2}, pad = option("pad", 1);
    const uint32_t group = s->n_groups > 0;
    const struct ebsp_tensor t[] = {{.name = "weight", .dim = dim, .n_dims = 5},
                                    {.name = "late", .group = group},
                                    {.name = "mean", .kind = EBSP_TENSOR_LEVEL},
                                    {.name = "mask", .kind = EBSP_TENSOR_LEVEL},
                                    {.name = "pad", .dim = &pad, .n_dims = 1}};
    struct ebsp_run *second;

    s->tensor = t;
    if (must(ebsp_open(&run, s, &memory)) == EBSP_ALONE)
        exit(puts("alone") < 0);
    if (option("twice", 0))
        must(ebsp_open(&second, s, &memory));
    s->tensor = NULL;
    *pushed(PAD) = 7 + (float)memory.rank;
    *pushed(MASK) = -INFINITY;
    exchange();
}

/* A grandchild in a session of its own; 2: it ignores SIGTERM. */
static void
leave_orphan(unsigned how)
{
    if (how == 0 || fork() != 0)
        return;
    if (ebsp_evaluates(run) != EBSP_FAILED || setsid() < 0 || fork() != 0)
        _exit(0);
    if (how == 2)
        signal(SIGTERM, SIG_IGN);
    printf("orphan %d\n", (int)getpid());
    for (;;)
        pause();
}

int
main(int argc, char **argv)
{
    struct ebsp_start s = {.struct_size = sizeof s,
                           .tensor_stride = sizeof *s.tensor,
                           .n_tensors = TENSORS};

    (void)argc;
    args = argv;
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (!option("own_batches", 0)) {
        s.samples = option("samples", 100);
        s.batches = (s.samples - 1) / option("batch", 4) + 1;
    }
    s.epochs = option("tell_epochs", 1) ? option("epochs", 3) : 0;
    s.ahead = option("ahead", 0);
    s.constants = option("constants", 0);
    s.data = option("data", 0);
    s.optimizer = option("optimizer", EBSP_OPTIMIZER_SGD);
    s.n_groups = s.optimizer == EBSP_OPTIMIZER_OWN ? 0 : 2;
    join(&s);
    printf("pid %d\n", (int)getpid());
    leave_orphan(option("orphan", 0));
    for (unsigned epoch = 0; epoch < option("epochs", 3); epoch++) {
        train_epoch(&s, epoch);
        if (must(ebsp_evaluates(run)) && option("tell", 1))
            evaluate();
        if ((order.flags & EBSP_ORDER_OVER) ||
            epoch == option("break", UINT32_MAX))
            break;
    }
    if (option("hold_at_end", 0))
        wait_for("go");
    if (option("fail_at_end", 0))
        die("cannot save");
    if (must(ebsp_evaluates(run)))
        printf("result %.9g %.9g %.9g %.9g %.9g %.9g %g %g\n",
               (double)weight[0], (double)weight[1], (double)weight[2],
               (double)weight[3], pulled(LATE), pulled(MEAN), pulled(MASK),
               pulled(PAD));
    ebsp_close(run);
    return 0;
}
