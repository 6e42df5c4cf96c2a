/* SPDX-License-Identifier: Apache-2.0 */
/* photos FOLDER COUNT [WIDTH HEIGHT]: draws photos of discs, squares and
 * triangles, COUNT in all, half of them as JPEG and half as PNG, in a folder
 * for each shape.  Colours, places, sizes and noise are drawn, too; with WIDTH
 * and HEIGHT all are JPEG and of that size. */
#include "../unit/pictures.h"
#include "base/fs.h"
#include "base/rng.h"

static const char *const shapes[] = {"discs", "squares", "triangles"};

struct shape_at {
    int kind, x, y, r;
};

static bool
is_inside(const struct shape_at *s, int x, int y)
{
    int dx = abs(x - s->x), dy = y - s->y;

    if (s->kind == 0)
        return dx * dx + dy * dy < s->r * s->r;
    if (s->kind == 1)
        return dx < s->r && abs(dy) < s->r;
    return dy > -s->r && dy < s->r && 2 * dx < dy + s->r;
}

static void
draw(const struct picture *p, const struct shape_at *s, struct rng *r)
{
    uint8_t colour[2][3], *at = p->pixel;

    for (int c = 0; c < 3; c++) {
        colour[0][c] = (uint8_t)rng_below(r, 110);
        colour[1][c] = (uint8_t)(130 + rng_below(r, 110));
    }
    for (int y = 0; y < p->height; y++) {
        for (int x = 0; x < p->width; x++) {
            const uint8_t *from = colour[is_inside(s, x, y)];
            uint64_t noise = rng_u64(r);

            for (int c = 0; c < 3; c++, noise >>= 8)
                *at++ = (uint8_t)(from[c] + noise % 16);
        }
    }
}

static void
write_photo(const char *folder, int i, int width, int height)
{
    struct picture p = {.width = width, .height = height, .channels = 3};
    struct shape_at s = {.kind = i % 3};
    char path[4096];
    struct rng r;
    int side;
    FILE *to;

    rng_init_key(&r, 1, RNG_TEST, (uint64_t)i, 0);
    if (!width) {
        p.width = 80 + (int)rng_below(&r, 80);
        p.height = 80 + (int)rng_below(&r, 80);
    }
    side = p.width < p.height ? p.width : p.height;
    s.r = side / 5 + (int)rng_below(&r, (uint64_t)side / 6);
    s.x = p.width / 2 + (int)rng_below(&r, (uint64_t)side / 5) - side / 10;
    s.y = p.height / 2 + (int)rng_below(&r, (uint64_t)side / 5) - side / 10;
    p.pixel = malloc(3 * (size_t)p.width * (size_t)p.height);
    snprintf(path, sizeof path, "%s/%s/IMG %05d.%s", folder, shapes[s.kind], i,
             width || i % 2 ? "JPG" : "png");
    to = fopen(path, "wb");
    if (!p.pixel || !to) {
        perror(path);
        exit(1);
    }
    draw(&p, &s, &r);
    if (width || i % 2)
        picture_put_jpeg(&p, to);
    else
        picture_put_png(&p, to);
    if (fclose(to) != 0)
        exit(1);
    free(p.pixel);
}

int
main(int argc, char **argv)
{
    int n = argc > 2 ? (int)strtol(argv[2], NULL, 10) : 0;
    int width = argc > 4 ? (int)strtol(argv[3], NULL, 10) : 0;
    int height = argc > 4 ? (int)strtol(argv[4], NULL, 10) : 0;

    if (n < 1) {
        fprintf(stderr, "usage: photos FOLDER COUNT [WIDTH HEIGHT]\n");
        return 2;
    }
    for (int k = 0; k < 3; k++) {
        char path[4096];

        snprintf(path, sizeof path, "%s/%s", argv[1], shapes[k]);
        if (fs_mkdir(path, true, NULL) != 0)
            return 1;
    }
    for (int i = 0; i < n; i++)
        write_photo(argv[1], i, width, height);
    return 0;
}
