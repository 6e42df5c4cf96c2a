/* SPDX-License-Identifier: Apache-2.0 */
/* Files of float64 are distinguished from files of float32, whose values may be
 * any. */
#include "data/sets/formats/sniff.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/rng.h"
#include "data/sets/formats/dtype.h"
#include "tap.h"

#include <math.h>
#include <stdint.h>
#include <unistd.h>

#define N      400
#define ROUNDS 300

static char x_path[] = "/tmp/test_looks_x.XXXXXX";
static char y_path[] = "/tmp/test_looks_y.XXXXXX";

/* A value as data have it: of one kind for a whole file. */
static double
draw(struct rng *rng, int kind)
{
    double v = rng_normal(rng);

    switch (kind) {
    case 0:
        return v;
    case 1: /* pixels */
        return (double)rng_below(rng, 256);
    case 2: /* mostly zeros */
        return rng_below(rng, 10) ? 0 : v;
    case 3: /* any magnitude */
        return v * pow(10, (double)rng_below(rng, 60) - 30);
    default: /* large and small units */
        return v * (rng_below(rng, 2) ? 1e14 : 1e-14);
    }
}

static bool
looks(const void *x, size_t n_x, const void *y, size_t n_y)
{
    if (fs_write(x_path, x, n_x, NULL) != 0 ||
        fs_write(y_path, y, n_y, NULL) != 0)
        return false;
    return sniff_float64(x_path, y_path);
}

int
main(void)
{
    int n_alarms = 0, n_found = 0, n_wider = 0, n_wide = 0;
    int fd[2] = {mkstemp(x_path), mkstemp(y_path)};
    struct err err = ERR_INIT;
    struct rng rng;

    close(fd[0]);
    close(fd[1]);
    rng_init(&rng, tap_seed(1));
    for (int k = 0; k < ROUNDS; k++) {
        float narrow[N];
        double wide[N];
        int32_t label[N];
        int64_t long_label[N];
        uint8_t byte[N];
        const char *guess;

        for (size_t i = 0; i < N; i++) {
            wide[i] = draw(&rng, k % 5);
            narrow[i] = (float)wide[i];
            long_label[i] = label[i] = (int32_t)rng_below(&rng, 3);
        }
        (void)fs_write(y_path, label, sizeof label, NULL);
        n_wider += sniff_wider(y_path, 4) != 0;
        n_wide += sniff_wider(y_path, 1) == 4;
        (void)fs_write(y_path, long_label, sizeof long_label, NULL);
        n_wide += sniff_wider(y_path, 4) == 8;
        for (size_t i = 0; i < N; i++)
            byte[i] = (uint8_t)label[i];
        (void)fs_write(y_path, byte, sizeof byte, NULL);
        n_wider += sniff_wider(y_path, 1) != 0;
        n_alarms += looks(narrow, sizeof narrow, label, sizeof label);
        guess = dtype_guess(x_path, 4);
        n_alarms +=
            (guess && strcmp(guess, "float32") != 0) || dtype_is_half(x_path);
        if (k % 5 < 2) /* as data mostly are */
            n_found += looks(wide, sizeof wide, long_label, sizeof long_label);
    }
    is_int(n_alarms, 0, "no file of float32 is taken for another");
    is_int(n_found, ROUNDS * 2 / 5, "numbers and pixels of float64 are found");
    is_int(n_wider, 0, "labels of their width are taken for no wider ones");
    is_int(n_wide, 2 * ROUNDS, "wider labels are found");
    (void)fs_write(x_path, "\x93NUMPY\1\0v\0{", 11, NULL);
    ok(sniff_plain(x_path, &err) != 0 && strstr(err.text, ".npy"),
       "a NumPy header is named");
    unlink(x_path);
    unlink(y_path);
    return done();
}
