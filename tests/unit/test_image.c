/* SPDX-License-Identifier: Apache-2.0 */
/* Files of pictures become samples: every kind of file, every orientation,
 * every size; and what is broken is refused. */
#include "pictures.h"
#include "tap.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "data/image/resize.h"

#include <webp/encode.h>

#define W 13
#define H 7

/* What a file would have, in memory. */
struct bytes {
    char *data;
    size_t n;
};

static struct bytes
save(const struct picture *p, void (*put)(const struct picture *, FILE *))
{
    struct bytes b = {NULL, 0};
    FILE *to = open_memstream(&b.data, &b.n);

    put(p, to);
    fclose(to);
    return b;
}

/* How the next pictures are decoded. */
static struct image_style style;

/* The largest difference between a decoded picture and `want`, RGB. */
static int
differ(const struct bytes *b, int width, int height, const uint8_t *want)
{
    struct err err = ERR_INIT;
    struct image m;
    int most = 0;

    if (image_decode(&m, b->data, b->n, 1 << 20, &style, &err) != 0) {
        printf("# %s\n", err.text);
        return 999;
    }
    if (m.width != width || m.height != height)
        most = 1000;
    for (int i = 0; most < 1000 && i < 3 * width * height; i++)
        if (abs(m.rgb[i] - want[i]) > most)
            most = abs(m.rgb[i] - want[i]);
    image_release(&m);
    return most;
}

/* Smooth, so that JPEG keeps it, and different at every corner. */
static void
paint(uint8_t *rgb)
{
    for (int y = 0; y < H; y++) {
        for (int x = 0; x < W; x++, rgb += 3) {
            rgb[0] = (uint8_t)(40 + 10 * x);
            rgb[1] = (uint8_t)(50 + 20 * y);
            rgb[2] = (uint8_t)(200 - 5 * x - 8 * y);
        }
    }
}

/* EXIF: which side of the picture the first row and column of the file are. */
static void
test_orientation(void)
{
    static const char side[9][3] = {"",   "tl", "tr", "br", "bl",
                                    "lt", "rt", "rb", "lb"};
    uint8_t want[3 * W * H], stored[3 * W * H];

    paint(want);
    for (int o = 1; o <= 8; o++) {
        struct picture p = {.channels = 3, .pixel = stored, .orientation = o};
        struct bytes b;

        p.width = o < 5 ? W : H;
        p.height = o < 5 ? H : W;
        for (int row = 0; row < p.height; row++) {
            for (int column = 0; column < p.width; column++) {
                int x = 0, y = 0;

                for (int i = 0; i < 2; i++) {
                    int at = i ? column : row;

                    switch (side[o][i]) {
                    case 't':
                        y = at;
                        break;
                    case 'b':
                        y = H - 1 - at;
                        break;
                    case 'l':
                        x = at;
                        break;
                    default:
                        x = W - 1 - at;
                    }
                }
                memcpy(stored + 3 * (row * p.width + column),
                       want + 3 * (y * W + x), 3);
            }
        }
        b = save(&p, picture_put_png);
        ok(differ(&b, W, H, want) == 0, "PNG of orientation %d", o);
        free(b.data);
        p.quality = 100;
        b = save(&p, picture_put_jpeg);
        ok(differ(&b, W, H, want) < 16, "JPEG of orientation %d", o);
        free(b.data);
    }
}

static void
test_jpeg(void)
{
    uint8_t rgb[3 * W * H], other[4 * W * H];
    struct picture p = {W, H, 3, .pixel = rgb, .quality = 100};
    struct bytes b;

    paint(rgb);
    p.interlaced = 1;
    b = save(&p, picture_put_jpeg);
    ok(differ(&b, W, H, rgb) < 16, "a progressive JPEG");
    free(b.data);
    for (int i = 0; i < W * H; i++) {
        other[i] = rgb[3 * i];
        rgb[3 * i + 1] = rgb[3 * i + 2] = rgb[3 * i];
    }
    p = (struct picture){W, H, 1, .pixel = other, .quality = 100};
    b = save(&p, picture_put_jpeg);
    ok(differ(&b, W, H, rgb) < 4, "a grey JPEG");
    free(b.data);
    paint(rgb); /* the ink of Adobe's programs: 255 is none */
    for (int i = 0; i < W * H; i++) {
        memcpy(other + 4 * i, rgb + 3 * i, 3);
        other[4 * i + 3] = 255;
    }
    p.channels = 4;
    b = save(&p, picture_put_jpeg);
    ok(differ(&b, W, H, rgb) < 4, "a JPEG for printers");
    free(b.data);
}

/* Grey of 1 to 16 bits, with and without alpha and colours. */
static void
test_png(void)
{
    uint8_t want[3 * W * H], pixel[8 * W * H];

    for (int type = 0; type < 20; type++) {
        int channels = type / 5 + 1, bits = 1 << type % 5;
        bool has_alpha = channels % 2 == 0;
        int most = (1 << bits) - 1;
        size_t row = ((size_t)(W * channels * bits) + 7) / 8;
        struct picture p = {W,    H,     channels,
                            bits, pixel, .interlaced = type % 2};
        struct bytes b;

        if (channels > 1 && bits < 8)
            continue;
        memset(pixel, 0, sizeof pixel);
        for (int y = 0; y < H; y++) {
            for (int i = 0; i < W * channels; i++) {
                bool is_alpha = has_alpha && i % channels == channels - 1;
                int x = i / channels;
                int v = is_alpha ? (x % 2 ? most : 0)
                                 : (x + y + i % channels) * most / (W + H + 2);
                int shown = (int)((v * 255LL + most / 2) / most);
                uint8_t *at = pixel + (size_t)y * row;

                if (bits == 16) {
                    at[2 * i] = (uint8_t)(v >> 8);
                    at[2 * i + 1] = (uint8_t)v;
                } else {
                    at[i * bits / 8] |=
                        (uint8_t)(v << (8 - bits - i * bits % 8));
                }
                for (int c = 0; c < 3 && !is_alpha; c++)
                    if (channels < 3 || c == i % channels)
                        want[3 * (y * W + x) + c] =
                            (uint8_t)(has_alpha && x % 2 == 0 ? 255 : shown);
            }
        }
        b = save(&p, picture_put_png);
        ok(differ(&b, W, H, want) == 0, "PNG: %d channels of %d bits", channels,
           bits);
        free(b.data);
    }
}

static void
test_webp(void)
{
    uint8_t rgb[3 * W * H], *data = NULL;
    struct bytes b;

    paint(rgb);
    b.n = WebPEncodeLosslessRGB(rgb, W, H, 3 * W, &data);
    b.data = (char *)data;
    is_int(differ(&b, W, H, rgb), 0, "WebP");
    b.n -= 9;
    is_int(differ(&b, W, H, rgb), 999, "cut short");
    WebPFree(data);
}

/* Appends a chunk with EXIF that has the prefix of JPEG, and turns the picture
 * upside down. `head` is the name and size of the chunk. */
static void
test_odd_exif(const char *what, const struct bytes *b, const char head[8])
{
    uint8_t rgb[3 * W * H], turned[3 * W * H], exif[32 + 4] = "Exif";
    struct bytes all = {.data = calloc(b->n + 8 + sizeof exif, 1),
                        .n = b->n + 8 + sizeof exif};

    if (!all.data)
        abort();
    paint(rgb);
    for (size_t i = 0; i < (size_t)W * H; i++)
        memcpy(turned + 3 * i, rgb + sizeof rgb - 3 * (i + 1), 3);
    picture_exif(exif + 6, 3);
    memcpy(all.data, b->data, b->n);
    memcpy(all.data + b->n, head, 8);
    memcpy(all.data + b->n + 8, exif, sizeof exif);
    ok(differ(&all, W, H, turned) == 0, "%s: late EXIF with a prefix counts",
       what);
    style.is_exif_strict = true;
    is_int(differ(&all, W, H, rgb), 0, "but not for older models");
    style.is_exif_strict = false;
    free(all.data);
}

static void
test_late_exif(void)
{
    uint8_t rgb[3 * W * H], *data = NULL;
    struct picture p = {W, H, 3, .pixel = rgb};
    struct bytes b;
    FILE *to = open_memstream(&b.data, &b.n);

    paint(rgb);
    picture_put_png(&p, to);
    fclose(to);
    b.n -= 12; /* the chunk that ends the file */
    test_odd_exif("PNG", &b, "\0\0\0\40eXIf");
    free(b.data);
    b.n = WebPEncodeLosslessRGB(rgb, W, H, 3 * W, &data);
    b.data = (char *)data;
    test_odd_exif("WebP", &b, "EXIF\40\0\0\0");
    WebPFree(data);
}

static void
refuses(const void *data, size_t n, const char *why)
{
    struct err err = ERR_INIT;
    struct image m;

    ok(image_decode(&m, data, n, 8, &style, &err) != 0 &&
           err.code == ERR_CONFIG && strstr(err.text, why) && !m.rgb,
       "%s", err.text);
}

/* Cut at each byte and with each byte changed: refused or shown, and memory
 * holds (see `make check-asan`). */
static void
test_damaged(void)
{
    uint8_t rgb[3 * W * H];
    struct picture p = {W, H, 3, .pixel = rgb};
    void (*put[])(const struct picture *, FILE *) = {picture_put_jpeg,
                                                     picture_put_png};

    paint(rgb);
    for (size_t i = 0; i < ARRAY_LEN(put); i++) {
        struct bytes b = save(&p, put[i]);
        int cut = 0, odd = 0;

        for (size_t n = 0; n < b.n + b.n; n++) {
            struct err err = ERR_INIT;
            struct image m;
            size_t at = n < b.n ? n : n - b.n;
            char kept = b.data[at];

            if (n >= b.n)
                b.data[at] = (char)(kept ^ 1 << n % 8);
            if (image_decode(&m, b.data, n < b.n ? n : b.n, 8, &style, &err) ==
                0)
                image_release(&m);
            else if (err.code == ERR_CONFIG && !m.rgb)
                cut += n < b.n;
            else
                odd++;
            b.data[at] = kept;
        }
        is_int(odd, 0, "damage is damage");
        ok(cut > (int)b.n - 20, "%d of %zu cuts are noticed", cut, b.n);
        refuses(b.data, b.n / 2, "damaged");
        free(b.data);
    }
    refuses("", 0, "an empty file, not a picture");
    refuses("hello, world\n", 13, "text, not a picture");
    refuses("BMW;5;red\n", 10, "text, not a picture");
    refuses("\0\0\0\0", 4, "an unknown format, not a picture");
    refuses("\0\0\0\x18"
            "ftypheic\0\0\0\0",
            16, "HEIC: save it as JPEG");
    refuses("GIF89a\1\0\1\0", 10, "GIF: save it as JPEG");
}

/* A head that promises more than memory. */
static void
test_huge(void)
{
    uint8_t rgb[3 * W * H] = {0};
    struct picture p = {W, H, 3, .pixel = rgb};
    struct bytes b = save(&p, picture_put_jpeg);
    char *size = memmem(b.data, b.n, "\xff\xc0\0\x11\x08", 5);

    ok(size != NULL, "the head of a frame");
    if (size) {
        memset(size + 5, 0x7f, 4);
        refuses(b.data, b.n, "too many pixels");
    }
    free(b.data);
}

/* ---- sizes --------------------------------------------------------------- */

static uint64_t
sum_of(const uint8_t *p, size_t n)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < n; i++)
        sum += p[i];
    return sum;
}

static void
test_sizes(unsigned long long seed)
{
    int beyond = 0, dark = 0, changed = 0, tried = 400;
    struct rng r;

    rng_init_key(&r, seed, RNG_TEST, 0, 0);
    for (int t = 0; t < tried; t++) {
        struct image m = {.width = 1 + (int)rng_below(&r, 90),
                          .height = 1 + (int)rng_below(&r, 90)};
        struct image_size s = {.width = 1 + (int)rng_below(&r, 60),
                               .height = 1 + (int)rng_below(&r, 60),
                               .channels = rng_below(&r, 2) ? 3 : 1,
                               .fill =
                                   rng_below(&r, 2) ? IMAGE_FIT : IMAGE_CROP};
        size_t n = (size_t)(s.channels * s.width * s.height);
        size_t pixels = (size_t)m.width * (size_t)m.height;
        uint8_t *to = mem_alloc(n + 1, 1);
        uint8_t low = (uint8_t)rng_below(&r, 200);
        struct err err = ERR_INIT;

        m.rgb = mem_alloc(pixels, 3);
        for (size_t i = 0; i < 3 * pixels; i++)
            m.rgb[i] = (uint8_t)(low + rng_below(&r, 56));
        to[n] = 77;
        image_resize(&m, &s, to, &err);
        beyond += to[n] != 77 || err.code != ERR_OK;
        for (size_t i = 0; i < n; i++)
            beyond += (to[i] < low && (s.fill == IMAGE_CROP || to[i] > 0)) ||
                      to[i] > low + 55;
        memset(m.rgb, 201, 3 * pixels); /* one colour stays it */
        s.fill = IMAGE_CROP;
        image_resize(&m, &s, to, &err);
        dark += sum_of(to, n) != 201 * n;
        for (size_t i = 0; i < 3 * pixels; i++)
            m.rgb[i] = (uint8_t)rng_u64(&r);
        s = (struct image_size){.width = m.width,
                                .height = m.height,
                                .channels = 3,
                                .fill = IMAGE_FIT};
        mem_free(to);
        to = mem_alloc(pixels, 3);
        image_resize(&m, &s, to, &err);
        for (size_t i = 0; i < pixels; i++)
            changed += to[i] != m.rgb[3 * i] ||
                       to[pixels + i] != m.rgb[3 * i + 1] ||
                       to[2 * pixels + i] != m.rgb[3 * i + 2];
        mem_free(to);
        image_release(&m);
    }
    is_int(beyond, 0, "no result beyond what it is made of");
    is_int(dark, 0, "one colour stays as it is");
    is_int(changed, 0, "and so does a picture of the right size");
}

static void
resize(const struct image *m, int width, int height, enum image_fill fill,
       const char *want, const char *what)
{
    struct image_size s = {
        .width = width, .height = height, .channels = 1, .fill = fill};
    struct err err = ERR_INIT;
    char text[200] = "";
    uint8_t to[32];
    size_t n = 0;

    image_resize(m, &s, to, &err);
    for (int i = 0; i < width * height; i++)
        n += (size_t)snprintf(text + n, sizeof text - n, "%s%d", i ? " " : "",
                              to[i]);
    is_str(text, want, what);
}

static void
test_resize(void)
{
    uint8_t rgb[3 * 6 * 2];
    struct image m = {.width = 6, .height = 2, .rgb = rgb};

    for (int i = 0; i < 3 * 6 * 2; i++)
        rgb[i] = (uint8_t)(10 * (i / 3)); /* 0 to 50, 60 to 110 */
    resize(&m, 3, 1, IMAGE_CROP, "35 55 75", "the mean of 2 x 2 pixels");
    resize(&m, 4, 1, IMAGE_CROP, "33 47 63 77", "of parts of pixels");
    resize(&m, 1, 1, IMAGE_CROP, "55", "the middle of a wide one");
    resize(&m, 3, 3, IMAGE_FIT, "0 0 0 35 55 75 0 0 0", "all of it");
    m.height = 1;
    m.width = 2;
    resize(&m, 4, 2, IMAGE_CROP, "0 3 8 10 0 3 8 10", "a larger one");
}

int
main(void)
{
    test_orientation();
    test_jpeg();
    test_png();
    test_webp();
    test_late_exif();
    test_damaged();
    test_huge();
    test_sizes(tap_seed(1));
    test_resize();
    return done();
}
