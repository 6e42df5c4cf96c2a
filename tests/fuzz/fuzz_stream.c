/* SPDX-License-Identifier: Apache-2.0 */
/* The packets of a session's stream: however the bytes are cut, the same ones
 * come out. */
#include "hosts/launch/session/stream.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const unsigned char *data, size_t n);

static bool
accept_in_steps(struct stream *s, const unsigned char *data, size_t n,
                size_t step)
{
    stream_write(s, "sent", 4);
    for (size_t at = 0; at < n; at += step)
        if (!stream_accept(s, data + at, n - at < step ? n - at : step))
            return false;
    return true;
}

int
LLVMFuzzerTestOneInput(const unsigned char *data, size_t n)
{
    struct stream *whole = stream_new(NULL), *cut = stream_new(NULL);
    const uint8_t *of_whole, *of_cut;

    if (!whole || !cut ||
        accept_in_steps(whole, data, n, n) !=
            accept_in_steps(cut, data, n, 1 + n % 5) ||
        stream_get_room(whole) != stream_get_room(cut) ||
        stream_peek(whole, &of_whole) != stream_peek(cut, &of_cut) ||
        memcmp(of_whole, of_cut, stream_peek(cut, &of_cut)) != 0)
        abort();
    stream_free(whole);
    stream_free(cut);
    return 0;
}
