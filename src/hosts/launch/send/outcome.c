/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/fetch.h"

#include "base/fs.h"
#include "base/mem.h"
#include "base/os/shell.h"
#include "base/str.h"
#include "net/wire/join.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

/* Libraries make links in every run, so these alone are worth no warning. */
static const char *
get_tone(bool is_only_links)
{
    return is_only_links ? JOIN_NOTE : JOIN_WARNING;
}

/* Returns whether anything but links has stayed. */
static bool
tell_causes(const struct fetch_task *t, const struct fetch_result *result)
{
    char limit[128], size[32];
    const char *const causes[FETCH_FATES] = {
        [FETCH_LINK] = "symbolic links are not fetched",
        [FETCH_UNREADABLE] = "they cannot be read there",
        [FETCH_OVER_LIMIT] = limit,
        [FETCH_NO_ROOM] = "the disk of the run has no room for them",
        [FETCH_CHANGED] = "they have changed while they were copied",
        [FETCH_NAME_TAKEN] = "a file or folder here is in their way",
        [FETCH_BROKEN_OFF] = "the transfer has broken off"};
    bool lacks_files = false;

    (void)str_printf(limit, sizeof limit,
                     "at most %s in %" PRIu64
                     " files are fetched; see --fetch-limit",
                     str_bytes(size, (double)t->limit.bytes), t->limit.files);
    for (enum fetch_fate i = FETCH_LINK; i < FETCH_FATES; i++) {
        if (result->names[i].n == 0)
            continue;
        dprintf(STDERR_FILENO, "%sthese files are only there, in %s: %s (%s)\n",
                get_tone(i == FETCH_LINK), t->there, result->names[i].text,
                causes[i]);
        lacks_files |= i != FETCH_LINK;
    }
    return lacks_files;
}

/* The list of an earlier session is replaced or removed. */
static void
tell_command(const struct fetch_task *t, const struct buf *left,
             const char *tone)
{
    char *list = mem_printf("%s.left", t->here), *here = str_quote(t->here);

    if (list)
        (void)unlink(list);
    if (list && here && left->len > 0 && fs_mkdir(t->here, true, NULL) == 0 &&
        fs_write(list, left->data, left->len, NULL) == 0)
        dprintf(
            STDERR_FILENO,
            "%sto get them: %s --null -T - -cf - <%s.left | tar -C %s -xf -\n",
            tone, t->tar, here, here);
    mem_free(list);
    mem_free(here);
}

void
fetch_tell(const struct fetch_task *t, const struct fetch_result *result)
{
    if (result->names[FETCH_COMES].n > 0)
        dprintf(STDERR_FILENO, JOIN_NOTE "the program's files are in %s: %s\n",
                t->here, result->names[FETCH_COMES].text);
    tell_command(t, &result->left, get_tone(!tell_causes(t, result)));
    if (result->n_omitted > 0)
        dprintf(STDERR_FILENO,
                JOIN_WARNING
                "%" PRIu32
                " further files are only there, in %s: a host lists the newest "
                "%d, from %d levels of folders; copy the folder with scp -r\n",
                result->n_omitted, t->there, SEND_MAX_FILES, FETCH_MAX_DEPTH);
}
