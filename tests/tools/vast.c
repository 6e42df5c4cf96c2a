/* SPDX-License-Identifier: Apache-2.0 */
/* vast TENSORS NUMBERS: joins in lockstep with so many tensors, whose names are
 * as long as they may be.  The first has so many numbers, and never a gradient,
 * so nobody needs memory for it.  The others have one number each.
 *
 * It checks the sums of a few steps.  A state would fill the memory, so it then
 * says that they are right, and waits to be killed. */
#include <ebsp/client.h>

#include <err.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define STEPS        3
#define NAME_CAP     256
#define MOST_TENSORS 140000

static struct ebsp_run *run;
static struct ebsp_memory memory = {.struct_size = sizeof memory};
static struct ebsp_result result = {.struct_size = sizeof result};
static uint64_t n_tensors;

static int32_t
check(int32_t status)
{
    if (status < 0)
        errx(1, "%s", ebsp_client_error());
    return status;
}

static void
join(int64_t n_numbers)
{
    static struct ebsp_tensor tensor[MOST_TENSORS];
    static char name[MOST_TENSORS][NAME_CAP];
    static int64_t dim;
    const struct ebsp_start start = {.struct_size = sizeof start,
                                     .tensor_stride = sizeof *tensor,
                                     .tensor = tensor,
                                     .n_tensors = n_tensors,
                                     .lockstep = 1,
                                     .batch = 2};

    dim = n_numbers;
    for (size_t i = 0; i < n_tensors; i++) {
        snprintf(name[i], NAME_CAP, "%0*zu", NAME_CAP - 1, i);
        tensor[i] = (struct ebsp_tensor){
            .name = name[i], .dim = &dim, .n_dims = i == 0};
    }
    if (check(ebsp_open(&run, &start, &memory)) != EBSP_OK)
        errx(2, "start it with ebsp run -n 2");
}

static void
call(struct ebsp_collective c)
{
    c.struct_size = sizeof c;
    check(ebsp_collect(run, &c));
    while (check(ebsp_result(run, &result, -1)) == EBSP_AGAIN)
        continue;
}

/* The two ranks push 0 and twice the number that is expected.  The note is the
 * longest that a packet holds. */
static void
step(uint64_t steps)
{
    static uint8_t present[MOST_TENSORS], note[16 << 10];

    if (!memory.offset || !memory.push)
        abort();
    for (size_t i = 1; i < n_tensors; i++) {
        present[i] = 1;
        memory.push[memory.offset[i]] = (float)((i + steps) * 2 * memory.rank);
    }
    call((struct ebsp_collective){.kind = EBSP_COLLECT_STEP,
                                  .steps = steps,
                                  .uncut = steps,
                                  .samples = 1,
                                  .total = 2,
                                  .factor = 1,
                                  .weight = 1,
                                  .present = present,
                                  .note =
                                      &(struct ebsp_bytes){note, sizeof note},
                                  .n_parts = memory.rank});
    if (!result.present || !result.sum ||
        memcmp(result.present, present, n_tensors) != 0)
        errx(1, "the sum has other tensors");
    for (size_t i = 1; i < n_tensors; i++)
        if (!(fabsf(result.sum[memory.offset[i]] - (float)(i + steps)) < 0.25f))
            errx(1, "the sum of tensor %zu is wrong", i);
}

int
main(int argc, char **argv)
{
    if (argc != 3 || (n_tensors = strtoull(argv[1], NULL, 10)) > MOST_TENSORS)
        errx(2, "usage: vast TENSORS NUMBERS");
    join(strtoll(argv[2], NULL, 10));
    call((struct ebsp_collective){.kind = EBSP_COLLECT_ENTER});
    for (uint64_t i = 0; i < STEPS; i++)
        step(i);
    fprintf(stderr, "the sums of rank %u are right\n", memory.rank);
    return pause();
}
