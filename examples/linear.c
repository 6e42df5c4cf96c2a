/* SPDX-License-Identifier: Apache-2.0 */
/* Fits y = 3 x - 1 by SGD, alone or as a worker; see ebsp-client(3).
 *   cc -o linear linear.c -lebsp && ebsp run -n 2 -- ./linear */
#include <ebsp/client.h>
#include <err.h>
#include <stdio.h>
#include <string.h>

static struct ebsp_run *run; /* NULL: alone */
static struct ebsp_memory memory = {.struct_size = sizeof memory};

static int32_t
check(int32_t result)
{
    if (result < 0)
        errx(1, "%s", ebsp_client_error());
    return result;
}

/* Moves w; in a run, together with the other workers. */
static void
move(float w[2], const float by[2])
{
    struct ebsp_done one = {sizeof one, .batches = 1, .samples = 1, .steps = 1};
    struct ebsp_order order = {.struct_size = sizeof order};

    w[0] += by[0], w[1] += by[1];
    if (!run)
        return;
    memcpy(memory.push, by, 2 * sizeof *by);
    check(ebsp_push(run, &one));
    while (check(ebsp_wait(run, &order, -1)) == EBSP_AGAIN)
        continue;
    if (!(order.flags & EBSP_ORDER_KEEP))
        memcpy(w, order.params, 2 * sizeof *w);
}

int
main(void)
{
    struct ebsp_tensor line = {"line", (int64_t[]){2}, .n_dims = 1};
    struct ebsp_start all = {sizeof all, sizeof line, &line, .n_tensors = 1};
    struct ebsp_dealt at = {.struct_size = sizeof at};
    float w[2] = {0, 0};

    all.batches = 64, all.epochs = 10;
    check(ebsp_open(&run, &all, &memory));
    move(w, (float[]){0, 0}); /* the first push holds the initial values */
    for (; at.epoch < all.epochs; at.epoch++, at.index = 0)
        while (run ? check(ebsp_batch(run, &at, -1)) == EBSP_OK
                   : at.index < all.batches) {
            float x = (float)(at.index++ * 27 % 64) / 32 - 1; /* one sample */
            float error = w[0] * x + w[1] - (3 * x - 1);

            move(w, (float[]){-0.2f * error * x, -0.2f * error});
        }
    if (!run || check(ebsp_evaluates(run)))
        printf("y = %.2f x %+.2f\n", w[0], w[1]);
    ebsp_close(run);
}
