/* SPDX-License-Identifier: Apache-2.0 */
/* shares [STEPS [PAD]]: fits a line by gradient descent, alone or in lockstep
 * under "ebsp run".  Both ways print the same line, but for rounding.  PAD
 * zeros make the tensor longer. */
#include <ebsp/client.h>

#include <err.h>
#include <math.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BATCH        64
#define RATE         0.02f
#define MOST_MEMBERS 16

static struct ebsp_run *run;
static struct ebsp_memory memory = {.struct_size = sizeof memory};
static struct ebsp_result result = {.struct_size = sizeof result};
static float line[2]; /* slope and intercept */
static uint64_t steps;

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
give_state(uint32_t kind)
{
    /* NOLINTNEXTLINE(*.NonNullParamChecker): ebsp_open has filled `memory`. */
    memcpy(memory.push, line, sizeof line);
    call((struct ebsp_collective){
        .kind = kind,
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

/* If a member is lost with its share, the others repeat the step. */
static void
step(void)
{
    uint64_t count[MOST_MEMBERS], first = 0;
    uint32_t self = find_self();
    double loss;

    if (result.n_members > MOST_MEMBERS ||
        ebsp_cut(result.member, result.member_stride, result.n_members, 1,
                 BATCH, count) > 0)
        errx(1, "too many members, or too little room");
    for (uint32_t i = 0; i < self; i++)
        first += count[i];
    loss = compute(memory.push, first, count[self]);
    call((struct ebsp_collective){
        .kind = EBSP_COLLECT_STEP,
        .flags = steps == 0 ? EBSP_COLLECT_UNTIMED : 0,
        .samples = count[self],
        .total = BATCH,
        .factor = (double)count[self],
        .weight = (double)count[self],
        .loss = count[self] > 0 ? loss : (double)NAN,
        .present = &(uint8_t){1},
        .note = &(struct ebsp_bytes){&count[self], sizeof *count},
        .n_parts = 1});
    if (count_summed() == BATCH)
        descend(result.sum);
}

static void
train_in_lockstep(uint64_t n_steps)
{
    call((struct ebsp_collective){.kind = EBSP_COLLECT_ENTER});
    while (steps < n_steps && !(result.flags & EBSP_RESULT_OVER)) {
        if ((result.flags & EBSP_RESULT_OUT) || !has_share())
            call((struct ebsp_collective){.kind = EBSP_COLLECT_ENTER});
        else if (result.flags & EBSP_RESULT_WANTS_STATE)
            give_state(EBSP_COLLECT_STATE);
        else
            step();
    }
    while (!(result.flags & EBSP_RESULT_OVER))
        give_state(EBSP_COLLECT_END);
}

int
main(int argc, char **argv)
{
    int64_t length = 2 + (argc > 2 ? strtoll(argv[2], NULL, 10) : 0);
    const struct ebsp_tensor tensor = {
        .name = "line", .dim = &length, .n_dims = 1};
    uint64_t n_steps = argc > 1 ? strtoull(argv[1], NULL, 10) : 40;
    struct ebsp_start start = {.struct_size = sizeof start,
                               .tensor_stride = sizeof tensor,
                               .tensor = &tensor,
                               .n_tensors = 1,
                               .epochs = 1,
                               .samples = n_steps * BATCH,
                               .lockstep = 1,
                               .batch = BATCH};
    float gradient[2];

    if (check(ebsp_open(&run, &start, &memory)) == EBSP_OK)
        train_in_lockstep(n_steps);
    while (!run && steps < n_steps) {
        (void)compute(gradient, 0, BATCH);
        descend(gradient);
    }
    if (!run || leads())
        printf("line %.6f %.6f\n", (double)line[0], (double)line[1]);
    ebsp_close(run);
    return 0;
}
