/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/photo.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "data/sets/rules.h"

#include <string.h>

#define MAX_SIDE  4096
#define MAX_BYTES ((size_t)1 << 30)

static const char *const fill_names[] = {"crop", "fit", NULL};

static int
read_style(struct image_style *to, const struct jcur *keys, struct err *err)
{
    struct jcur at = jcur_key(keys, "range");
    int64_t range[2] = {0, 0};
    enum data_rules rules;

    if (data_rules_read(keys, &rules, err) != 0 ||
        jcur_ints_or(keys, "range", 2, 0, IMAGE_MAX_VALUE, range, err) != 0)
        return -1;
    if (at.v && range[0] >= range[1])
        return jcur_fail(
            &at, err,
            "expected two values, the lower one first, such as [0, 4095]");
    *to = (struct image_style){.range = {(int)range[0], (int)range[1]},
                               .is_exif_strict = rules == DATA_RULES_FIRST};
    return 0;
}

int
photo_size(struct image_size *to, const struct jcur *keys, struct err *err)
{
    int64_t side[2] = {64, 64}, channels = 3;
    int fill = IMAGE_CROP;

    if (jcur_ints_or(keys, "size", 2, 1, MAX_SIDE, side, err) != 0 ||
        jcur_enum_or(keys, "resize", fill_names, &fill, err) != 0 ||
        jcur_int_or(keys, "channels", 1, 3, &channels, err) != 0)
        return -1;
    if (channels == 2) {
        struct jcur at = jcur_key(keys, "channels");

        return jcur_fail(&at, err, "expected 1 (grey) or 3 (colours), got 2");
    }
    *to = (struct image_size){.height = (int)side[0],
                              .width = (int)side[1],
                              .channels = (int)channels,
                              .fill = (enum image_fill)fill};
    return read_style(&to->style, keys, err);
}

int
photo_describe(const struct image_size *size, json_t *encoding)
{
    const struct image_range range = size->style.range;
    json_t *keys =
        json_pack("{s:[i, i], s:s, s:i}", "size", size->height, size->width,
                  "resize", fill_names[size->fill], "channels", size->channels);
    int r = keys ? json_object_update(encoding, keys) : -1;

    json_decref(keys);
    if (!size->style.is_exif_strict)
        r |= json_object_set_new(encoding, "rules",
                                 json_integer(DATA_RULES_SECOND));
    if (range.high > 0 && range.high - range.low < IMAGE_MAX_VALUE)
        r |= json_object_set_new(encoding, "range",
                                 json_pack("[i, i]", range.low, range.high));
    return r;
}

int
photo_read_range(const char *path, const struct image_size *size, uint8_t *to,
                 struct image_range *found, struct err *err)
{
    int side = size->width > size->height ? size->width : size->height;
    struct buf bytes = BUF_INIT(MAX_BYTES);
    struct image m = {0};
    int r = fs_read_regular(path, &bytes, err);

    if (r == 0)
        r = image_decode(&m, bytes.data, bytes.len, side, &size->style, err);
    buf_release(&bytes);
    if (r == 0)
        r = image_resize(&m, size, to, err);
    if (r == 0 && m.is_deep)
        *found = m.found;
    image_release(&m);
    return r;
}

int
photo_read(const char *path, const struct image_size *size, uint8_t *to,
           struct err *err)
{
    struct image_range unused;

    return photo_read_range(path, size, to, &unused, err);
}
