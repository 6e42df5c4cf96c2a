/* SPDX-License-Identifier: Apache-2.0 */
#include "base/shortage.h"

#include "base/err.h"
#include "base/str.h"

static thread_local size_t refused;

void
shortage_note(size_t n_bytes)
{
    refused = n_bytes;
}

bool
shortage_is_noted(void)
{
    return refused > 0;
}

int
shortage_fail(struct err *err, const char *what)
{
    char bytes[32];

    return err_set(err, ERR_NOMEM, "out of memory%s%s%s%s",
                   refused ? ": cannot get " : "",
                   refused ? str_bytes(bytes, (double)refused) : "",
                   what ? " for " : "", what ? what : "");
}
