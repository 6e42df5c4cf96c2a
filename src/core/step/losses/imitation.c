/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/losses/imitation.h"

#include "base/vec.h"

#include <math.h>

/* softmax(x / T)_k = exp((x_k - largest) * coolness) * scale */
struct soft_row {
    const float *x;
    float largest, coolness, scale;
};

static float
get_share(const struct soft_row *r, size_t k)
{
    return expf((r->x[k] - r->largest) * r->coolness) * r->scale;
}

static struct soft_row
soften(const float *x, size_t width, double temperature)
{
    struct soft_row r = {x, x[0], (float)(1 / temperature), 1};
    double sum = 0;

    for (size_t k = 1; k < width; k++)
        r.largest = x[k] > r.largest ? x[k] : r.largest;
    for (size_t k = 0; k < width; k++)
        sum += (double)get_share(&r, k);
    r.scale = (float)(1 / sum);
    return r;
}

void
imitate(struct net *student, const struct net *teacher, const struct graph *g,
        size_t n, double weight, double temperature)
{
    const size_t width = (size_t)graph_get_outputs(g);
    const size_t rows = n * graph_get_positions(g), all = rows * width;
    const float *z = net_get_outputs(student), *t = net_get_outputs(teacher);
    const float factor = (float)(weight * temperature / (double)rows);
    float *gradient = net_get_output_gradient(student);

    vec_scale(gradient, (float)(1 - weight), all);
    if (graph_get_loss(g) == LOSS_MSE) {
        vec_add_difference(gradient, (float)(2 * weight / (double)all), z, t,
                           all);
        return;
    }
    for (size_t at = 0; at < all; at += width) {
        const struct soft_row own = soften(z + at, width, temperature);
        const struct soft_row taught = soften(t + at, width, temperature);

        for (size_t k = 0; k < width; k++)
            gradient[at + k] +=
                factor * (get_share(&own, k) - get_share(&taught, k));
    }
}
