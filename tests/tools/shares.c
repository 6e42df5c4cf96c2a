/* SPDX-License-Identifier: Apache-2.0 */
/* shares [OPTION...] [STEPS [PAD]]: fits a line by gradient descent, alone or
 * in lockstep under "ebsp run".  Both ways print the same line, but for
 * rounding. PAD zeros make the tensor longer.
 *
 *   -c       The pad has copies of the gradient, and a step takes their mean.
 *            Each member prints the bits of its line.
 *   -b       Gradients are of bfloat16.
 *   -r       Half of each push leaves early, and is then said to have changed.
 *   -t       Another training comes first, and has one step.
 *   -w STEP  In that step half of the tensor is added up early.  When some of
 *            its sum has come, the program waits for the file "go". */
#include <ebsp/client.h>

#include <err.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BATCH        64
#define RATE         0.02f
#define MOST_MEMBERS 16

static struct ebsp_run *run;
static struct ebsp_memory memory = {.struct_size = sizeof memory};
static struct ebsp_result result = {.struct_size = sizeof result};
static float line[2]; /* slope and intercept */
static uint64_t steps;

static struct {
    bool has_copies, is_twice, resends;
    uint8_t precision;
    uint64_t n_steps, waits_in;
    int64_t length;
} options;

static int32_t
check(int32_t status)
{
    if (status < 0)
        errx(1, "%s", ebsp_client_error());
    return status;
}

/* Computes the mean gradient of n samples of the current mini-batch, and
 * returns their mean loss. */
static double
compute(float *gradient, uint64_t first, uint64_t n)
{
    double loss = 0;

    gradient[0] = gradient[1] = 0;
    for (uint64_t i = first; i < first + n; i++) {
        float x = (float)((steps * BATCH + i) * 37 % 101) / 50 - 1;
        float error = line[0] * x + line[1] - (3 * x * x * x - 1);

        gradient[0] += 2 * error * x / (float)n;
        gradient[1] += 2 * error / (float)n;
        loss += (double)(error * error) / (double)n;
    }
    return loss;
}

static void
descend(const float *gradient)
{
    line[0] -= RATE * gradient[0];
    line[1] -= RATE * gradient[1];
    steps++;
}

/* ---- lockstep ------------------------------------------------------------ */

static void
call(struct ebsp_collective c)
{
    c.struct_size = sizeof c;
    c.steps = c.uncut = steps;
    check(ebsp_collect(run, &c));
    while (check(ebsp_result(run, &result, -1)) == EBSP_AGAIN)
        continue;
    if (result.flags & EBSP_RESULT_STATE) {
        if (result.state.n != sizeof steps)
            errx(1, "this is the state of another program");
        memcpy(line, result.sum, sizeof line);
        memcpy(&steps, result.state.at, sizeof steps);
    }
}

static void
give_state(uint32_t kind, uint32_t flags)
{
    /* NOLINTNEXTLINE(*.NonNullParamChecker): ebsp_open has filled `memory`. */
    memcpy(memory.push, line, sizeof line);
    call((struct ebsp_collective){
        .kind = kind,
        .flags = flags,
        .factor = 1,
        .weight = 1,
        .present = &(uint8_t){1},
        .note = &(struct ebsp_bytes){&steps, sizeof steps},
        .n_parts = 1});
}

static uint32_t
find_self(void)
{
    uint32_t i = 0;

    while (i < result.n_members && result.member[i].rank != memory.rank)
        i++;
    return i;
}

static bool
has_share(void)
{
    uint32_t self = find_self();

    return self < result.n_members && result.member[self].share > 0;
}

static bool
leads(void)
{
    uint32_t self = find_self();

    return self < result.n_members &&
           (result.member[self].flags & EBSP_MEMBER_LEADS);
}

/* Counts the samples that are in the sum: each note has those of a member. */
static uint64_t
count_summed(void)
{
    uint64_t sum = 0, n;

    for (uint32_t i = 0; i < result.n_members; i++) {
        memcpy(&n, result.member[i].note.at, sizeof n);
        sum += n;
    }
    return sum;
}

static uint64_t
count_copies(void)
{
    return options.has_copies ? (uint64_t)options.length / 2 : 1;
}

/* A bfloat16 is a float whose lower two bytes are zero. */
static void
fill_push(void)
{
    for (int i = 0; options.precision && i < 2; i++)
        memset(&memory.push[i], 0, sizeof(uint16_t));
    for (uint64_t i = 1; i < count_copies(); i++)
        memcpy(memory.push + 2 * i, memory.push, sizeof line);
}

static float
average_copies(const float *first)
{
    double sum = 0;

    for (uint64_t i = 0; i < count_copies(); i++)
        sum += (double)first[2 * i];
    return (float)(sum / (double)count_copies());
}

/* Returns the flags that the call needs afterwards. */
static uint32_t
send_half(double weight)
{
    struct ebsp_part half = {.count = (uint64_t)options.length / 2};
    struct ebsp_parts parts = {.struct_size = sizeof parts,
                               .part_stride = sizeof half,
                               .part = &half,
                               .n_parts = 1,
                               .factor = weight,
                               .weight = weight};

    if (options.resends) {
        check(ebsp_sum_early(run, &parts));
        return EBSP_COLLECT_RESEND;
    }
    if (steps + 1 != options.waits_in || access("go", F_OK) == 0)
        return 0;
    check(ebsp_sum_early(run, &parts));
    while (check(ebsp_early_result(run, &parts, -1)) == EBSP_AGAIN)
        continue;
    fputs("waiting for go\n", stderr);
    while (access("go", F_OK) != 0)
        usleep(10000);
    return EBSP_COLLECT_EARLY;
}

/* If a member is lost with its share, the others repeat the step. */
static void
step(void)
{
    uint64_t count[MOST_MEMBERS], first = 0;
    uint32_t self = find_self(), flags;
    double loss;

    if (result.n_members > MOST_MEMBERS ||
        ebsp_cut(result.member, result.member_stride, result.n_members, 1,
                 BATCH, count) > 0)
        errx(1, "too many members, or too little room");
    for (uint32_t i = 0; i < self; i++)
        first += count[i];
    loss = compute(memory.push, first, count[self]);
    fill_push();
    flags = send_half((double)count[self]);
    call((struct ebsp_collective){
        .kind = EBSP_COLLECT_STEP,
        .flags = flags | (steps == 0 ? EBSP_COLLECT_UNTIMED : 0),
        .samples = count[self],
        .total = BATCH,
        .factor = (double)count[self],
        .weight = (double)count[self],
        .loss = count[self] > 0 ? loss : (double)NAN,
        .present = &(uint8_t){1},
        .note = &(struct ebsp_bytes){&count[self], sizeof *count},
        .n_parts = 1});
    if (count_summed() == BATCH)
        descend((float[]){average_copies(result.sum),
                          average_copies(result.sum + 1)});
}

static void
train_in_lockstep(uint64_t n_steps, uint32_t end_flags)
{
    call((struct ebsp_collective){.kind = EBSP_COLLECT_ENTER});
    while (steps < n_steps && !(result.flags & EBSP_RESULT_OVER)) {
        if ((result.flags & EBSP_RESULT_OUT) || !has_share())
            call((struct ebsp_collective){.kind = EBSP_COLLECT_ENTER});
        else if (result.flags & EBSP_RESULT_WANTS_STATE)
            give_state(EBSP_COLLECT_STATE, 0);
        else
            step();
    }
    while (!(result.flags & EBSP_RESULT_OVER))
        give_state(EBSP_COLLECT_END, end_flags);
}

static void
train(uint64_t n_steps, uint32_t end_flags)
{
    const struct ebsp_tensor tensor = {
        .name = "line", .dim = &options.length, .n_dims = 1};
    struct ebsp_start start = {.struct_size = sizeof start,
                               .tensor_stride = sizeof tensor,
                               .tensor = &tensor,
                               .n_tensors = 1,
                               .epochs = 1,
                               .samples = n_steps * BATCH,
                               .lockstep = 1,
                               .batch = BATCH,
                               .precision = &options.precision,
                               .flags = EBSP_START_MOVING_SUMS};
    float gradient[2];

    steps = 0;
    if (check(ebsp_open(&run, &start, &memory)) == EBSP_OK)
        train_in_lockstep(n_steps, end_flags);
    while (!run && steps < n_steps) {
        (void)compute(gradient, 0, BATCH);
        descend(gradient);
    }
}

static void
read_options(int argc, char **argv)
{
    for (int c; (c = getopt(argc, argv, "cbrtw:")) != -1;) {
        if (c == 'c')
            options.has_copies = true;
        else if (c == 'b')
            options.precision = EBSP_PRECISION_BFLOAT16;
        else if (c == 'r')
            options.resends = true;
        else if (c == 't')
            options.is_twice = true;
        else if (c == 'w')
            options.waits_in = strtoull(optarg, NULL, 10);
        else
            errx(2, "usage: shares [-cbrt] [-w STEP] [STEPS [PAD]]");
    }
    options.n_steps = optind < argc ? strtoull(argv[optind++], NULL, 10) : 40;
    options.length = 2 + (optind < argc ? strtoll(argv[optind], NULL, 10) : 0);
}

int
main(int argc, char **argv)
{
    read_options(argc, argv);
    if (options.is_twice) {
        train(1, EBSP_COLLECT_AGAIN);
        ebsp_close(run);
    }
    train(options.n_steps, 0);
    if (run && options.has_copies && steps == options.n_steps)
        printf("bits %a %a\n", (double)line[0], (double)line[1]);
    if (!run || leads())
        printf("line %.6f %.6f\n", (double)line[0], (double)line[1]);
    ebsp_close(run);
    return 0;
}
